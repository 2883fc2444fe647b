package reads

import (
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
	steps []Step
	level Level
	used  []bool
	// values, since and by hold each version of the key, its start time and the step that wrote it.
	values []register.Value
	since  []world.Time
	by     []int
}

func (f *oracle) explains(state register.Value, now world.Time) bool {
	complete := true
	for i := range f.steps {
		st := &f.steps[i]
		if st.WeakRead || f.used[i] {
			continue
		}
		complete = complete && !st.Certain
		at := max(now, st.Call)
		ok, next := st.Act(state)
		if !ok || st.Certain && st.Ret < at {
			continue
		}
		f.used[i] = true
		changed := st.Kind == register.Write || st.Kind == register.Swap && st.Expect == state
		if changed {
			f.values, f.since, f.by = append(f.values, next), append(f.since, at), append(f.by, i)
		}
		if f.explains(next, at) {
			return true
		}
		if changed {
			n := len(f.values) - 1
			f.values, f.since, f.by = f.values[:n], f.since[:n], f.by[:n]
		}
		f.used[i] = false
	}
	return complete && f.reads(0, map[int]int{})
}

// reads assigns a version to each weak read from index i on. floors holds the latest version that
// each client has observed.
func (f *oracle) reads(i int, floors map[int]int) bool {
	if i == len(f.steps) {
		return true
	}
	st := &f.steps[i]
	floor := floors[st.Client]
	if !st.WeakRead {
		at := slices.Index(f.by, i)
		if f.level < OwnWrites || !st.Certain || at < 0 {
			return f.reads(i+1, floors)
		}
		if at < floor {
			return false
		}
		floors[st.Client] = at
		defer func() { floors[st.Client] = floor }()
		return f.reads(i+1, floors)
	}
	for v, value := range f.values {
		if value != st.Value || f.since[v] > st.Ret || f.level >= Monotonic && v < floor {
			continue
		}
		floors[st.Client] = v
		if f.reads(i+1, floors) {
			return true
		}
	}
	floors[st.Client] = floor
	return false
}

func bruteForce(steps []Step, start register.Value, level Level) bool {
	f := &oracle{steps: steps, level: level, used: make([]bool, len(steps)), values: []register.Value{start}, since: []world.Time{beginning}, by: []int{none}}
	return f.explains(start, beginning)
}

// random returns a small random register history with weak reads, which may or may not be valid.
func random(r *rand.Rand) []Step {
	clients, values := 1+r.IntN(3), 1+r.IntN(7)
	free := make([]world.Time, clients)
	span := 1 + r.IntN(12)
	var steps []Step
	for i := range 2 + r.IntN(6) {
		c := r.IntN(clients)
		st := Step{Client: c}
		st.Call = free[c] + world.Time(r.IntN(span))
		st.Ret = st.Call + world.Time(r.IntN(span))
		free[c] = st.Ret + world.Time(r.IntN(2))
		st.Certain, st.Expect, st.Kind, st.Op = true, register.Anything, register.Write, int32(i)
		value := func() register.Value { return register.Value(r.IntN(values + 1)) }
		switch n := r.IntN(10); {
		case n < 5:
			st.WeakRead, st.Kind, st.Value = true, register.Read, value()
		case n < 8:
			st.Value = value()
		case n == 8:
			st.Kind, st.Value, st.Expect = register.Swap, value(), value()
		default:
			st.Kind, st.Value, st.Expect = register.Read, value(), value()
			if r.IntN(2) == 0 {
				st.Value = register.Anything
			}
		}
		if st.Kind != register.Read && r.IntN(5) == 0 {
			st.Certain, st.Ret = false, register.Never
		}
		steps = append(steps, st)
	}
	slices.SortStableFunc(steps, func(a, b Step) int {
		if a.Call != b.Call {
			return compare(a.Call, b.Call)
		}
		return compare(a.Ret, b.Ret)
	})
	return steps
}

// TestAgreesWithBruteForce checks that the search agrees with brute force at every level.
func TestAgreesWithBruteForce(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	var held, fell, between [OwnWrites + 1]int
	for n := range 60_000 {
		steps := random(r)
		start := register.Value(r.IntN(2))
		before := true
		for level := Stale; level <= OwnWrites; level++ {
			want := bruteForce(steps, start, level)
			got := Check(steps, start, level)
			require.Equal(t, map[bool]Result{true: Consistent, false: Inconsistent}[want], got, "history %d, level %d, start %d:\n%s", n, level, start, formatSteps(steps))
			require.True(t, before || !want, "a level holds although a weaker level does not")
			if want {
				held[level]++
			} else {
				fell[level]++
				if before {
					between[level]++
				}
			}
			before = want
		}
	}
	t.Logf("held %v, violated %v, first violated at this level %v", held, fell, between)
	for level := Stale; level <= OwnWrites; level++ {
		require.Greater(t, held[level], 1000)
		require.Greater(t, between[level], 100, "too few histories distinguish this level from the previous one")
	}
}

func formatSteps(steps []Step) string {
	s := ""
	for _, st := range steps {
		s += fmt.Sprintln(st)
	}
	return s
}
