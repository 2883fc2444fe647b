package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/schedule"
)

// onDispatched checks the response to a region heartbeat. The cluster changes while an operator
// runs, so the preconditions of a step must hold each time that its command is sent.
func (l *leader) onDispatched(e pd.Dispatched) {
	l.adoptStores(e.Stores)
	r := l.regions[e.Region]
	if r == nil {
		l.verify(View, "the region was superseded", "PD scheduled %s", phrase.Region(e.Region))
		return
	}
	if o := l.operatorOn(e.Region); o != nil && o.Region == e.Region {
		l.checkStep(o, r, e.Command)
	} else if e.Command != nil {
		l.verify(Operator, "no operator is running", "PD sent a command to %s", r)
	}
}

// checkStep records the progress that a heartbeat of r shows for o, and checks cmd, which is the
// command that PD has chosen, or nil.
func (l *leader) checkStep(o *operator, r *regionState, cmd *pdpb.RegionHeartbeatResponse) {
	o.advance(r)
	hasAdvanced := func(p *metapb.Peer) bool { return slices.Contains(r.advancedSnapshots, p.GetId()) }
	if r.confVer() > o.confVer || slices.ContainsFunc(o.added, hasAdvanced) {
		o.confVer = r.confVer()
		o.progressed = l.now
	}
	if cmd != nil {
		l.verify(Operator, l.commandProblem(o, r, cmd), "operator %s sent a command to %s", o, r)
	}
}

// commandProblem returns the first reason why o must not send cmd to r, or "".
func (l *leader) commandProblem(o *operator, r *regionState, cmd *pdpb.RegionHeartbeatResponse) string {
	isCurrent := region.SameEpoch(cmd.GetRegionEpoch(), r.GetRegionEpoch())
	switch {
	case !isCurrent || cmd.GetTargetPeer().GetStoreId() != r.leaderStore():
		return "the command is for another epoch or leader"
	case r.version() != o.origin.version():
		return "the range has changed since the operator started"
	case o.hasForeignChange(r):
		return "other peers have changed since the operator started"
	case cmd.GetChangePeer() != nil:
		return l.confChangeProblem(o, r, cmd.GetChangePeer())
	case cmd.GetChangePeerV2() != nil:
		changes := cmd.GetChangePeerV2().GetChanges()
		if region.IsJoint(r.Region) != (len(changes) == 0) {
			return "a joint configuration must be entered and left in turn"
		}
		return l.confChangeProblem(o, r, changes...)
	case cmd.GetTransferLeader() != nil && !l.isHealthy(r, r.peer(cmd.GetTransferLeader().GetPeer().GetId())):
		return "the new leader is not a healthy voter"
	case cmd.GetMerge() != nil:
		planned := cmd.GetMerge().GetTarget()
		target := l.regions[planned.GetId()]
		if target == nil || !region.SameEpoch(target.GetRegionEpoch(), planned.GetRegionEpoch()) {
			return "the target has changed"
		}
		return l.mergeProblem(r, r.GetPeers(), target)
	}
	return splitProblem(o, r)
}

// hasForeignChange reports whether a peer that o neither adds nor removes has changed in r. PD
// detects this from conf_ver, for which some steps give only a bound. Their operators are exempt.
func (o *operator) hasForeignChange(r *regionState) bool {
	if o.promoted != nil || hasStep[schedule.Swap](o) || hasStep[schedule.MergeInto](o) {
		return false
	}
	own := append(xslices.Map(o.added, (*metapb.Peer).GetStoreId), o.removed...)
	before := replaced(o.origin, own, nil)
	hasChanged := func(p *metapb.Peer) bool {
		now := r.peer(p.GetId())
		return now == nil || now.GetRole() != p.GetRole()
	}
	return len(replaced(r, own, nil)) != len(before) || slices.ContainsFunc(before, hasChanged)
}

// confChangeProblem checks the changes of one command, and the quorum that they leave.
func (l *leader) confChangeProblem(o *operator, r *regionState, changes ...*pdpb.ChangePeer) string {
	var changed []uint64 // the stores of all changes
	var promoted []*metapb.Peer
	problem := ""
	for _, change := range changes {
		p := change.GetPeer()
		changed = append(changed, p.GetStoreId())
		switch {
		case change.GetChangeType() == pdpb.ConfChangeType_AddNode:
			promoted = append(promoted, p)
			problem = cmp.Or(problem, l.promotionProblem(r, p))
		case change.GetChangeType() == pdpb.ConfChangeType_RemoveNode || slices.Contains(o.removed, p.GetStoreId()):
			problem = cmp.Or(problem, removalProblem(o, r, p))
		case !l.isUp(p.GetStoreId()) || r.peerOn(p.GetStoreId()) != nil:
			return fmt.Sprintf("s%d cannot receive a learner", p.GetStoreId())
		}
	}
	if len(promoted) == len(changes) {
		return problem // another healthy voter never endangers the quorum
	}
	return cmp.Or(problem, l.quorumProblem(r, replaced(r, changed, promoted)))
}

// promotionProblem returns the reason why p must not become a voter of r, or "".
func (l *leader) promotionProblem(r *regionState, p *metapb.Peer) string {
	switch {
	case r.peer(p.GetId()) == nil || r.lags(p):
		return fmt.Sprintf("%s has not caught up as a learner", region.FormatPeer(p))
	case !l.keepsPeers(p.GetStoreId()):
		return fmt.Sprintf("%s is promoted on a store that it must leave", region.FormatPeer(p))
	}
	return ""
}

// removalProblem returns the reason why o must not remove or demote p now, or "".
func removalProblem(o *operator, r *regionState, p *metapb.Peer) string {
	switch {
	case r.peer(p.GetId()) == nil:
		return fmt.Sprintf("%s is not a member", region.FormatPeer(p))
	case p.GetStoreId() == r.leaderStore():
		return fmt.Sprintf("%s is the leader", region.FormatPeer(p))
	case o.done < len(o.added):
		return fmt.Sprintf("the replacement of %s has not caught up", region.FormatPeer(p))
	}
	return ""
}
