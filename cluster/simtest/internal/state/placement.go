package state

import (
	"ordeal/checker"
	"ordeal/cluster/simtest/internal/pdcheck"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// This file checks PD's operators while they happen, in two ways.
var checkNewPDLeader = NewCheck("new PD leader considers a store down too early",
	"PD counts a store's missed heartbeats only from the time when the current member became leader.")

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
	event.On(&events.OperatorStarted, func(pd.OperatorStarted) { rs.CountChecks(checkOperators, 1) })
}

// Placement counts PD's operators, and holds the violations of its decisions.
type Placement struct {
	// now returns the simulator's time.
	now func() world.Time
	// Disabled is set once a disaster has made PD's view meaningless.
	Disabled bool
	// violations lists the violations by PD.
	violations []*checker.Violation
	// Operators counts the operators that PD has started.
	Operators int
	// OperatorsByKind counts the same operators by kind.
	OperatorsByKind map[schedule.Kind]int
}

// newPlacement returns a Placement that has seen no operator.
func newPlacement(now func() world.Time) *Placement {
	return &Placement{now: now, OperatorsByKind: map[schedule.Kind]int{}}
}

// fail records a violation. The run reports the first one; see ReportPlacement.
func (p *Placement) fail(v *checker.Violation) {
	if p.Disabled && v.Check != pdcheck.Settings.Title { // the settings must survive a disaster
		return
	}
	v.At = p.now()
	p.violations = append(p.violations, v)
}

// onNewLeader checks a new PD leader. It has not received any heartbeats yet, so it must not consider
// any store down.
func (p *Placement) onNewLeader(s *core.Snapshot) {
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
}
