package pdcheck

import (
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// A running operator has exactly one correct reaction to a heartbeat: it sends the command of its
// next step, waits for an earlier command to take effect, or ends.

// nextCommand returns the command of o's next step for r, or nil if an earlier command has yet
// to take effect. waits is true if the command is a swap that must wait for a learner to catch up.
func (o *operator) nextCommand(r *regionState) (cmd *pdpb.RegionHeartbeatResponse, waits bool) {
	cmd = &pdpb.RegionHeartbeatResponse{
		RegionId:    r.GetId(),
		RegionEpoch: r.GetRegionEpoch(),
		TargetPeer:  r.heartbeat.GetLeader(),
	}
	switch s := o.Steps[o.done].(type) {
	case schedule.AddPeer, schedule.AddLearner:
		ref, _ := addedPeer(s)
		switch p := r.peer(ref.PeerID); {
		case p == nil:
			cmd.ChangePeer = changeOf(ref, pdpb.ConfChangeType_AddLearnerNode)
		case r.lags(p):
			return nil, false
		default:
			cmd.ChangePeer = changeOf(ref, pdpb.ConfChangeType_AddNode)
		}
	case schedule.Swap:
		if region.IsJoint(r.Region) {
			return nil, false
		}
		cmd.ChangePeerV2, waits = swapCommand(s, r)
	case schedule.LeaveJoint:
		cmd.ChangePeerV2 = &pdpb.ChangePeerV2{}
	case schedule.RemovePeer:
		cmd.ChangePeer = changeOf(schedule.PeerRef(s), pdpb.ConfChangeType_RemoveNode)
	case schedule.TransferLeader:
		cmd.TransferLeader = &pdpb.TransferLeader{Peer: r.peerOn(s.To)}
	case schedule.SplitRegion:
		cmd.SplitRegion = &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_APPROXIMATE}
	case schedule.MergeInto:
		if r.version() != o.origin.version() {
			return nil, false
		}
		cmd.Merge = &pdpb.Merge{Target: s.Target}
	}
	return cmd, waits
}

// addedPeer returns the peer that a step adds or promotes by itself. ok is false for other steps.
func addedPeer(step schedule.Step) (p schedule.PeerRef, ok bool) {
	if learner, ok := step.(schedule.AddLearner); ok {
		return schedule.PeerRef(learner), true
	}
	voter, ok := step.(schedule.AddPeer)
	return schedule.PeerRef(voter), ok
}

// changeOf returns a change of one peer.
func changeOf(p schedule.PeerRef, kind pdpb.ConfChangeType) *pdpb.ChangePeer {
	return &pdpb.ChangePeer{Peer: &metapb.Peer{Id: p.PeerID, StoreId: p.Store}, ChangeType: kind}
}

// swapCommand returns the changes of a swap that r still lacks, and whether a learner lags.
func swapCommand(s schedule.Swap, r *regionState) (cmd *pdpb.ChangePeerV2, waits bool) {
	cmd = &pdpb.ChangePeerV2{}
	for _, ref := range s.Promote {
		if p := r.peer(ref.PeerID); !isVoter(p) {
			cmd.Changes = append(cmd.Changes, changeOf(ref, pdpb.ConfChangeType_AddNode))
			waits = waits || r.lags(p)
		}
	}
	for _, ref := range s.Demote {
		if isVoter(r.peer(ref.PeerID)) {
			cmd.Changes = append(cmd.Changes, changeOf(ref, pdpb.ConfChangeType_AddLearnerNode))
		}
	}
	return cmd, waits
}

// endReason returns the reason why o must not continue after the heartbeat r, or "". The
// preconditions of its commands are checked when they are sent.
func (l *leader) endReason(o *operator, r *regionState) string {
	if o.done == len(o.Steps) {
		return "all its steps are done"
	}
	adding, isAdding := addedPeer(o.Steps[o.done])
	switch {
	case o.isRolledBack(r):
		return "the merge was rolled back"
	case hasStep[schedule.MergeInto](o):
		return ""
	case r.version() != o.origin.version():
		return "the range has changed since the operator started"
	case o.promoted == nil && o.unexplainedChanges(r) > 0:
		return "its steps do not explain the region's conf_ver"
	case isAdding && !l.keepsPeers(adding.Store):
		return "its new peer must leave its store"
	}
	return ""
}

// mayCancel reports whether the record holds a reason to cancel o.
func (l *leader) mayCancel(o *operator) bool {
	r := l.regions[o.Region]
	switch {
	case r == nil:
		return !l.isMerged(o)
	case r.version() > o.origin.version():
		// A split has finished, and only the stores can abandon a merge that they have prepared.
		return o.isRolledBack(r) || (!hasStep[schedule.SplitRegion](o) && !hasStep[schedule.MergeInto](o))
	case o.unexplainedChanges(r) > 0:
		return true
	case o.done == len(o.Steps):
		return false
	}
	_, isSwap := o.Steps[o.done].(schedule.Swap)
	if region.IsJoint(r.Region) {
		return !isSwap && !o.is(schedule.KindJointState)
	}
	isStranded := func(p *metapb.Peer) bool { return !l.keepsPeers(p.GetStoreId()) }
	if isSwap && (slices.ContainsFunc(o.added, isStranded) || l.tolerance(r, r.GetPeers()) < 0) {
		return true
	}
	cmd, _ := o.nextCommand(r)
	return l.endReason(o, r) != "" || (cmd != nil && l.commandProblem(o, r, cmd) != "")
}

// unexplainedChanges returns the part of the increase in r's conf_ver that the steps of o so far
// cannot have caused. Each addition, removal and change of a role is one increment.
func (o *operator) unexplainedChanges(r *regionState) int {
	exists := func(p schedule.PeerRef) bool { return r.peer(p.PeerID) != nil }
	has := func(p schedule.PeerRef, role metapb.PeerRole) bool {
		return exists(p) && r.peer(p.PeerID).GetRole() == role
	}
	var effects []bool // each is true if r shows an increment
	for _, step := range o.Steps[:min(o.done+1, len(o.Steps))] {
		switch s := step.(type) {
		case schedule.AddPeer:
			p := schedule.PeerRef(s)
			effects = append(effects, exists(p) && o.promoted == nil, has(p, metapb.PeerRole_Voter))
		case schedule.AddLearner:
			effects = append(effects, exists(schedule.PeerRef(s)))
		case schedule.RemovePeer:
			effects = append(effects, !exists(schedule.PeerRef(s)))
		case schedule.Swap:
			for _, p := range s.Promote {
				isPromoted := has(p, metapb.PeerRole_Voter)
				effects = append(effects, isPromoted || has(p, metapb.PeerRole_IncomingVoter), isPromoted)
			}
			for _, p := range s.Demote {
				isDemoted := !isVoter(r.peer(p.PeerID))
				effects = append(effects, isDemoted || has(p, metapb.PeerRole_DemotingVoter), isDemoted)
			}
		}
	}
	return int(r.confVer()-o.origin.confVer()) - xslices.Count(effects, func(shown bool) bool { return shown })
}
