package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// entriesMax is the maximum number of entries in a plan. A generated schedule has at most half as
// many, so that it can be combined with others.
const (
	entriesMax   = 20_000
	GeneratedMax = entriesMax / 2
)

// Schedule is the list of faults for one run. The order of entries matters only among those with
// the same start time. In its text, each line has a start time, a duration unless the fault is
// instantaneous, and the fault:
//
//	+1.250s for 0.800s partition isolate(leader(3))
//	+1.400s split region(3)
type Schedule []fault.Entry

// String returns the schedule's text, with one entry per line. It is the inverse of
// [ParseSchedule].
func (s Schedule) String() string {
	var b strings.Builder
	for _, e := range s {
		fmt.Fprintln(&b, e)
	}
	return b.String()
}

// ParseSchedule parses the output of [Schedule.String]. It is [ParsePlan] for a text without steps.
func ParseSchedule(text string) (Schedule, error) {
	plan, err := ParsePlan(text)
	if len(plan.Steps) > 0 {
		return nil, fmt.Errorf("schedule: unexpected step %q", plan.Steps[0])
	}
	if len(plan.Start) > 0 {
		return nil, fmt.Errorf("schedule: unexpected fault of the start %q", plan.Start[0])
	}
	return plan.Schedule, err
}

// EntryOf returns the entry that repeats a recorded fault, in a schedule that begins at start. It
// returns an error unless the record has the source text of a fault.
func EntryOf(r world.FaultRecord, start world.Time) (fault.Entry, error) {
	s := &fault.Scanner{Text: r.Fault}
	f, ok := s.Fault()
	if !ok {
		return fault.Entry{}, s.ParseError()
	}
	e := fault.Entry{At: max(0, r.Armed().Sub(start)).Truncate(time.Millisecond), Fault: f}
	if fault.HasDuration(f) {
		e.For = max(time.Millisecond, r.To().Sub(r.From()).Truncate(time.Millisecond))
	}
	return e, nil
}

// entry parses a line from its plus sign on.
func entry(s *fault.Scanner) (e fault.Entry, err error) {
	s.Pos++
	if !s.Time(&e.At, "") {
		return e, s.ParseError()
	}
	s.SkipSpace()
	forAt := s.Pos
	if s.Literal("for") {
		s.SkipSpace()
		if !s.Time(&e.For, "") {
			return e, s.ParseError()
		}
		if e.For == 0 {
			return e, s.ErrorAt(forAt, "duration must be positive, such as for 0.800s")
		}
	}
	var ok bool
	e.Fault, ok = s.Fault()
	switch {
	case !ok:
		return e, s.ParseError()
	case !fault.HasDuration(e.Fault) && e.For > 0:
		return e, s.ErrorAt(forAt, "%s is instantaneous and takes no duration", fault.VerbOf(e.Fault))
	case fault.HasDuration(e.Fault) && e.For == 0:
		return e, s.ErrorAt(forAt, "%s needs a duration, such as for 0.800s", fault.VerbOf(e.Fault))
	}
	return e, nil
}

// misplaced returns the reason why an entry cannot be part of a stage of a plan, or "". step is the
// entry's world.FaultRecord.Step.
func misplaced(e fault.Entry, step int) string {
	isMessageFault := catalog.IsMessageFault(e.Fault)
	lossMax := catalog.MildLossMax
	if step == StartStep && e.At+e.For <= catalog.StartLossTime {
		lossMax = catalog.StartLossMax
	}
	switch unreliable, _ := e.Fault.(catalog.UnreliableNet); {
	case step == StartStep && !isMessageFault:
		return "only net unreliable, lose, duplicate, reorder and delay can disturb the start"
	case step > 0 && isMessageFault:
		return "a step cannot have this fault: use net NODES loss(...), or move it above the first step"
	case unreliable.Loss > lossMax:
		return fmt.Sprintf("an unreliable network loses at most %v%% here: use net NODES loss(...) for more", lossMax)
	}
	return ""
}

// WithoutMessageFaults returns the entries that [Run] performs.
func (s Schedule) WithoutMessageFaults() Schedule {
	return xslices.Filter(s, func(e fault.Entry) bool { return !catalog.IsMessageFault(e.Fault) })
}

// HasUpgrade reports whether the schedule upgrades a node.
func (s Schedule) HasUpgrade() bool {
	return slices.ContainsFunc(s, func(e fault.Entry) bool {
		u, ok := fault.UnwrapWhen(e.Fault).(catalog.Upgrade)
		return ok && !u.Rollback
	})
}

// FollowsLeaders reports whether some faults of the schedule wait for a leader.
func (s Schedule) FollowsLeaders() bool {
	return slices.ContainsFunc(s, func(e fault.Entry) bool {
		w, waits := e.Fault.(fault.When)
		return waits && w.Cond.State == target.Leading
	})
}

// FavorsStraggler reports whether the schedule keeps the log from a follower that should then be elected.
// Any write meanwhile would make that follower ineligible.
func (s Schedule) FavorsStraggler() bool {
	return slices.ContainsFunc(s, func(e fault.Entry) bool {
		switch f := e.Fault.(type) {
		case catalog.SlowLinks:
			return f.From != fault.EveryStore
		case catalog.DeposedLeader:
			return f.After > 0 && !f.Merge
		}
		return false
	})
}
