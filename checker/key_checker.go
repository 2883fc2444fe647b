package checker

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker/internal/frontier"
	"ordeal/checker/internal/linear"
	"ordeal/checker/internal/register"
	"ordeal/world"
)

// The number of steps passed to porcupine at once is bounded, since its memory use is quadratic:
// 10,000 steps with a concurrency of ten take 0.8 GB. The larger bound applies if porcupine was
// selected explicitly. A key that exceeds the bound is UNKNOWN.
const (
	segmentStepsMax  = 20_000
	explicitStepsMax = 100_000
)

// firstTryTimeout is the timeout of porcupine's first attempt, before other engines are tried.
const firstTryTimeout = 2 * time.Second

// keyResult is the result for one key.
type keyResult uint8

const (
	keyLinearizable keyResult = iota + 1
	keyNotLinearizable
	// timedOut means that the search timed out.
	timedOut
	// tooLarge means that a segment has too many steps for porcupine.
	tooLarge
	// tooWide means that the frontier search exceeded its limits.
	tooWide
	// undecided means that package linear could not decide, and no fallback was allowed.
	undecided
	// duplicateValue means that a value was written twice, and that a search that does not assume unique
	// values found no violation.
	duplicateValue
	// writersUnknown means that, at a weaker read level, the writers of the observed values could not be
	// determined.
	writersUnknown
	// clientOverlap means that a client has no program order, because its operations overlap.
	clientOverlap
)

// keyChecker checks one key at a time. It reuses its scratch memory, so that allocations do not
// grow with the number of keys.
type keyChecker struct {
	engine Engine
	// timeout bounds each porcupine search.
	timeout time.Duration
	// repeats allows a value to be written more than once.
	repeats bool
	// useNarrowLimits limits searches to a fraction of a second, unless porcupine was selected explicitly.
	useNarrowLimits bool

	linear       linear.Checker
	refusals     refusalPlacer
	tightener    tightener
	scratchSteps []step
	spans        []frontier.Span
	ops          []porcupine.Operation
	// searches counts the keys that required a search.
	searches int
	// internalErr is set if the linearization that an engine found fails verification.
	internalErr error
}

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
		Hash: func(state any) uint64 { return (uint64(state.(value)) + 1) * 0x9e3779b97f4a7c15 },
	}
}

// checkKey checks the steps of one key without modifying them.
func (kc *keyChecker) checkKey(steps []step, values int) keyResult {
	if kc.engine == Porcupine || kc.engine == Frontier {
		return kc.searchReduced(steps, values)
	}
	sorted := steps
	if !register.Sorted(steps) {
		kc.scratchSteps = append(kc.scratchSteps[:0], steps...)
		register.Sort(kc.scratchSteps)
		sorted = kc.scratchSteps
	}
	result, err := kc.checkChains(sorted, values)
	switch {
	case result == linear.Linearizable:
		return keyLinearizable
	case result == linear.NotLinearizable:
		return keyNotLinearizable
	case !errors.Is(err, linear.ErrDuplicateValue) && !errors.Is(err, linear.ErrIndeterminateDelete):
		kc.internalErr = err
	}
	if kc.engine == Fast {
		return undecided
	}
	return kc.searchReduced(steps, values)
}

// searchReduced removes redundant steps from a copy of steps and searches for a linearization.
func (kc *keyChecker) searchReduced(steps []step, values int) keyResult {
	kc.searches++
	kc.scratchSteps = append(kc.scratchSteps[:0], steps...)
	register.Sort(kc.scratchSteps)
	search := kc.searchFrontier
	if kc.engine == Porcupine {
		search = kc.checkSegments
	}
	if !kc.tightener.indexWriters(kc.scratchSteps, values) {
		if kc.repeats && kc.engine == Auto {
			return kc.searchRepeats()
		}
		if result := search(kc.scratchSteps, false); result == keyNotLinearizable || kc.repeats || kc.useNarrowLimits && result == tooWide {
			return result
		}
		return duplicateValue
	}
	if kc.tightener.refutes(kc.scratchSteps) {
		return keyNotLinearizable
	}
	if anyBlindRefusal(kc.scratchSteps) {
		return search(kc.scratchSteps, false) // an unobserved write may be the reason for a refusal
	}
	return search(kc.tightener.reduce(kc.scratchSteps), true)
}

