package reads

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// oracle is a brute-force checker. It tries all orders of the steps other than weak reads and, for
// each order, all versions that the weak reads may have observed. It shares only the register
// specification with the search.
type oracle struct {
	steps []SessionStep
	level Level
	// used marks the steps that are part of the current order.
	used []bool
	// values holds the value of each version of the key.
	values []register.Value
	// since holds the start time of each version.
	since []world.Time
	// by holds the index of the step that wrote each version.
	by []int
}

// hasValidOrder reports whether the current order, which results in state at time now, can be
// extended to include all certain steps and satisfy the weak reads.
func (o *oracle) hasValidOrder(state register.Value, now world.Time) bool {
	complete := true
	for i := range o.steps {
		st := &o.steps[i]
		if st.WeakRead || o.used[i] {
			continue
		}
		complete = complete && !st.Certain
		at := max(now, st.Call)
		ok, next := st.Apply(state)
		if !ok || st.Certain && st.Ret < at {
			continue
		}
		o.used[i] = true
		changed := st.Kind == register.Write || st.Kind == register.Swap && st.Expect == state
		if changed {
			o.values = append(o.values, next)
			o.since = append(o.since, at)
			o.by = append(o.by, i)
		}
		if o.hasValidOrder(next, at) {
			return true
		}
		if changed {
			n := len(o.values) - 1
			o.values = o.values[:n]
			o.since = o.since[:n]
			o.by = o.by[:n]
		}
		o.used[i] = false
	}
	return complete && o.assignWeakReads(0, map[int]int{})
}

// assignWeakReads assigns a version to each weak read from index i on. floors holds the latest version that
// each client has observed.
func (o *oracle) assignWeakReads(i int, floors map[int]int) bool {
	if i == len(o.steps) {
		return true
	}
	st := &o.steps[i]
	floor := floors[st.Client]
	if !st.WeakRead {
		at := slices.Index(o.by, i)
		if o.level < OwnWrites || !st.Certain || at < 0 {
			return o.assignWeakReads(i+1, floors)
		}
		if at < floor {
			return false
		}
		floors[st.Client] = at
		defer func() { floors[st.Client] = floor }()
		return o.assignWeakReads(i+1, floors)
	}
	for v, value := range o.values {
		if ok, _ := st.Apply(value); !ok || o.since[v] > st.Ret || o.level >= Monotonic && v < floor {
			continue
		}
		floors[st.Client] = v
		if o.assignWeakReads(i+1, floors) {
			return true
		}
	}
	floors[st.Client] = floor
	return false
}

func bruteForce(steps []SessionStep, start register.Value, level Level) bool {
	f := &oracle{
		steps:  steps,
		level:  level,
		used:   make([]bool, len(steps)),
		values: []register.Value{start},
		since:  []world.Time{beginning},
		by:     []int{none},
	}
	return f.hasValidOrder(start, beginning)
}

// randomSteps returns a small random register history with weak reads, which may or may not be valid.
func randomSteps(r *rand.Rand) []SessionStep {
	clients := 1 + r.IntN(3)
	values := 1 + r.IntN(7)
	free := make([]world.Time, clients)
	span := 1 + r.IntN(12)
	var steps []SessionStep
	for i := range 2 + r.IntN(6) {
		c := r.IntN(clients)
		st := SessionStep{Client: c}
		st.Call = free[c] + world.Time(r.IntN(span))
		st.Ret = st.Call + world.Time(r.IntN(span))
		free[c] = st.Ret + world.Time(r.IntN(2))
		st.Certain = true
		st.Expect = register.Anything
		st.Kind = register.Write
		st.Op = int32(i)
		value := func() register.Value { return register.Value(r.IntN(values + 1)) }
		n := r.IntN(10)
		switch {
		case n < 5:
			st.WeakRead = true
			st.Kind = register.Read
			st.Value = value()
			if n == 0 { // it reports only that the key exists
				st.Value, st.Expect = register.Anything, register.Absent
			}
		case n < 8:
			st.Value = value()
		case n == 8:
			st.Kind = register.Swap
			st.Value = value()
			st.Expect = value()
		default:
			st.Kind = register.Read
			st.Value = value()
			st.Expect = value()
			if r.IntN(2) == 0 {
				st.Value = register.Anything
			}
		}
		if st.Kind != register.Read && r.IntN(5) == 0 {
			st.Certain = false
			st.Ret = register.Never
		}
		steps = append(steps, st)
	}
	slices.SortStableFunc(steps, func(a, b SessionStep) int {
		if a.Call != b.Call {
			return cmp.Compare(a.Call, b.Call)
		}
		return cmp.Compare(a.Ret, b.Ret)
	})
	return steps
}

// TestAgreesWithBruteForce checks that the search agrees with brute force at every level.
func TestAgreesWithBruteForce(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	var held, violated, firstViolated [OwnWrites + 1]int
	for n := range 60_000 {
		steps := randomSteps(r)
		start := register.Value(r.IntN(2))
		weakerHolds := true
		for level := Stale; level <= OwnWrites; level++ {
			want := bruteForce(steps, start, level)
			got, decided := Check(steps, start, level)
			require.True(t, decided)
			require.Equal(t, want, got, "history %d, level %d, start %d:\n%s", n, level, start, formatSteps(steps))
			require.True(t, weakerHolds || !want, "a level holds although a weaker level does not")
			if want {
				held[level]++
			} else {
				violated[level]++
				if weakerHolds {
					firstViolated[level]++
				}
			}
			weakerHolds = want
		}
	}
	t.Logf("held %v, violated %v, first violated at this level %v", held, violated, firstViolated)
	for level := Stale; level <= OwnWrites; level++ {
		require.Greater(t, held[level], 1000)
		require.Greater(t, firstViolated[level], 100, "too few histories distinguish this level from the previous one")
	}
}

func formatSteps(steps []SessionStep) string {
	s := ""
	for _, st := range steps {
		s += fmt.Sprintln(st)
	}
	return s
}

// String formats the step for test failures.
func (s SessionStep) String() string {
	return fmt.Sprintf("c%d kind %d value %d expect %d [%d, %d] certain %v weak %v", s.Client, s.Kind, s.Value,
		s.Expect, s.Call, s.Ret, s.Certain, s.WeakRead)
}
