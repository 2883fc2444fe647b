package checker

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker/internal/bounded"
	"ordeal/checker/internal/frontier"
	"ordeal/checker/internal/linear"
	"ordeal/checker/internal/register"
	"ordeal/world"
)

// This file chooses the algorithm for one key. With the engine Auto, it tries them from the
// cheapest to the most general:
//
//	1. Package linear, which needs unique values and no search.
//	2. Package frontier, on the steps that the tightener leaves.
//	3. Porcupine, only if Options.Repeats is set and the frontier search is too wide.
//
// An algorithm that cannot decide a key returns the reason instead of a verdict, so that the
// message can suggest a remedy.

// The number of steps passed to porcupine at once is bounded, since its memory use is quadratic:
// 10,000 steps with a concurrency of ten take 0.8 GB. The larger bound applies if porcupine was
// selected explicitly. A key that exceeds the bound is INCONCLUSIVE.
const (
	segmentStepsMax  = 20_000
	explicitStepsMax = 100_000
)

// firstTryTimeout is the timeout of porcupine's first attempt, before other engines are tried.
const firstTryTimeout = 2 * time.Second

// keyResult is an engine's result for one key. If the key is undecided, it is the reason.
type keyResult string

const (
	keyLinearizable    keyResult = "linearizable"
	keyNotLinearizable keyResult = "not linearizable"
	timedOut           keyResult = "linearizability search timed out"
	tooLarge           keyResult = "too many operations without a quiescent point; " +
		"-checker=porcupine handles the most, but needs gigabytes of memory"
	tooWide   keyResult = "too many ways to order overlapping operations; try -checker=porcupine -timeout=10m"
	undecided keyResult = "the fast checker cannot decide this key; use -checker=auto"
	// duplicateValue is returned only if a search that allows repeated values found no violation.
	duplicateValue keyResult = "the workload wrote a value twice, but values must be unique"
	// writersUnknown occurs only at weaker read levels.
	writersUnknown keyResult = "too many candidate writes match the reads, because values are repeated or deleted"
	// clientOverlap occurs only at read levels that depend on the order of a client's reads.
	clientOverlap keyResult = "a client's operations overlap, so its reads are not totally ordered; " +
		"use -consistency=stale, which does not require an order"
)

// resultOf returns the result of a key that was decided.
func resultOf(linearizable bool) keyResult {
	if linearizable {
		return keyLinearizable
	}
	return keyNotLinearizable
}

// keyChecker checks one key at a time. It reuses its scratch memory, so that allocations do not
// grow with the number of keys.
type keyChecker struct {
	engine Engine
	// timeout bounds each porcupine search.
	timeout time.Duration
	// repeats allows a value to be written more than once.
	repeats bool
	// useNarrowLimits limits searches to a fraction of a second, unless porcupine was selected
	// explicitly.
	useNarrowLimits bool

	// linear is kept between keys for its buffers.
	linear linear.Checker
	// sorted holds a copy of steps that were not sorted by call.
	sorted []step
	// searches counts the keys that required a search.
	searches int
	// internalErr is set if the linearization that an engine found fails verification.
	internalErr error
}

// fibonacciMultiplier is 2^64 divided by the golden ratio. Multiplying by it spreads consecutive
// numbers over all bits of a hash.
const fibonacciMultiplier = 0x9e3779b97f4a7c15

// registerModel returns porcupine's model of a register that holds initial. Its inputs are *step.
func registerModel(initial value) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initial },
		Step: func(state, input, _ any) (bool, any) {
			ok, next := input.(*step).Apply(state.(value))
			if next == state.(value) {
				return ok, state // avoids an allocation
			}
			return ok, next
		},
		Hash: func(state any) uint64 { return (uint64(state.(value)) + 1) * fibonacciMultiplier },
	}
}

// checkKey checks the steps of one key without modifying them. Every interned value in the steps
// must be less than values.
func (kc *keyChecker) checkKey(steps []step, values int) keyResult {
	if kc.engine == Porcupine || kc.engine == Frontier {
		return kc.searchReduced(steps, values)
	}
	if !register.Sorted(steps) {
		kc.sorted = append(kc.sorted[:0], steps...)
		steps = kc.sorted
		register.Sort(steps)
	}
	linearizable, err := kc.checkChains(steps, values)
	switch {
	case err == nil:
		return resultOf(linearizable)
	case !errors.Is(err, linear.ErrUndecided):
		kc.internalErr = err
	}
	if kc.engine == Fast {
		return undecided
	}
	return kc.searchReduced(steps, values)
}

