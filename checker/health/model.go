package health

import (
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Tolerance describes the impairments in spite of which a system serves, and how it recovers.
type Tolerance struct {
	// Negligible is the longest delay of syncs or messages, and the largest jump of a clock, that
	// excuses nothing on any number of nodes. A delay of up to 16 times that is minor; see Effect.
	Negligible time.Duration
	// SyncDelay is the longest delay of the syncs of a minority with which the system still serves,
	// even if that minority leads.
	SyncDelay time.Duration
	// HandsOver is set if a store loses its leadership when its disk stalls or is nearly full, or when
	// it is cut off from a service. Otherwise it may keep that role without being able to serve.
	HandsOver bool
	// Retry, unless it is 0, is the time within which the nodes notice the end of any impairment.
	// Otherwise they may back off exponentially, and need as long as the impairment has lasted.
	Retry time.Duration
	// Restart is the least time that a restarted node needs to recover.
	Restart time.Duration
	// Settling is the time after a recovery until responses are prompt again. Whatever a fault has
	// lost is only found by timeouts, so it covers a failover.
	Settling time.Duration
}

// Grade selects the effects that count as disturbances.
type Grade int

// The grades, from the most effects to the fewest.
const (
	// Prompt is for demands on latency. It counts everything, until the system has settled.
	Prompt Grade = iota
	// Injected counts all impairments of faults, including the mild ones.
	Injected
	// Serious is for demands on progress. It omits the mild impairments.
	Serious
	// Major also omits the minor ones.
	Major
	// Stops counts only what takes a node out of a quorum, or a client away from it.
	Stops
	gradeCount
)

// Model holds the health of a system's nodes over time. It is not safe for concurrent use.
type Model struct {
	// Record has the groups that it implies, too.
	Record
	tolerance Tolerance
	effects   []*Effect
	// timelines holds the results of Timeline so far.
	timelines [gradeCount]*Timeline
}

// New returns the model of a record.
func New(record Record, tolerance Tolerance) *Model {
	m := &Model{Record: record, tolerance: tolerance, effects: effectsOf(&record, tolerance)}
	m.Groups = groupsOf(&record)
	return m
}

// Timeline returns the health of the nodes by the effects of a grade.
func (m *Model) Timeline(grade Grade) *Timeline {
	if m.timelines[grade] == nil {
		effects := xslices.Filter(m.effects, func(e *Effect) bool { return e.countsFor(grade) })
		if grade == Prompt {
			effects = xslices.Map(effects, func(e *Effect) *Effect { return e.untilSettled(m.tolerance) })
		}
		m.timelines[grade] = newTimeline(m, effects)
	}
	return m.timelines[grade]
}

// RecoveryMax returns the longest time that the system gets to recover from any of the faults.
func (t Tolerance) RecoveryMax(faults []world.FaultRecord) (longest time.Duration) {
	for _, f := range faults {
		for _, i := range f.Impairments {
			if !i.Mild {
				longest = max(longest, t.Recovery(i))
			}
		}
	}
	return longest
}
