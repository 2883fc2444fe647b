package report

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

const (
	// contextWindow is how long before a violation an event still counts as context.
	contextWindow = 500 * time.Millisecond
	// contextEventsMax is the maximum number of context events of each kind.
	contextEventsMax = 4
)

// Span returns the time range of a violation, including 500 ms of preceding context. to is 0 if the
// time is unknown.
func Span(v *checker.Violation) (from, to world.Time) {
	s := span(v)
	return max(0, s.from.Add(-contextWindow)), s.to
}

// timeRange is a closed interval of time.
type timeRange struct {
	from world.Time
	to   world.Time
}

// distance returns the distance of t from the range, or 0 if t is inside it.
func (s timeRange) distance(t world.Time) time.Duration { return max(s.from.Sub(t), t.Sub(s.to), 0) }

// span returns the time range of a violation. The result is meaningful only if isTimed is true.
func span(v *checker.Violation) timeRange {
	if len(v.Ops) == 0 {
		return timeRange{from: v.At, to: v.At}
	}
	return spanOfOps(v.Ops)
}

// isTimed reports whether the time of a violation is known.
func isTimed(v *checker.Violation) bool { return len(v.Ops) > 0 || v.At > 0 }

// spanOfOps returns the time range of operations, or the zero range if there are none. An open
// operation contributes only its invocation.
func spanOfOps(ops []checker.Op) (s timeRange) {
	for i := range ops {
		o := &ops[i]
		if i == 0 {
			s = timeRange{from: o.Invoke, to: o.Invoke}
		}
		s.from = min(s.from, o.Invoke)
		s.to = max(s.to, o.Invoke)
		if o.Return != checker.Never {
			s.to = max(s.to, o.Return)
		}
	}
	return s
}

// violationContext describes the context of a violation: faults, and the leader and range changes
// of the regions that served its operations.
func violationContext(d *Data, v *checker.Violation) []string {
	from, to := Span(v)
	if to == 0 {
		return nil
	}
	var all []string
	add := func(events []string, more string) {
		all = append(all, head(events, contextEventsMax)...)
		if n := len(events) - contextEventsMax; n > 0 {
			all = append(all, fmt.Sprintf(more, n))
		}
	}
	regions := v.Objects().Regions
	// The steps already list the faults and the leaders of the first violation.
	if len(d.Violations) == 0 || v != &d.Violations[0] {
		add(faultsAround(d, from, to), "and %d more faults")
		add(leadersAround(d, regions, from, to), "and %d more leader changes")
	}
	add(rangesAround(d, regions, from, to), "and %d more range changes")
	return all
}

// faultsAround describes the faults that were in force at any time in [from, to].
func faultsAround(d *Data, from, to world.Time) []string {
	during := func(f world.FaultRecord) bool { return f.During(from, to) }
	return xslices.Select(d.Faults, during, func(f world.FaultRecord) string {
		s := fmt.Sprintf("Fault %s, %s to %s", f.Fault, checker.Clock(f.From()), checker.Clock(f.To()))
		if f.Evidence != "" {
			s += ": " + f.Evidence
		}
		return clip(s + ".")
	})
}

// leadersAround describes the leaders that the regions elected in [from, to].
func leadersAround(d *Data, regions []uint64, from, to world.Time) []string {
	var all []string
	for i, l := range d.Leaders {
		if l.From < from || l.From > to || !slices.Contains(regions, l.Region) {
			continue
		}
		s := fmt.Sprintf("Region %d: %s became leader at %s in term %d",
			l.Region, storeName(l.Store), checker.Clock(l.From), l.Term)
		if i > 0 && d.Leaders[i-1].Region == l.Region {
			s += fmt.Sprintf(", after %s in term %d", storeName(d.Leaders[i-1].Store), d.Leaders[i-1].Term)
		}
		all = append(all, s+".")
	}
	return all
}

// rangesAround describes the key ranges that the regions took on in [from, to].
func rangesAround(d *Data, regions []uint64, from, to world.Time) []string {
	changes := xslices.Filter(d.Ranges, func(r Range) bool {
		return r.From >= from && r.From <= to && slices.Contains(regions, r.Region)
	})
	return xslices.Map(changes, func(r Range) string {
		return clip(fmt.Sprintf("Region %d covers %s as of %s.",
			r.Region, keyRange(r.Start, r.End), checker.Clock(r.From)))
	})
}