// searchReduced removes redundant steps from a copy of steps and searches for a linearization. A
// search that timed out may keep reading that copy.
func (kc *keyChecker) searchReduced(steps []step, values int) keyResult {
	kc.searches++
	steps = slices.Clone(steps)
	register.Sort(steps)
	search := func(steps []step, unique bool) keyResult {
		switch {
		case kc.engine == Porcupine:
			return kc.checkSegments(steps, kc.timeout)
		case kc.useNarrowLimits:
			return searchFrontier(steps, unique, narrowLimits)
		}
		return searchFrontier(steps, unique, frontier.DefaultLimits)
	}

	// There is no tightener if a value is written twice.
	t := newTightener(steps, values)
	switch {
	case t == nil && kc.repeats && kc.engine == Auto:
		return kc.searchRepeats(steps)
	case t == nil:
		result := search(steps, false /* unique */)
		// A search within narrow limits reports tooWide, so that it is repeated with wider ones.
		retry := kc.useNarrowLimits && result == tooWide
		if result == keyNotLinearizable || kc.repeats || retry {
			return result
		}
		return duplicateValue
	case t.refutes():
		return keyNotLinearizable
	case anyBlindRefusal(steps):
		// No write can be dropped, because an unobserved one may be the reason for a refusal.
		return search(steps, false /* unique */)
	}
	return search(t.reduce(), true /* unique */)
}

// searchRepeats checks steps in which a value is written more than once. It is then impossible to
// infer whether a write of unknown outcome took effect, and such writes make the frontier search
// much wider. Porcupine's depth-first search is often fast if a linearization exists, so porcupine
// is tried as soon as a frontier search exceeds narrowLimits.
func (kc *keyChecker) searchRepeats(steps []step) keyResult {
	result := searchFrontier(steps, false /* unique */, narrowLimits)
	if result != tooWide || kc.useNarrowLimits {
		return result
	}
	result = kc.checkSegments(steps, min(kc.timeout, firstTryTimeout))
	if result == keyLinearizable || result == keyNotLinearizable {
		return result
	}
	result = searchFrontier(steps, false /* unique */, frontier.DefaultLimits)
	if result != tooWide {
		return result
	}
	return kc.checkSegments(steps, kc.timeout)
}

// searchFrontier checks steps with package frontier. unique reports that no value is written twice.
func searchFrontier(steps []step, unique bool, limits frontier.Limits) keyResult {
	spans := make([]frontier.Span, len(steps))
	for i := range steps {
		st := &steps[i]
		span := frontier.Span{Call: st.Call, Ret: st.Ret}
		switch {
		case st.Kind == register.Read:
			span.Mode = frontier.Reader
		case st.Certain: // the default mode
		case st.Kind == register.Write && st.Value == absent:
			span.Mode = frontier.Interchangeable // all unconditional deletes have the same effect
		case st.Kind == register.Swap && st.Value == absent && unique:
			span.Mode = frontier.Once // the expected value is never written again
		default:
			span.Mode = frontier.Optional
		}
		spans[i] = span
	}

	model := func(state uint64, op int32) (uint64, bool) {
		ok, next := steps[op].Apply(value(state))
		return uint64(next), ok
	}
	search := frontier.Search[uint64]{Spans: spans, Step: model, Start: uint64(absent)}
	result, _ := search.Run(limits)
	if result == frontier.TooWide {
		return tooWide
	}
	return resultOf(result == frontier.Linearizable)
}

// checkSegments checks steps, which are sorted by call, with porcupine. A step that overlaps no
// other step determines the state of the key at that time, so the history is split after it and
// each segment is checked separately. A segment of one step needs no search, so a key whose
// operations never overlap is checked in linear time.
func (kc *keyChecker) checkSegments(steps []step, timeout time.Duration) keyResult {
	state := absent
	from := 0
	busyUntil := world.Time(math.MinInt64)
	for i := range steps {
		st := &steps[i]
		isLast := i+1 == len(steps)
		overlaps := busyUntil >= st.Call || (!isLast && st.Ret >= steps[i+1].Call)
		// A blind refusal does not reveal the state, even if it overlaps nothing.
		fixesState := !overlaps && !st.ValueUnknown()
		busyUntil = max(busyUntil, st.Ret)
		if !fixesState && !isLast {
			continue
		}
		if result := kc.checkSegment(state, steps[from:i+1], timeout); result != keyLinearizable {
			return result
		}
		state = st.Value
		from = i + 1
	}
	return keyLinearizable
}

// checkSegment checks steps that start in a known state.
func (kc *keyChecker) checkSegment(state value, steps []step, timeout time.Duration) keyResult {
	if len(steps) == 1 {
		ok, _ := steps[0].Apply(state)
		return resultOf(ok)
	}
	if len(steps) > explicitStepsMax || (len(steps) > segmentStepsMax && kc.engine != Porcupine) {
		return tooLarge
	}
	result := bounded.Check(registerModel(state), porcupineOps(steps), timeout)
	if result == porcupine.Unknown {
		return timedOut
	}
	return resultOf(result == porcupine.Ok)
}

// porcupineOps returns steps as the operations of registerModel.
func porcupineOps(steps []step) []porcupine.Operation {
	ops := make([]porcupine.Operation, len(steps))
	for i := range steps {
		st := &steps[i]
		ops[i] = porcupine.Operation{Input: st, Call: int64(st.Call), Return: int64(st.Ret)}
	}
	return ops
}
