package cases

import (
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// A Timeline is a run whose faults and calls can be moved in time. Its methods return copies.
type Timeline struct {
	// Config is the run, apart from its Schedule. It has neither a cut nor a directory.
	harness.Config
	// Plan holds all faults and steps.
	Plan nemesis.Plan
}

// Run returns the configuration of the run.
func (t Timeline) Run() harness.Config { return t.WithSchedule(t.Plan.String()) }

// Times returns the times at which faults begin and end and calls are due, in ascending order. They count
// from the start of the fault phase.
func (t Timeline) Times() (times []time.Duration) {
	for _, e := range t.Plan.Schedule {
		times = append(times, e.At, e.At+e.For)
	}
	if t.Script != nil {
		for _, l := range t.Script.Lines {
			if l.Phase == workloads.MainPhase {
				times = append(times, max(0, l.At))
			}
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// timeUnit is the precision of the times that Retimed produces.
const timeUnit = 10 * time.Microsecond

// Retimed returns the timeline with each of its Times, and its Duration, replaced by the result of a
// function. That function must not decrease, and must not return a negative time.
func (t Timeline) Retimed(exact func(time.Duration) time.Duration) Timeline {
	move := func(at time.Duration) time.Duration { return exact(max(0, at)).Round(timeUnit) }
	t.Duration = max(timeUnit, move(t.Duration))
	t.Plan.Schedule = slices.Clone(t.Plan.Schedule)
	for i, e := range t.Plan.Schedule {
		t.Plan.Schedule[i].At = move(e.At)
		if e.For > 0 {
			t.Plan.Schedule[i].For = max(timeUnit, move(e.At+e.For)-move(e.At))
		}
	}
	if t.Script == nil {
		return t
	}
	lines := slices.Clone(t.Script.Lines)
	for i, l := range lines {
		if l.Phase == workloads.MainPhase {
			lines[i].At = move(l.At)
		}
	}
	t.Script = &workloads.Script{Version: workloads.ScriptVersion, Lines: lines}
	return t
}

// With returns the timeline with further entries in its schedule. Each follows those with the same time.
func (t Timeline) With(entries ...nemesis.Entry) Timeline {
	t.Plan.Schedule = slices.Concat(t.Plan.Schedule, entries)
	slices.SortStableFunc(t.Plan.Schedule, func(a, b nemesis.Entry) int { return int(a.At - b.At) })
	return t
}

// WithFault returns the timeline with the fault of entry i replaced.
func (t Timeline) WithFault(i int, f nemesis.Fault) Timeline {
	t.Plan.Schedule = slices.Clone(t.Plan.Schedule)
	t.Plan.Schedule[i].Fault = f
	return t
}
