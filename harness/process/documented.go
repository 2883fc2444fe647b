package process

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// Documenter is implemented by an adapter that can identify failures that the system's authors have
// documented. Such a run still has the verdict FAIL, and its reasons include the note.
type Documenter interface {
	// Documented returns the excuse for a failure, or nil if the failure must not happen with these
	// settings and faults.
	Documented(f Failure) *harness.Excuse
}

// Failure describes one failure of a run.
type Failure struct {
	harness.Observation
	// Settings includes the values that the run's seed has chosen.
	Settings Settings
	// ChangedSettings holds the values that faults had given to any node by the time of the failure, by
	// the name of the setting.
	ChangedSettings map[string][]string
	// Nodes is the number of data nodes.
	Nodes int
	// Logged reports whether any node has logged a line that contains the text, between a time and the
	// failure.
	Logged func(text string, from world.Time) bool

	// losses lists the losses between Since and Seen.
	losses []Loss
	// involved lists the nodes that the violation identifies.
	involved []*machine
	// leaders lists the leader changes of the run.
	leaders []report.Leader
}

// RecentFaults returns the sorted families of the faults that were active during the failure's
// operations or at most window before them, and a description of the latest such fault.
func (f Failure) RecentFaults(window time.Duration) (families []string, evidence string) {
	return f.faultsSince(cmp.Or(f.Since, f.Seen).Add(-window))
}

// TransientStaleRead is like RecentFaults, for a system that serves stale reads for at most window
// after a fault. It returns no faults unless such reads explain the failure.
//
// The history often cannot distinguish a stale read from a lost write, because the key was overwritten
// before the next read. The read then counts as stale if it falls within the window itself, and the
// write has not stayed missing for longer.
func (f Failure) TransientStaleRead(window time.Duration) (families []string, evidence string) {
	switch {
	case f.Name == anomaly.StaleRead:
		return f.RecentFaults(window)
	case f.Name == anomaly.LostOrStale && f.Persists <= window:
		return f.faultsSince(f.Seen.Add(-window))
	}
	return nil, ""
}

// faultsSince returns the sorted families of the faults that were active between from and the
// failure, and a description of the latest such fault.
func (f Failure) faultsSince(from world.Time) (families []string, evidence string) {
	for _, fault := range f.Faults {
		if fault.During(from, f.Seen) {
			families = append(families, fault.Kind)
			evidence = fmt.Sprintf("it follows %s at %s", fault.Title(), checker.Clock(fault.From()))
		}
	}
	slices.Sort(families)
	return slices.Compact(families), evidence
}

// LeaderChanged reports whether the system, or one of its shards, got another leader during the failure's
// operations or at most window before them. A change that a leader transfer has caused does not count.
func (f Failure) LeaderChanged(window time.Duration) bool {
	from := cmp.Or(f.Since, f.Seen).Add(-window)
	to := f.Seen.Add(listTimeout + shardPollMax) // a poll reveals a change only later
	previous := map[uint64]world.NodeID{}
	for _, l := range f.leaders {
		old := previous[l.Region]
		isTransfer := func(fault harness.Fault) bool {
			return fault.Kind == TransferFamily && fault.TookEffect && fault.During(l.From, l.From)
		}
		changed := old != 0 && l.Store != 0 && l.Store != old && !slices.ContainsFunc(f.Faults, isTransfer)
		if changed && l.From >= from && l.From <= to {
			return true
		}
		previous[l.Region] = cmp.Or(l.Store, old)
	}
	return false
}

// IsStaleRead reports whether stale reads can explain the failure.
func (f Failure) IsStaleRead() bool {
	return f.Name == anomaly.StaleRead || f.Name == anomaly.LostOrStale
}

// isCrash reports whether the failure is a panic, an exit or a failed assertion of a server.
func (f Failure) isCrash() bool {
	return strings.HasPrefix(f.Name, kindPanic) ||
		strings.HasPrefix(f.Name, kindExit) ||
		strings.HasPrefix(f.Name, kindAssertion)
}

// IsDivergence reports whether the failure is a lasting difference between replicas.
func (f Failure) IsDivergence() bool {
	return f.Name == harness.KindDiverged || f.Name == newMemberProperty.Title
}

// IsLoss reports whether the loss of acknowledged writes can explain the failure. A lost write
// appears as various anomalies in lists and transactions. It cannot explain a value that was never
// written, nor a crash.
func (f Failure) IsLoss() bool {
	switch f.Name {
	case harness.KindNoRecovery, anomaly.FromNowhere, anomaly.FromFuture, anomaly.AbortedRead:
		return false
	}
	return !f.isCrash()
}

// Documented implements harness.Documenter.
func (s *System) Documented(o harness.Observation) *harness.Excuse {
	d, ok := s.cfg.Adapter.(Documenter)
	if !ok {
		return nil
	}
	return d.Documented(s.failure(o))
}

// failure completes an observation with the settings and the events of the run.
func (s *System) failure(o harness.Observation) Failure {
	f := Failure{
		Observation:     o,
		Settings:        s.settings,
		ChangedSettings: changedValues(s.nodes, o.Seen),
		Nodes:           s.cfg.Nodes,
		losses:          s.lossesBetween(o.Since, o.Seen),
	}
	f.Logged = func(text string, from world.Time) bool {
		matches := func(l nodelog.Line) bool { return l.At >= from && l.At <= o.Seen && strings.Contains(l.Text, text) }
		return slices.ContainsFunc(s.nodes, func(m *machine) bool { return slices.ContainsFunc(m.log.Since(0), matches) })
	}
	if s.shards != nil {
		f.leaders = s.shards.pastLeaders()
	} else if s.leaders != nil {
		f.leaders = s.leaders.history
	}
	for _, m := range s.nodes {
		if involves(o.Violation, m) {
			f.involved = append(f.involved, m)
		}
	}
	return f
}
