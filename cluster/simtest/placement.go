package simtest

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
	"ordeal/world/phrase"
)

// This file checks PD's operators while they happen, in two ways.
//
// Safety is checked when an operator starts, against the view that PD itself had. That view may be
// stale, so comparing an operator with the true state of the cluster would accuse a correct PD.
//
// Efficiency is checked against the changes that stores really apply, and only in runs in which
// stores join; see joining.go.

var (
	checkSafeOperators = phaseCheck("unsafe PD operator",
		"An operator relies only on stores that are up, and leaves every region a healthy quorum.")
	checkMovesBack = phaseCheck("PD moves a region back and forth",
		"PD does not reverse its own balancing moves.").countedAs(checkSafeOperators)
	checkTombstones = phaseCheck("store with peers becomes a tombstone",
		"No region has a peer on a tombstone store, so it can be wiped safely.").countedAs(checkSafeOperators)
	checkNewPDLeader = phaseCheck("new PD leader considers a store down too early",
		"PD counts a store's missed heartbeats only from the time when the current member became leader.")
)

// placement tracks peer moves by matching PD's operators with the membership changes that stores
// apply. It distinguishes balancing moves from all other changes. Balancing moves must be few and
// must never be reversed.
type placement struct {
	// now returns the simulator's time.
	now func() world.Time
	// regions holds the newest descriptor of each region that any store has applied.
	regions map[uint64]*metapb.Region
	// adds maps a peer ID to the operator that adds that peer.
	adds map[uint64]startedOperator
	// removes maps a peer ID to the operator that removes that peer.
	removes map[uint64]startedOperator
	// open holds the running balancing operators of the current PD leader.
	open map[*schedule.Operator]bool
	// since is when counting began, or -1.
	since world.Time
	// movedOffAt holds the start time of each balancing operator that moved a region off a store,
	// by region and store.
	movedOffAt map[peerKey]world.Time
	// moves counts the peers moved for balance since counting began.
	moves int
	// unfinished counts the balancing operators that failed or were lost in a PD leader change.
	unfinished int
	// others counts all other membership and range changes since counting began.
	others int
	// lastOtherChange is the time of the latest such change, counted or not.
	lastOtherChange world.Time
	// disabled is set once a disaster has made the tracked moves meaningless.
	disabled bool
	// violations lists the violations by PD.
	violations []finding
	// firstViolationAt is the time of the first of them.
	firstViolationAt world.Time
	// leaders counts the PD leader changes.
	leaders int
	// operators counts the operators that PD has started.
	operators int
	// operatorsByKind counts the same operators by kind.
	operatorsByKind map[schedule.Kind]int
}

// startedOperator holds an operator, which may be nil, and its start time in simulated time. The
// times in the operator itself come from the clock of its PD member.
type startedOperator struct {
	*schedule.Operator
	// at is the start time.
	at world.Time
}

// newPlacement returns a tracker that checks operators at once, and counts moves only after
// startCounting.
func newPlacement(now func() world.Time) *placement {
	return &placement{
		now:             now,
		regions:         map[uint64]*metapb.Region{},
		adds:            map[uint64]startedOperator{},
		removes:         map[uint64]startedOperator{},
		movedOffAt:      map[peerKey]world.Time{},
		since:           -1,
		operatorsByKind: map[schedule.Kind]int{},
		open:            map[*schedule.Operator]bool{},
	}
}

// startCounting starts counting moves. It is called before stores join.
func (p *placement) startCounting() { p.since = p.now() }

// isCounting reports whether moves are being counted.
func (p *placement) isCounting() bool { return p.since >= 0 }

// isBalanceOperator reports whether o is a region balancing operator. It accepts nil.
func isBalanceOperator(o *schedule.Operator) bool {
	return o != nil && o.Kind == schedule.KindBalanceRegion
}

// reportDelayMax bounds how late PD may learn of a change, since heartbeats may be lost and PD may
// be down.
const reportDelayMax = 2 * time.Second

// fail records a violation. The run reports the first one when it concludes.
func (p *placement) fail(f finding) {
	if p.disabled {
		return
	}
	if len(p.violations) == 0 {
		p.firstViolationAt = p.now()
	}
	p.violations = append(p.violations, f)
}

// onNewLeader records a new PD leader, which starts without operators. The new leader has not
// received any heartbeats yet, so it must not consider any store down.
func (p *placement) onNewLeader(s *core.Snapshot) {
	p.leaders++
	p.unfinished += len(p.open)
	clear(p.open)
	for _, store := range s.Stores() {
		if store.State == core.StoreDown {
			p.fail(checkNewPDLeader.newFinding("a new leader considers %s down before it could receive a heartbeat",
				phrase.Store(store.ID())))
		}
	}
}

