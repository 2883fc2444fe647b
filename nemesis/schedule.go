package nemesis

import (
	"fmt"
	"strings"
	"time"
)

// entriesMax is the maximum number of entries in a plan. A generated schedule has at most half as
// many, so that it can be combined with others.
const (
	entriesMax   = 20_000
	generatedMax = entriesMax / 2
)

// Entry is a fault with its start time and duration.
type Entry struct {
	// At is the offset from the start of the chaos phase.
	At time.Duration
	// For is the fault's duration, or 0 for an instantaneous fault.
	For   time.Duration
	Fault Fault
}

// String returns the entry in schedule syntax.
func (e Entry) String() string {
	if e.For == 0 {
		return fmt.Sprintf("+%s %s", formatSeconds(e.At), Text(e.Fault))
	}
	return fmt.Sprintf("+%s for %s %s", formatSeconds(e.At), formatSeconds(e.For), Text(e.Fault))
}

// end returns the latest time at which the fault ends.
func (e Entry) end() time.Duration { return e.At + startDelayOf(e.Fault) + e.For }

// Schedule is the list of faults for one run. The order of entries matters only among those with
// the same start time. In its text, each line has a start time, a duration unless the fault is
// instantaneous, and the fault:
//
//	+1.250s for 0.800s partition isolate(leader(3))
//	+1.400s split region(3)
type Schedule []Entry

// String returns the schedule's text, with one entry per line. It is the inverse of
// [ParseSchedule].
func (s Schedule) String() string {
	var b strings.Builder
	for _, e := range s {
		fmt.Fprintln(&b, e)
	}
	return b.String()
}

// formatSeconds formats a duration in seconds, with at least millisecond precision and without
// rounding.
func formatSeconds(d time.Duration) string {
	text := fmt.Sprintf("%d.%09d", d/time.Second, d%time.Second)
	millis := len(text) - 6
	return text[:millis] + strings.TrimRight(text[millis:], "0") + "s"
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

// entry parses a line from its plus sign on.
func (s *scanner) entry() (e Entry, err error) {
	s.pos++
	if !s.time(&e.At, "") {
		return e, s.parseError()
	}
	s.skipSpace()
	forAt := s.pos
	if s.literal("for") {
		s.skipSpace()
		if !s.time(&e.For, "") {
			return e, s.parseError()
		}
		if e.For == 0 {
			return e, s.errorAt(forAt, "duration must be positive, such as for 0.800s")
		}
	}
	var ok bool
	e.Fault, ok = s.fault()
	switch {
	case !ok:
		return e, s.parseError()
	case !hasDuration(e.Fault) && e.For > 0:
		return e, s.errorAt(forAt, "%s is instantaneous and takes no duration", verbOf(e.Fault))
	case hasDuration(e.Fault) && e.For == 0:
		return e, s.errorAt(forAt, "%s needs a duration, such as for 0.800s", verbOf(e.Fault))
	}
	return e, nil
}

// latencyFault is a fault that can make messages between stores arrive late.
type latencyFault interface {
	// maxDelays returns how long the fault can stall a receiver, and how long it can keep a message
	// in the network.
	maxDelays() (stall, network time.Duration)
}

// MessageDelayMax returns the longest delay that the schedule's faults can add to a message between
// stores: the largest network delay plus the longest stall of the receiver.
func (s Schedule) MessageDelayMax() time.Duration {
	stall, network := time.Duration(0), time.Duration(0)
	for _, e := range s {
		if f, ok := unwrapWhen(e.Fault).(latencyFault); ok {
			ownStall, ownNetwork := f.maxDelays()
			stall, network = max(stall, ownStall), max(network, ownNetwork)
		}
	}
	return stall + network
}
