package pdcheck

import (
	"fmt"
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/schedule"
)

// reserveDivisor reserves 1/reserveDivisor of the limits on moves for repairs.
const reserveDivisor = 4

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
	// stores lists the stores whose limits the operator counts against.
	stores []uint64
	// done is the number of steps whose effect heartbeats have shown, in order.
	done int
	// progress bounds the time of the operator's last progress.
	progress progressBounds
}

// Mention implements phrase.Mentioner.
func (o *operator) Mention() phrase.Text { return names.Operator(o.Operator) }

// newOperator returns the record of an operator that starts on r.
func newOperator(planned *schedule.Operator, r *regionState, rules schedule.Rules) *operator {
	o := &operator{Operator: planned, origin: r, rules: rules}
	for _, step := range o.Steps {
		switch s := step.(type) {
		case schedule.AddPeer:
			o.addVoter(schedule.PeerRef(s))
		case schedule.AddLearner:
			o.addVoter(schedule.PeerRef(s))
		case schedule.RemovePeer:
			o.removed = append(o.removed, s.Store)
			o.stores = append(o.stores, s.Store)
		case schedule.TransferLeader:
			o.newLeader = s.To
			o.stores = append(o.stores, s.From, s.To)
		}
	}
	o.advance(r)
	return o
}

// addVoter records a peer that will be a voter when the operator finishes.
func (o *operator) addVoter(p schedule.PeerRef) {
	o.stores = append(o.stores, p.Store)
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

// urgency ranks the operator: repair precedes the relief of a store that is low on space, which
// precedes placement, which precedes balancing.
func (o *operator) urgency() schedule.Priority {
	switch {
	case o.is(schedule.KindReplica, schedule.KindJointState):
		return schedule.PriorityRepair
	case o.is(schedule.KindLowSpace):
		return schedule.PrioritySpace
	case o.is(schedule.KindBalanceRegion, schedule.KindBalanceLeader, schedule.KindHotRegion, schedule.KindScatter):
		return schedule.PriorityBalance
	}
	return schedule.PriorityPlacement
}

// occupies reports whether the operator excludes others from a region.
func (o *operator) occupies(id uint64) bool {
	return o.Region == id || slices.Contains(o.OtherRegions, id)
}

// conflictsWith reports whether two operators occupy a common region.
func (o *operator) conflictsWith(other *operator) bool {
	return other.occupies(o.Region) || slices.ContainsFunc(o.OtherRegions, other.occupies)
}

// advance counts the steps whose effect r shows. PD skips some heartbeats, so it may be behind.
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
		return isVoter(r.peer(s.PeerID)) && !r.lags(r.peer(s.PeerID))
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
	o := newOperator(e.Operator, r, e.Input.Rules)
	// The leader's store does the work of a repair whose source is dead.
	if o.is(schedule.KindReplica) && len(o.removed) > 0 && l.isDead(o.removed[0]) {
		o.stores[slices.Index(o.stores, o.removed[0])] = r.leaderStore()
	}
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

// admissionProblem returns the reason why o must not run alongside the running operators, or "".
func (l *leader) admissionProblem(o *operator) string {
	mayPreempt := o.is(schedule.KindAdmin) || (o.is(schedule.KindReplica) && l.misplacedPeer(o.origin) != nil)
	var group []*operator // the operators that continue, and share their limits with o
	for _, other := range l.running {
		switch {
		case o.conflictsWith(other) && other.urgency() >= o.urgency():
			return fmt.Sprintf("it is no more urgent than the running operator %s", other)
		case o.conflictsWith(other) && !mayPreempt:
			return fmt.Sprintf("it could wait for the running operator %s", other)
		case !o.conflictsWith(other) && other.onlyTransfers() == o.onlyTransfers():
			group = append(group, other)
		}
	}
	isRepair := o.is(schedule.KindReplica) && l.risk(o.origin) > riskNone
	total, perStore := l.moveLimits(isRepair || o.is(schedule.KindJointState, schedule.KindAdmin))
	if o.onlyTransfers() {
		total = l.cfg.Limits.LeaderTransfersMax
		perStore = l.cfg.Limits.LeaderTransfersPerStoreMax
	}
	if len(group) >= total {
		return fmt.Sprintf("it exceeds the total limit of %d", total)
	}
	for _, store := range o.stores {
		if countOn(group, store) >= perStore {
			return fmt.Sprintf("it exceeds the limit of %d on s%d", perStore, store)
		}
	}
	return ""
}

// moveLimits returns the limits for a new move, in total and per store. A quarter of each is
// reserved for urgent moves.
func (l *leader) moveLimits(isUrgent bool) (total, perStore int) {
	total, perStore = l.cfg.Limits.OperatorsMax, l.cfg.Limits.OperatorsPerStoreMax
	if isUrgent {
		return total, perStore
	}
	return total - total/reserveDivisor, perStore - perStore/reserveDivisor
}

// moves returns the running operators that do more than transfer leadership.
func (l *leader) moves() []*operator {
	return xslices.Filter(l.running, func(o *operator) bool { return !o.onlyTransfers() })
}

// countOn returns the number of the operators that involve a store.
func countOn(operators []*operator, store uint64) int {
	return xslices.Count(operators, func(o *operator) bool { return slices.Contains(o.stores, store) })
}

// onEnded checks the outcome of an operator, and forgets the operator.
func (l *leader) onEnded(e schedule.OperatorRecord) {
	hasEnded := func(o *operator) bool { return o.Operator == e.Operator }
	if slices.ContainsFunc(l.preempted, hasEnded) {
		l.preempted = slices.DeleteFunc(l.preempted, hasEnded)
		return // onStarted has checked the preemption
	}
	i := slices.IndexFunc(l.running, hasEnded)
	if i < 0 {
		l.verify(Operator, "it is not running", "operator %s has ended", names.Operator(e.Operator))
		return
	}
	l.verify(Operator, l.outcomeProblem(l.running[i], e.Outcome),
		"operator %s has %s", names.Operator(e.Operator), e.Outcome)
	l.recordEnd(l.running[i], e.Outcome)
	l.running = slices.Delete(l.running, i, i+1)
}

// outcomeProblem returns the reason why o must not end with an outcome, or "". A cancellation is
// always safe.
func (l *leader) outcomeProblem(o *operator, outcome schedule.Outcome) string {
	stalled := l.now.Sub(max(o.Start, o.progress.certain))
	if outcome == schedule.OutcomeExpired && stalled < max(o.Timeout, l.cfg.OperatorTimeout) {
		return fmt.Sprintf("it has run for only %v without progress", stalled)
	}
	if outcome != schedule.OutcomeFinished || o.done == len(o.Steps) {
		return ""
	}
	if merge, ok := o.Steps[o.done].(schedule.MergeInto); ok && l.regions[o.Region] == nil {
		target := l.regions[merge.Target.GetId()]
		if target != nil && region.Contains(target.Region, o.origin.GetStartKey()) {
			return ""
		}
	}
	return fmt.Sprintf("no heartbeat has shown the effect of %q", o.Steps[o.done])
}
