package state

import (
	"time"

	"ordeal/checker"
	"ordeal/cluster/internal/pdcheck"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// This file checks PD's operators while they happen, in two ways.
//
// Safety is checked by package pdcheck, against what PD was told.
//
// Efficiency is checked against the changes that stores really apply, and only in runs in which
// stores join; see checks/joining.go.

var (
	checkMovesBack = NewCheck("PD moves a region back and forth",
		"PD does not reverse its own balancing moves.")
	checkNewPDLeader = NewCheck("new PD leader considers a store down too early",
		"PD counts a store's missed heartbeats only from the time when the current member became leader.")
)

// Package pdcheck reports these violations itself. The declarations add them to a run's list of
// checks.
var (
	checkOperators  = DecisionCheck(pdcheck.Operator)
	checkResponses  = DecisionCheck(pdcheck.Responses)
	checkHeartbeats = DecisionCheck(pdcheck.View)
	checkSettings   = DecisionCheck(pdcheck.Settings)
	checkTombstones = DecisionCheck(pdcheck.StoreRemoval)
)

// CountDecisions counts the evaluations of the checks above from now on.
func (rs *Run) CountDecisions() {
	events := rs.Observer.PDs
	event.On(&events.TookOver, func(pd.TookOver) {
		rs.CountChecks(checkNewPDLeader, 1)
		rs.CountChecks(checkSettings, 1)
	})
	event.On(&events.SettingsChanged, func(pd.SettingsChanged) { rs.CountChecks(checkSettings, 1) })
	event.On(&events.RegionHandled, func(pd.RegionHandled) { rs.CountChecks(checkHeartbeats, 1) })
	event.On(&events.OperatorRequested, func(pd.OperatorRequested) { rs.CountChecks(checkResponses, 1) })
	event.On(&events.StoreChanged, func(pd.StoreChanged) { rs.CountChecks(checkTombstones, 1) })
	event.On(&events.OperatorStarted, func(e pd.OperatorStarted) {
		rs.CountChecks(checkOperators, 1)
		if rs.Observer.Placement.IsCounting() && isBalanceOperator(e.Operator) {
			rs.CountChecks(checkMovesBack, 1)
		}
	})
}

// Placement tracks peer moves by matching PD's operators with the membership changes that stores
// apply. It distinguishes balancing moves from all other changes. Balancing moves must be few and
// must never be reversed.
type Placement struct {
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
	// counting is set by StartCounting.
	counting bool
	// movedOffAt holds the start time of each balancing operator that moved a region off a store,
	// by region and store.
	movedOffAt map[PeerKey]world.Time
	// Moves counts the peers moved for balance since counting began.
	Moves int
	// Unfinished counts the balancing operators that failed or were lost in a PD leader change.
	Unfinished int
	// Others counts all other membership and range changes since counting began.
	Others int
	// lastOtherChange is the time of the latest such change, counted or not.
	lastOtherChange world.Time
	// Disabled is set once a disaster has made the tracked moves meaningless.
	Disabled bool
	// violations lists the violations by PD.
	violations []*checker.Violation
	// Operators counts the operators that PD has started.
	Operators int
	// OperatorsByKind counts the same operators by kind.
	OperatorsByKind map[schedule.Kind]int
}

// startedOperator holds an operator, which may be nil, and its start time in simulated time. The
// times in the operator itself come from the clock of its PD member.
type startedOperator struct {
	*schedule.Operator
	// at is the start time.
	at world.Time
}

// newPlacement returns a tracker that checks operators at once, and counts moves only after
// StartCounting.
func newPlacement(now func() world.Time) *Placement {
	return &Placement{
		now:             now,
		regions:         map[uint64]*metapb.Region{},
		adds:            map[uint64]startedOperator{},
		removes:         map[uint64]startedOperator{},
		movedOffAt:      map[PeerKey]world.Time{},
		OperatorsByKind: map[schedule.Kind]int{},
		open:            map[*schedule.Operator]bool{},
	}
}

// StartCounting starts counting moves. It is called before stores join.
func (p *Placement) StartCounting() { p.counting = true }

// IsCounting reports whether moves are being counted.
func (p *Placement) IsCounting() bool { return p.counting }

// isBalanceOperator reports whether o is a region balancing operator. It accepts nil.
func isBalanceOperator(o *schedule.Operator) bool {
	return o != nil && o.Kind == schedule.KindBalanceRegion
}

// reportDelayMax bounds how late PD may learn of a change, since heartbeats may be lost and PD may
// be down.
const reportDelayMax = 2 * time.Second

// fail records a violation. The run reports the first one; see ReportPlacement.
func (p *Placement) fail(v *checker.Violation) {
	if p.Disabled && v.Check != pdcheck.Settings.Title { // the settings must survive a disaster
		return
	}
	v.At = p.now()
	p.violations = append(p.violations, v)
}

// onNewLeader records a new PD leader, which starts without operators. The new leader has not
// received any heartbeats yet, so it must not consider any store down.
func (p *Placement) onNewLeader(s *core.Snapshot) {
	p.Unfinished += len(p.open)
	clear(p.open)
	// PD persists regions lazily, and its history of moves not at all. A new leader may thus
	// overlook the last moves of its predecessor, overshoot, and correct that with any region. The
	// bound on all moves still holds.
	p.lastOtherChange = p.now()
	for _, store := range s.Stores() {
		if store.State == core.StoreDown {
			p.fail(checkNewPDLeader.Violation("a new leader considers %s down before it could receive a heartbeat",
				phrase.Store(store.ID())))
		}
	}
}

// onOperatorStarted records a new operator.
func (p *Placement) onOperatorStarted(o *schedule.Operator) {
	p.OperatorsByKind[o.Kind]++
	p.Operators++
	if isBalanceOperator(o) {
		p.open[o] = true
	}
	started := startedOperator{Operator: o, at: p.now()}
	for _, step := range o.Steps {
		switch step := step.(type) {
		case schedule.AddPeer:
			p.adds[step.PeerID] = started
		case schedule.AddLearner:
			p.adds[step.PeerID] = started
		case schedule.RemovePeer:
			p.removes[step.PeerID] = started
		}
	}
}

// onOperatorEnded counts a balancing operator that ended without finishing.
func (p *Placement) onOperatorEnded(e schedule.OperatorRecord) {
	if !p.open[e.Operator] {
		return // not a balancing operator, or started by a deposed leader
	}
	delete(p.open, e.Operator)
	if e.Outcome != schedule.OutcomeFinished {
		p.Unfinished++
	}
}

// onRegionChanged records the membership of a region that a store has applied.
func (p *Placement) onRegionChanged(r *metapb.Region) {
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
func (p *Placement) recordOtherChange() {
	if p.IsCounting() {
		p.Others++
	}
	p.lastOtherChange = p.now()
}

// onMerged forgets a region that was merged into another.
func (p *Placement) onMerged(source uint64) { delete(p.regions, source) }

// peerAdded counts a balancing move, and checks that it does not return a region to a store that
// the balancer has moved it off. That is allowed only if PD may have started the earlier move
// before it knew of the latest other change.
func (p *Placement) peerAdded(region uint64, m *metapb.Peer) {
	planned := p.adds[m.GetId()]
	delete(p.adds, m.GetId()) // a peer ID is added only once
	if !isBalanceOperator(planned.Operator) {
		p.recordOtherChange()
		return
	}
	if !p.IsCounting() {
		return
	}
	p.Moves++
	leftAt, hasLeft := p.movedOffAt[PeerKey{Store: world.NodeID(m.GetStoreId()), Region: region}]
	if hasLeft && leftAt > p.lastOtherChange.Add(reportDelayMax) {
		p.fail(checkMovesBack.Violation("%s was moved off %s by an operator started at %v "+
			"and moved back, although nothing else has changed since %v",
			phrase.Region(region), phrase.Store(m.GetStoreId()), leftAt, p.lastOtherChange))
	}
}

// peerRemoved remembers that the balancer has moved a region off a store, for peerAdded.
func (p *Placement) peerRemoved(region uint64, m *metapb.Peer) {
	planned := p.removes[m.GetId()]
	delete(p.removes, m.GetId())
	if !isBalanceOperator(planned.Operator) {
		p.recordOtherChange()
		return
	}
	p.movedOffAt[PeerKey{Store: world.NodeID(m.GetStoreId()), Region: region}] = planned.at
}