// onStoreChanged checks that a store is empty, as far as PD knows, when it becomes a tombstone.
func (p *placement) onStoreChanged(s core.StoreInfo) {
	if s.State == core.StoreTombstone && s.Counts.Regions > 0 {
		p.fail(checkTombstones.newFinding("%s became a tombstone, but PD knows of %d peers on it",
			phrase.Store(s.ID()), s.Counts.Regions))
	}
}

// onOperatorStarted records a new operator and checks it against PD's own view of the cluster. The
// all argument lists the running operators, including o.
func (p *placement) onOperatorStarted(o *schedule.Operator, in schedule.Input, all []*schedule.Operator) {
	p.operatorsByKind[o.Kind]++
	p.operators++
	if isBalanceOperator(o) {
		p.open[o] = true
	}
	started := startedOperator{Operator: o, at: p.now()}
	for _, step := range o.Steps {
		peer, _, delta := peerChange(step)
		if delta > 0 {
			p.adds[peer] = started
		} else if delta < 0 {
			p.removes[peer] = started
		}
	}
	if why := operatorProblem(o, in, all); why != "" {
		p.fail(checkSafeOperators.newFinding("operator %s: %s", o, why))
	}
}

// operatorProblem returns the first reason why PD should not have started an operator, or "".
func operatorProblem(o *schedule.Operator, in schedule.Input, all []*schedule.Operator) string {
	if why := unsafeReason(o, in.Snapshot); why != "" {
		return why
	}
	if why := leadsEvictedStore(o, in.Rules.EvictLeaderStores); why != "" {
		return why
	}
	// The region is known, because unsafeReason rejects an unknown one.
	peers := len(in.Snapshot.Region(o.Region).Region.GetPeers())
	if why := underReplicates(o, peers, in.Replicas); why != "" {
		return why
	}
	if isBalanceOperator(o) || o.Kind == schedule.KindBalanceLeader {
		return overshootReason(o, in.Snapshot, all)
	}
	return ""
}

// onOperatorEnded counts a balancing operator that ended without finishing.
func (p *placement) onOperatorEnded(e schedule.OperatorRecord) {
	if !p.open[e.Operator] {
		return // not a balancing operator, or started by a deposed leader
	}
	delete(p.open, e.Operator)
	if e.Outcome != schedule.OutcomeFinished {
		p.unfinished++
	}
}

// onRegionChanged records the membership of a region that a store has applied.
func (p *placement) onRegionChanged(r *metapb.Region) {
	// Every replica reports each change, so only the first report of an epoch counts.
	before, known := p.regions[r.GetId()]
	if known && !region.IsEpochStale(before.GetRegionEpoch(), r.GetRegionEpoch()) {
		return
	}
	p.regions[r.GetId()] = region.Clone(r)
	if !known {
		return
	}
	if r.GetRegionEpoch().GetVersion() > before.GetRegionEpoch().GetVersion() {
		p.recordOtherChange() // it was split or merged
	}
	for _, m := range r.GetPeers() {
		if region.FindPeerByID(before, m.GetId()) == nil {
			p.peerAdded(r.GetId(), m)
		}
	}
	for _, m := range before.GetPeers() {
		if region.FindPeerByID(r, m.GetId()) == nil {
			p.peerRemoved(r.GetId(), m)
		}
	}
}

// recordOtherChange records a change that the balancer did not make. Such a change may justify
// further moves, including one that reverses an earlier move.
func (p *placement) recordOtherChange() {
	if p.isCounting() {
		p.others++
	}
	p.lastOtherChange = p.now()
}

// onMerged forgets a region that was merged into another.
func (p *placement) onMerged(source uint64) { delete(p.regions, source) }

// peerAdded counts a balancing move, and checks that it does not return a region to a store that
// the balancer has moved it off. That is allowed only if PD may have started the earlier move
// before it knew of the latest other change.
func (p *placement) peerAdded(region uint64, m *metapb.Peer) {
	planned := p.adds[m.GetId()]
	delete(p.adds, m.GetId()) // a peer ID is added only once
	if !isBalanceOperator(planned.Operator) {
		p.recordOtherChange()
		return
	}
	if !p.isCounting() {
		return
	}
	p.moves++
	leftAt, hasLeft := p.movedOffAt[peerKey{store: world.NodeID(m.GetStoreId()), region: region}]
	if hasLeft && leftAt > p.lastOtherChange.Add(reportDelayMax) {
		p.fail(checkMovesBack.newFinding("%s was moved off %s by an operator started at %v "+
			"and moved back, although nothing else has changed since %v",
			phrase.Region(region), phrase.Store(m.GetStoreId()), leftAt, p.lastOtherChange))
	}
}

// peerRemoved remembers that the balancer has moved a region off a store, for peerAdded.
func (p *placement) peerRemoved(region uint64, m *metapb.Peer) {
	planned := p.removes[m.GetId()]
	delete(p.removes, m.GetId())
	if !isBalanceOperator(planned.Operator) {
		p.recordOtherChange()
		return
	}
	p.movedOffAt[peerKey{store: world.NodeID(m.GetStoreId()), region: region}] = planned.at
}

