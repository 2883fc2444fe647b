package costs_test

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// A meter observes one aspect of a cluster.
type meter interface {
	// reset starts a new measurement.
	reset()
	// metrics returns the meter's metrics by name.
	metrics() map[string]metric
}

// A metric returns a value of the current state, or of the time since the measurement started.
type metric func() reading

// reading is the value of a metric.
type reading struct {
	// value is NaN or infinite if the metric is a ratio whose divisor is 0. Such a value violates
	// every bound.
	value float64
	// detail names the source of the value, such as the busiest link. It may be empty.
	detail string
}

// count returns the reading of a counter.
func count(n int) reading { return reading{value: float64(n)} }

// raise replaces the reading if value is higher, or is NaN.
func (r *reading) raise(value float64, format string, args ...any) {
	if value > r.value || math.IsNaN(value) {
		*r = reading{value: value, detail: fmt.Sprintf(format, args...)}
	}
}

// String returns the value and the detail.
func (r reading) String() string {
	if r.detail == "" {
		return fmt.Sprintf("%.4g", r.value)
	}
	return fmt.Sprintf("%.4g (%s)", r.value, r.detail)
}

// newMeters returns all meters for a cluster that has not started yet.
func newMeters(s *script) []meter {
	return []meter{
		newStorageMeter(s), newTrafficMeter(s), newPaceMeter(s), newPlacementMeter(s), newRequestMeter(s),
	}
}

// measure starts a new measurement.
func (s *script) measure() {
	s.served = clientWork{}
	for _, m := range s.meters {
		m.reset()
	}
}

// check prints each bound of the input that is violated, or "ok" if all hold.
func (s *script) check() {
	for _, line := range s.lines() {
		r, holds := s.evaluate(line)
		s.t.Logf("%s: %s: the value is %v", s.d.Pos, line, r)
		if !holds {
			s.printf("violated: %s: the value is %v", line, r)
		}
	}
	if s.out.Len() == 0 {
		s.printf("ok")
	}
}

// awaitBounds advances time until all bounds of the input hold.
func (s *script) awaitBounds() {
	lines := s.lines()
	s.await(1, func() string {
		for _, line := range lines {
			if r, holds := s.evaluate(line); !holds {
				return fmt.Sprintf("%s: the value is %v", line, r)
			}
		}
		return ""
	})
}

// evaluate reads the metric of a bound such as "leaks <= 0", and reports whether the bound holds.
func (s *script) evaluate(line string) (r reading, holds bool) {
	var name, relation string
	var bound float64
	if _, err := fmt.Sscanln(line, &name, &relation, &bound); err != nil {
		s.fatalf("invalid bound %q: %v", line, err)
	}
	metrics := map[string]metric{}
	for _, m := range s.meters {
		maps.Copy(metrics, m.metrics())
	}
	if metrics[name] == nil {
		s.fatalf("unknown metric %q (valid: %s)", name, strings.Join(slices.Sorted(maps.Keys(metrics)), ", "))
	}
	r = metrics[name]()
	switch relation {
	case "<=":
		holds = r.value <= bound
	case ">":
		holds = r.value > bound && !math.IsInf(r.value, 0)
	default:
		s.fatalf("unknown relation %q (valid: <=, >)", relation)
	}
	return r, holds
}
