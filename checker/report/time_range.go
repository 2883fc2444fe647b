package report

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// timeRange is a closed interval of time.
type timeRange struct {
	from world.Time
	to   world.Time
}

// instant returns the interval that has only the time t.
func instant(t world.Time) timeRange { return timeRange{from: t, to: t} }

// distance returns the time between two intervals, or 0 if they overlap.
func (s timeRange) distance(other timeRange) time.Duration {
	return max(s.from.Sub(other.to), other.from.Sub(s.to), 0)
}

// nearest returns the limit items whose intervals are nearest to target, the nearest first. Of
// equally near items, it prefers the later ones. It does not modify items.
func nearest[T any](items []T, limit int, target timeRange, interval func(T) timeRange) []T {
	items = slices.Clone(items)
	slices.Reverse(items)
	slices.SortStableFunc(items, func(a, b T) int {
		return cmp.Compare(target.distance(interval(a)), target.distance(interval(b)))
	})
	return head(items, limit)
}

// span returns the time range of a violation. The result is meaningful only if isTimed is true.
func span(v *checker.Violation) timeRange {
	if len(v.Ops) == 0 {
		return instant(v.At)
	}
	return spanOfOps(v.Ops)
}

// endOf returns the time at which a violation became observable, or Open if that is unknown.
func endOf(v *checker.Violation) world.Time { return cmp.Or(span(v).to, Open) }

// onset returns the time near which the cause of a violation is likeliest. For a lasting condition,
// that is its beginning rather than its detection. If the time is unknown, it is the end of time.
func onset(v *checker.Violation) timeRange {
	switch {
	case v.Since != 0:
		return instant(v.Since)
	case !isTimed(v):
		return instant(Open)
	}
	return span(v)
}

// isTimed reports whether the time of a violation is known.
func isTimed(v *checker.Violation) bool { return len(v.Ops) > 0 || v.At > 0 }

// spanOfOps returns the time range of operations, or the zero range if there are none. An open
// operation contributes only its invocation.
func spanOfOps(ops []checker.Op) (s timeRange) {
	for i := range ops {
		o := &ops[i]
		if i == 0 {
			s = instant(o.Invoke)
		}
		s.from = min(s.from, o.Invoke)
		s.to = max(s.to, o.Invoke)
		if o.Return != checker.Never {
			s.to = max(s.to, o.Return)
		}
	}
	return s
}

// nearestToFailure returns the limit items that are nearest to the first violation, or else the
// last ones. The items are sorted by time, and so is the result.
func nearestToFailure[T any](d *Data, items []T, limit int, interval func(T) timeRange) []T {
	if len(items) <= limit {
		return items
	}
	target := instant(Open)
	if len(d.Violations) > 0 {
		target = onset(&d.Violations[0])
	}
	items = nearest(items, limit, target, interval)
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(interval(a).from, interval(b).from) })
	return items
}

// intervalOf returns the time from the start of a record to its end.
func intervalOf(f world.FaultRecord) timeRange { return timeRange{from: f.From(), to: f.To()} }