// peerChange returns the peer that a step adds or removes, and that peer's store. The delta is 1 if
// the peer is added and -1 if it is removed. All results are 0 for other steps.
func peerChange(step schedule.Step) (peer, store uint64, delta int) {
	switch step := step.(type) {
	case schedule.AddPeer:
		return step.PeerID, step.Store, 1
	case schedule.AddLearner:
		return step.PeerID, step.Store, 1
	case schedule.RemovePeer:
		return step.PeerID, step.Store, -1
	}
	return 0, 0, 0
}

// unsafeReason returns the reason why an operator is unsafe according to PD's own view, or "". An
// operator must not rely on stores that are not up, must not move an unhealthy region for balance,
// and must leave each region with a healthy quorum.
func unsafeReason(o *schedule.Operator, s *core.Snapshot) string {
	r := s.Region(o.Region)
	if r == nil {
		return "unknown region"
	}
	added := 0
	gone := map[uint64]bool{} // the IDs of the peers that the operator removes
	for _, step := range o.Steps {
		peer, target, delta := peerChange(step)
		transfer, leads := step.(schedule.TransferLeader)
		switch {
		case delta > 0:
			added++
		case delta < 0:
			gone[peer] = true
			continue
		case leads:
			target = transfer.To
		default:
			continue
		}

		existing := region.FindPeer(r.Region, target)
		if existing == nil {
			// The step relies on a store that does not host the region yet.
			if why := unsafeTargetReason(o, s, target); why != "" {
				return why
			}
		} else if leads && !isHealthyVoter(s, r, existing) {
			return fmt.Sprintf("it transfers leadership to peer %s, which is not healthy", region.FormatPeer(existing))
		}
	}

	// The peers that the operator adds count as healthy voters, since their stores are up.
	voters := added
	healthyVoters := added
	for _, m := range r.Region.GetPeers() {
		if gone[m.GetId()] {
			continue
		}
		healthy := isHealthyVoter(s, r, m)
		if isBalanceOperator(o) && !healthy {
			return fmt.Sprintf("peer %s is not healthy", region.FormatPeer(m))
		}
		if region.IsVoter(m) {
			voters++
		}
		if healthy {
			healthyVoters++
		}
	}
	if len(gone) > 0 && healthyVoters < voters/2+1 {
		return fmt.Sprintf("only %d of %d voters would be healthy", healthyVoters, voters)
	}
	return ""
}

// unsafeTargetReason returns the reason why an operator must not put a new peer on a store, or "".
func unsafeTargetReason(o *schedule.Operator, s *core.Snapshot, id uint64) string {
	store := s.Store(id)
	if store == nil || store.State != core.StoreUp {
		return fmt.Sprintf("store %d is not up", id)
	}
	// A capacity of 0 means that the store has not reported its disk.
	full := store.Stats.GetCapacity() > 0 && store.Stats.GetAvailable() == 0
	if full && isBalanceOperator(o) {
		return fmt.Sprintf("store %d has reported a full disk", id)
	}
	return ""
}

// leadsEvictedStore returns a description if an operator transfers leadership to a store whose
// leaders are being evicted, or "". Operators that move a peer are exempt: if the leader's own peer
// moves, there may be no other candidate.
func leadsEvictedStore(o *schedule.Operator, evicted []uint64) string {
	movesPeer := slices.ContainsFunc(o.Steps, func(s schedule.Step) bool {
		_, removes := s.(schedule.RemovePeer)
		return removes
	})
	choosesLeader := o.Kind == schedule.KindBalanceLeader || o.Kind == schedule.KindHotRegion ||
		o.Kind == schedule.KindGrantLeader
	if movesPeer || !choosesLeader {
		return ""
	}
	for _, step := range o.Steps {
		if t, leads := step.(schedule.TransferLeader); leads && slices.Contains(evicted, t.To) {
			return fmt.Sprintf("leaders are being evicted from store %d", t.To)
		}
	}
	return ""
}

// underReplicates describes the first step after which a region has too few peers, or returns "".
// Too few means fewer than the region has now and also fewer than the configured number. A new peer
// must be added before the peer that it replaces is removed.
// peers is the current number of peers, and wanted the configured number.
func underReplicates(o *schedule.Operator, peers, wanted int) string {
	least := min(peers, wanted)
	for i, step := range o.Steps {
		_, _, delta := peerChange(step)
		peers += delta
		if peers < least {
			return fmt.Sprintf("step %d, %s, leaves %d of %d peers", i+1, step, peers, least)
		}
	}
	return ""
}

// isHealthyVoter reports whether a peer is a voter that is up and not lagging.
func isHealthyVoter(s *core.Snapshot, r *core.RegionInfo, m *metapb.Peer) bool {
	store := s.Store(m.GetStoreId())
	alive := store != nil && store.Alive
	current := !r.IsPending(m.GetId()) && !r.IsDown(m.GetId())
	return region.IsVoter(m) && alive && current
}
