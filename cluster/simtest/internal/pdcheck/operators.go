package pdcheck

import (
	"fmt"
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// operator is the record of an operator, with the combined effect of its steps.
type operator struct {
	*schedule.Operator
	// origin is the state of the region when the operator started.
	origin *regionState
	// rules are the placement rules at that time.
	rules schedule.Rules
	// added lists the new peers.
	added []*metapb.Peer
	// promoted is the existing learner that becomes a voter, or nil.
	promoted *metapb.Peer
	// removed lists the stores that lose their peers.
	removed []uint64
	// newLeader is the store to which leadership is transferred, or 0.
	newLeader uint64
	// done is the number of steps whose effect the answered heartbeats have shown, in order.
	done int
	// confVer is the conf_ver in the last of those heartbeats, or else in origin.
	confVer uint64
	// progressed is the time of the last certain progress, or else of the start. PD may count more
	// as progress.
	progressed world.Time
}

// Mention implements phrase.Mentioner.
func (o *operator) Mention() phrase.Text { return names.Operator(o.Operator) }

// newOperator returns the record of an operator that starts on r.
func (l *leader) newOperator(planned *schedule.Operator, r *regionState) *operator {
	o := &operator{Operator: planned, origin: r, rules: l.rules, confVer: r.confVer(), progressed: l.now}
	for _, step := range o.Steps {
		switch s := step.(type) {
		case schedule.AddPeer:
			o.addVoter(schedule.PeerRef(s))
		case schedule.AddLearner:
			o.addVoter(schedule.PeerRef(s))
		case schedule.RemovePeer:
			o.removed = append(o.removed, s.Store)
		case schedule.TransferLeader:
			o.newLeader = s.To
		}
	}
	return o
}

// addVoter records a peer that will be a voter when the operator finishes.
func (o *operator) addVoter(p schedule.PeerRef) {
	if existing := o.origin.peer(p.PeerID); existing != nil {
		o.promoted = existing
		return
	}
	o.added = append(o.added, &metapb.Peer{Id: p.PeerID, StoreId: p.Store})
}

// is reports whether the operator has one of the given kinds.
func (o *operator) is(kinds ...schedule.Kind) bool { return slices.Contains(kinds, o.Kind) }

// onlyTransfers reports whether the operator only transfers leadership.
func (o *operator) onlyTransfers() bool { return len(o.Steps) == 1 && o.newLeader != 0 }

// result returns the peers that the region has when the operator finishes.
func (o *operator) result() []*metapb.Peer { return replaced(o.origin, o.removed, o.added) }

// replaced returns the peers of r without those on the removed stores, and with the added ones.
func replaced(r *regionState, removed []uint64, added []*metapb.Peer) []*metapb.Peer {
	stays := func(p *metapb.Peer) bool { return !slices.Contains(removed, p.GetStoreId()) }
	return append(xslices.Filter(r.GetPeers(), stays), added...)
}

// occupies reports whether the operator excludes others from a region.
func (o *operator) occupies(id uint64) bool {
	return o.Region == id || slices.Contains(o.OtherRegions, id)
}

// conflictsWith reports whether two operators occupy a common region.
func (o *operator) conflictsWith(other *operator) bool {
	return other.occupies(o.Region) || slices.ContainsFunc(o.OtherRegions, other.occupies)
}

// advance counts the steps whose effect r shows.
func (o *operator) advance(r *regionState) {
	for o.done < len(o.Steps) && o.showsEffect(r, o.Steps[o.done]) {
		o.done++
	}
}

// showsEffect reports whether r shows the effect of a step.
func (o *operator) showsEffect(r *regionState, step schedule.Step) bool {
	votes := func(p schedule.PeerRef) bool { return isVoter(r.peer(p.PeerID)) }
	switch s := step.(type) {
	case schedule.AddPeer:
		p := r.peer(s.PeerID)
		return p != nil && p.GetRole() == metapb.PeerRole_Voter && !r.lags(p)
	case schedule.AddLearner:
		return r.peer(s.PeerID) != nil && !r.lags(r.peer(s.PeerID))
	case schedule.Swap:
		isSwapped := xslices.Count(s.Promote, votes) == len(s.Promote) && !slices.ContainsFunc(s.Demote, votes)
		return isSwapped && !region.IsJoint(r.Region)
	case schedule.LeaveJoint:
		return !region.IsJoint(r.Region)
	case schedule.RemovePeer:
		return r.peer(s.PeerID) == nil
	case schedule.TransferLeader:
		return r.leaderStore() != s.From
	case schedule.SplitRegion:
		return r.version() > o.origin.version()
	}
	return false // a merged region sends no heartbeat
}

// operatorOn returns the operator that occupies a region, or nil.
func (l *leader) operatorOn(id uint64) *operator {
	return xslices.Find(l.running, func(o *operator) bool { return o.occupies(id) })
}

// onStarted checks and records a new operator.
func (l *leader) onStarted(e pd.OperatorStarted) {
	l.adoptStores(e.Input.Snapshot.Stores())
	r := l.regions[e.Operator.Region]
	if r == nil {
		l.verify(Operator, "unknown region", "operator %s", names.Operator(e.Operator))
		return
	}
	o := l.newOperator(e.Operator, r)
	if problem := l.planProblem(o); problem != "" {
		decision := phrase.Format("operator %s, for %s", o, r).Briefly("PD should not have started the operator %s", o)
		l.verify(Operator, problem, "%s", decision)
	}
	for _, preempted := range xslices.Filter(l.running, o.conflictsWith) {
		l.recordEnd(preempted, schedule.OutcomeCanceled)
		l.preempted = append(l.preempted, preempted)
	}
	l.running = append(slices.DeleteFunc(l.running, o.conflictsWith), o)
}

// limitProblem returns the configured limit that o exceeds together with the operators that it does
// not preempt, or "".
func (l *leader) limitProblem(o *operator) string {
	group := xslices.Filter(l.running, func(other *operator) bool {
		return !o.conflictsWith(other) && other.onlyTransfers() == o.onlyTransfers()
	})
	total, perStore := l.cfg.Limits.OperatorsMax, l.cfg.Limits.OperatorsPerStoreMax
	if o.onlyTransfers() {
		total, perStore = l.cfg.Limits.LeaderTransfersMax, l.cfg.Limits.LeaderTransfersPerStoreMax
	}
	if len(group) >= total {
		return fmt.Sprintf("it exceeds the total limit of %d", total)
	}
	for _, store := range o.receivers() {
		sharesStore := func(other *operator) bool { return slices.Contains(other.receivers(), store) }
		if xslices.Count(group, sharesStore) >= perStore {
			return fmt.Sprintf("it exceeds the limit of %d on s%d", perStore, store)
		}
	}
	return ""
}

// receivers returns the stores that receive a peer from o, or the leader if o only transfers that.
func (o *operator) receivers() []uint64 {
	if o.onlyTransfers() {
		return []uint64{o.newLeader}
	}
	return xslices.Map(o.added, (*metapb.Peer).GetStoreId)
}

// onEnded checks the outcome of an operator, and forgets the operator.
func (l *leader) onEnded(e schedule.OperatorRecord) {
	hasEnded := func(o *operator) bool { return o.Operator == e.Operator }
	if slices.ContainsFunc(l.preempted, hasEnded) {
		l.preempted = slices.DeleteFunc(l.preempted, hasEnded)
		return // onStarted has recorded its end
	}
	i := slices.IndexFunc(l.running, hasEnded)
	if i < 0 {
		l.verify(Operator, "it is not running", "operator %s has ended", names.Operator(e.Operator))
		return
	}
	o := l.running[i]
	if r := l.regions[o.Region]; r != nil {
		o.advance(r)
	}
	l.verify(Operator, l.outcomeProblem(o, e.Outcome), "operator %s has %s", o, e.Outcome)
	l.hasCanceled = e.Reason == pd.CanceledOnRequest
	l.recordEnd(o, e.Outcome)
	l.running = slices.Delete(l.running, i, i+1)
}

// outcomeProblem returns the reason why o must not end with an outcome, or "". A cancellation is
// always safe.
func (l *leader) outcomeProblem(o *operator, outcome schedule.Outcome) string {
	stalled := l.now.Sub(o.progressed)
	switch {
	case outcome == schedule.OutcomeExpired && stalled < o.Timeout:
		return fmt.Sprintf("it has run for only %v without progress", stalled)
	case outcome == schedule.OutcomeFinished && o.done < len(o.Steps) && !l.isMerged(o):
		return fmt.Sprintf("no heartbeat has shown the effect of %q", o.Steps[o.done])
	}
	return ""
}

// isMerged reports whether o is a merge whose target has taken over the keys of its source.
func (l *leader) isMerged(o *operator) bool {
	merge, ok := o.Steps[0].(schedule.MergeInto)
	target := l.regions[merge.Target.GetId()]
	return ok && l.regions[o.Region] == nil && target != nil && region.Contains(target.Region, o.origin.GetStartKey())
}
