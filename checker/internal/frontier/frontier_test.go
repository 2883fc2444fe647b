package frontier_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/internal/frontier"
	"ordeal/checker/internal/register"
	"ordeal/checker/internal/register/registertest"
	"ordeal/world"
)

// spansOf returns the spans of the steps, without any reduction.
func spansOf(steps []register.KeyStep) []frontier.Span {
	spans := make([]frontier.Span, len(steps))
	for i := range steps {
		spans[i] = frontier.Span{Call: steps[i].Call, Ret: steps[i].Ret}
		switch {
		case steps[i].Kind == register.Read:
			spans[i].Mode = frontier.Reader
		case !steps[i].Certain:
			spans[i].Mode = frontier.Optional
		}
	}
	return spans
}

func modelOf(steps []register.KeyStep) frontier.Model[uint64] {
	return func(state uint64, op int32) (uint64, bool) {
		ok, next := steps[op].Apply(register.Value(state))
		return uint64(next), ok
	}
}

func check(steps []register.KeyStep, limits frontier.Limits) frontier.Result {
	return search(spansOf(steps), modelOf(steps), limits)
}

// search searches for a linearization that starts in state 0.
func search[S comparable](spans []frontier.Span, model frontier.Model[S], limits frontier.Limits) frontier.Result {
	result, _ := frontier.Search[S]{Spans: spans, Step: model}.Run(limits)
	return result
}

// randomSteps returns the n-th random history. Two out of three histories are mutated.
func randomSteps(r *rand.Rand, n, opsMax int) registertest.Steps {
	h := registertest.Random(r, registertest.Small(r, opsMax))
	for range n % 3 {
		h.Mutate(r)
	}
	return h
}

func expectedResult(legal bool) frontier.Result {
	if legal {
		return frontier.Linearizable
	}
	return frontier.NotLinearizable
}

// TestAgreesWithPorcupine compares the search with porcupine on unmodified histories.
func TestAgreesWithPorcupine(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(19, 2))
	for n := range 20_000 {
		h := randomSteps(r, n, 16)
		legal, _ := registertest.Porcupine(h.Steps, 0)
		require.Equal(t, expectedResult(legal), check(h.Steps, frontier.DefaultLimits), "%s", h)
	}
}

// TestFailsAtShortestPrefix checks that each pass fails at the first response that cannot be
// linearized. Operations that have not returned by then may or may not have taken effect.
func TestFailsAtShortestPrefix(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(19, 3))
	failed := 0
	for n := range 2000 {
		h := randomSteps(r, n, 14)
		var rets []int32
		for i := range h.Steps {
			if h.Steps[i].Certain {
				rets = append(rets, int32(i))
			}
		}
		slices.SortStableFunc(rets, func(a, b int32) int { return cmp.Compare(h.Steps[a].Ret, h.Steps[b].Ret) })
		search := frontier.Search[uint64]{Spans: spansOf(h.Steps), Step: modelOf(h.Steps)}
		want := frontier.Linearizable
		wantAt := int32(0)
		for k, ret := range rets {
			if legal, _ := registertest.Porcupine(historyAt(h.Steps, rets[:k+1], h.Steps[ret].Ret), 0); !legal {
				want = frontier.NotLinearizable
				wantAt = ret
				failed++
				break
			}
		}
		for _, depthFirst := range []bool{true, false} {
			got, at := search.Pass(depthFirst)
			require.Equal(t, []any{want, wantAt}, []any{got, at}, "%s", h)
		}
	}
	require.Greater(t, failed, 200)
}