// searchRepeats checks steps in which a value is written more than once. It is then impossible to
// infer whether a write of unknown outcome took effect, and such writes make the frontier search
// much wider. Porcupine's depth-first search is often fast if a linearization exists, so porcupine
// is tried as soon as a frontier search exceeds narrowLimits.
func (kc *keyChecker) searchRepeats() keyResult {
	result := kc.searchWithLimits(kc.scratchSteps, false, narrowLimits)
	if result != tooWide || kc.useNarrowLimits {
		return result
	}
	work := slices.Clone(kc.scratchSteps) // a search that timed out may still be reading the original
	all := kc.timeout
	kc.timeout = min(all, firstTryTimeout)
	result = kc.checkSegments(kc.scratchSteps, false)
	kc.timeout = all
	if result == keyLinearizable || result == keyNotLinearizable {
		return result
	}
	if wide := kc.searchWithLimits(work, false, frontier.DefaultLimits); wide != tooWide {
		return wide
	}
	return kc.checkSegments(work, false)
}

// searchFrontier checks steps with package frontier. unique reports that no value is written twice.
func (kc *keyChecker) searchFrontier(steps []step, unique bool) keyResult {
	if kc.useNarrowLimits {
		return kc.searchWithLimits(steps, unique, narrowLimits)
	}
	return kc.searchWithLimits(steps, unique, frontier.DefaultLimits)
}

func (kc *keyChecker) searchWithLimits(steps []step, unique bool, limits frontier.Limits) keyResult {
	kc.spans = kc.spans[:0]
	for i := range steps {
		st := &steps[i]
		span := frontier.Span{Call: st.Call, Ret: st.Ret}
		switch {
		case st.Kind == register.Read:
			span.Mode = frontier.Reader
		case st.Certain:
		case st.Kind == register.Write && st.Value == absent:
			span.Mode = frontier.Interchangeable
		case st.Kind == register.Swap && st.Value == absent && unique:
			span.Mode = frontier.Once // the expected value is never written again
		default:
			span.Mode = frontier.Optional
		}
		kc.spans = append(kc.spans, span)
	}
	model := func(state uint64, op int32) (uint64, bool) {
		ok, next := steps[op].Apply(value(state))
		return uint64(next), ok
	}
	switch frontier.Check(kc.spans, model, uint64(absent), limits) {
	case frontier.Linearizable:
		return keyLinearizable
	case frontier.NotLinearizable:
		return keyNotLinearizable
	default:
		return tooWide
	}
}

// checkSegments checks steps, which are sorted by call, with porcupine. A step that overlaps no other
// step determines the state of the key at that time, so the history is split after it and each
// segment is checked separately. A segment of one step needs no search, so a key whose operations
// never overlap is checked in linear time.
func (kc *keyChecker) checkSegments(steps []step, _ bool) keyResult {
	state, from, busyUntil := absent, 0, world.Time(math.MinInt64)
	for i := range steps {
		st := &steps[i]
		alone := busyUntil < st.Call && (i+1 == len(steps) || st.Ret < steps[i+1].Call) && !st.ValueUnknown()
		busyUntil = max(busyUntil, st.Ret)
		if !alone && i+1 < len(steps) {
			continue
		}
		if result := kc.checkSegment(state, steps[from:i+1]); result != keyLinearizable {
			return result
		}
		state, from = st.Value, i+1
	}
	return keyLinearizable
}

// checkSegment checks steps that start in a known state.
func (kc *keyChecker) checkSegment(state value, steps []step) keyResult {
	if len(steps) == 1 {
		if ok, _ := steps[0].Apply(state); ok {
			return keyLinearizable
		}
		return keyNotLinearizable
	}
	if len(steps) > explicitStepsMax || len(steps) > segmentStepsMax && kc.engine != Porcupine {
		return tooLarge
	}
	kc.ops = kc.ops[:0]
	for i := range steps {
		kc.ops = append(kc.ops, porcupine.Operation{Input: &steps[i], Call: int64(steps[i].Call), Return: int64(steps[i].Ret)})
	}
	switch porcupine.CheckOperationsTimeout(registerModel(state), kc.ops, kc.timeout) {
	case porcupine.Ok:
		return keyLinearizable
	case porcupine.Illegal:
		return keyNotLinearizable
	default:
		kc.scratchSteps, kc.ops = nil, nil // the search that timed out may still be reading them
		return timedOut
	}
}