// TestPassesAgree checks that, with classes of interchangeable operations, both passes return the
// same result as a search without classes.
func TestPassesAgree(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(19, 4))
	for range 5000 {
		// Each operation adds -1, 1 or 2 to a counter that stays between 0 and 3.
		var plain, classed []frontier.Span
		for range 2 + r.IntN(10) {
			call := world.Time(r.IntN(20))
			span := frontier.Span{Call: call, Ret: call + world.Time(r.IntN(8)), Mode: frontier.Mode(r.IntN(4) / 3 * 2)}
			plain, span.Class = append(plain, span), 1+r.Int32N(3)
			classed = append(classed, span)
		}
		step := func(n int, op int32) (int, bool) {
			n += []int{-1, 1, 2}[classed[op].Class-1]
			return n, 0 <= n && n <= 3
		}
		want, wantAt := frontier.Search[int]{Spans: plain, Step: step}.Run(frontier.DefaultLimits)
		for _, depthFirst := range []bool{true, false} {
			got, at := frontier.Search[int]{Spans: classed, Step: step}.Pass(depthFirst)
			require.Equal(t, []any{want, wantAt}, []any{got, at}, "%v", classed)
		}
	}
}

// historyAt returns the history as it is known at time now, when only the given steps have returned.
func historyAt(steps []register.KeyStep, returned []int32, now world.Time) []register.KeyStep {
	var cut []register.KeyStep
	for i := range steps {
		s := steps[i]
		if s.Certain && !slices.Contains(returned, int32(i)) {
			s.Certain = false
			s.Ret = register.Never
		}
		if s.Call <= now && (s.Certain || s.Kind != register.Read) {
			cut = append(cut, s)
		}
	}
	return cut
}

// overlappingWrites returns n overlapping writes, followed by reads of the first and of the last of them. Every
// order must be tried to show that the history is not linearizable.
func overlappingWrites(n int) []register.KeyStep {
	var steps []register.KeyStep
	for i := range n {
		steps = append(steps, register.KeyStep{
			Kind:    register.Write,
			Value:   register.Value(i + 1),
			Expect:  register.Anything,
			Certain: true,
			Ret:     10,
		})
	}
	for i := range n {
		at := world.Time(20 + i)
		steps = append(steps, register.KeyStep{
			Kind:    register.Read,
			Value:   register.Value(max(1, n*(i%2))),
			Expect:  register.Anything,
			Certain: true,
			Call:    at,
			Ret:     at,
		})
	}
	return steps
}

func TestLimits(t *testing.T) {
	t.Parallel()
	require.Equal(t, frontier.NotLinearizable, check(overlappingWrites(8), frontier.DefaultLimits))
	require.Equal(t, frontier.TooWide, check(overlappingWrites(8), frontier.Limits{Width: 100, Work: 1 << 40}),
		"width limit")
	require.Equal(t, frontier.TooWide, check(overlappingWrites(8), frontier.Limits{Width: 1 << 40, Work: 100}),
		"work limit")
	require.Equal(t, frontier.TooWide, check(overlappingWrites(129), frontier.DefaultLimits),
		"more open operations than slots")
	require.Equal(t, frontier.TooWide, check(overlappingWrites(30), frontier.DefaultLimits))
}

// TestReturnBeforeCall checks that an operation that returns before its call is not linearizable.
func TestReturnBeforeCall(t *testing.T) {
	t.Parallel()
	s := register.KeyStep{Kind: register.Read, Expect: register.Anything, Certain: true, Call: 5, Ret: 4}
	require.Equal(t, frontier.NotLinearizable, check([]register.KeyStep{s}, frontier.DefaultLimits))
}

// TestAnyModel checks a model other than a register: a counter whose increments return the new
// value.
func TestAnyModel(t *testing.T) {
	t.Parallel()
	spans := []frontier.Span{{Call: 0, Ret: 10}, {Call: 0, Ret: 10}, {Call: 20, Ret: 30}}
	counter := func(results ...uint64) frontier.Model[uint64] {
		return func(state uint64, op int32) (uint64, bool) { return state + 1, state+1 == results[op] }
	}
	require.Equal(t, frontier.Linearizable, search(spans, counter(2, 1, 3), frontier.DefaultLimits))
	require.Equal(t, frontier.NotLinearizable, search(spans, counter(1, 3, 2), frontier.DefaultLimits))
}
