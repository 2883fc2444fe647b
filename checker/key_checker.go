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
	// ambiguous means that a value was written twice, and that a search that does not assume unique
	// values found no violation.
	ambiguous
	// untraced means that, at a weaker read level, the writers of the observed values could not be
	// determined.
	untraced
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
	// brief limits searches to a fraction of a second, unless porcupine was selected explicitly.
	brief bool

	linear   linear.Checker
	refusals refusalPlacer
	t        tightener
	work     []step
	spans    []frontier.Span
	ops      []porcupine.Operation
	// searches counts the keys that required a search.
	searches int
	// bug is set if an engine contradicts its own certificate.
	bug error
}

// registerModel returns porcupine's model of a register that holds initial. Its inputs are *step.
func registerModel(initial value) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initial },
		Step: func(state, input, _ any) (bool, any) {
			ok, next := input.(*step).Act(state.(value))
			if next == state.(value) {
				return ok, state // avoids an allocation
			}
			return ok, next
		},
		Hash: func(state any) uint64 { return (uint64(state.(value)) + 1) * 0x9e3779b97f4a7c15 },
	}
}

// key checks the steps of one key without modifying them.
func (j *keyChecker) key(steps []step, values int) keyResult {
	if j.engine == Porcupine || j.engine == Frontier {
		return j.searchReduced(steps, values)
	}
	sorted := steps
	if !register.Sorted(steps) {
		j.work = append(j.work[:0], steps...)
		register.Sort(j.work)
		sorted = j.work
	}
	answer, err := j.chains(sorted, values)
	switch {
	case answer == linear.Linearizable:
		return keyLinearizable
	case answer == linear.NotLinearizable:
		return keyNotLinearizable
	case !errors.Is(err, linear.ErrDuplicateValue) && !errors.Is(err, linear.ErrIndeterminateDelete):
		j.bug = err
	}
	if j.engine == Fast {
		return undecided
	}
	return j.searchReduced(steps, values)
}

// searchReduced removes redundant steps from a copy of steps and searches for a linearization.
func (j *keyChecker) searchReduced(steps []step, values int) keyResult {
	j.searches++
	j.work = append(j.work[:0], steps...)
	register.Sort(j.work)
	search := j.frontier
	if j.engine == Porcupine {
		search = j.segments
	}
	if !j.t.index(j.work, values) {
		if j.repeats && j.engine == Auto {
			return j.searchRepeats()
		}
		if answer := search(j.work, false); answer == keyNotLinearizable || j.repeats || j.brief && answer == tooWide {
			return answer
		}
		return ambiguous
	}
	if j.t.refutes(j.work) {
		return keyNotLinearizable
	}
	if anyBlindRefusal(j.work) {
		return search(j.work, false) // an unobserved write may be the reason for a refusal
	}
	return search(j.t.reduce(j.work), true)
}

// searchRepeats checks steps with repeated values. Writes of unknown outcome cannot be resolved in that
// case, and they widen the frontier. Porcupine's depth-first search is often fast if a
// linearization exists, so it is tried as soon as a narrow frontier search fails.
func (j *keyChecker) searchRepeats() keyResult {
	answer := j.within(j.work, false, narrow)
	if answer != tooWide || j.brief {
		return answer
	}
	work := slices.Clone(j.work) // a search that timed out may still be reading the original
	all := j.timeout
	j.timeout = min(all, firstTryTimeout)
	answer = j.segments(j.work, false)
	j.timeout = all
	if answer == keyLinearizable || answer == keyNotLinearizable {
		return answer
	}
	if wide := j.within(work, false, frontier.DefaultLimits); wide != tooWide {
		return wide
	}
	return j.segments(work, false)
}

// frontier checks steps with package frontier. unique reports that no value is written twice.
func (j *keyChecker) frontier(steps []step, unique bool) keyResult {
	if j.brief {
		return j.within(steps, unique, narrow)
	}
	return j.within(steps, unique, frontier.DefaultLimits)
}

func (j *keyChecker) within(steps []step, unique bool, limits frontier.Limits) keyResult {
	j.spans = j.spans[:0]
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
		j.spans = append(j.spans, span)
	}
	model := func(state uint64, op int32) (uint64, bool) {
		ok, next := steps[op].Act(value(state))
		return uint64(next), ok
	}
	switch frontier.Check(j.spans, model, uint64(absent), limits) {
	case frontier.Linearizable:
		return keyLinearizable
	case frontier.NotLinearizable:
		return keyNotLinearizable
	default:
		return tooWide
	}
}

// segments checks steps, which are sorted by call, with porcupine. A step that overlaps no other
// step determines the state of the key at that time, so the history is split after it and each
// segment is checked separately. A segment of one step needs no search, so a key whose operations
// never overlap is checked in linear time.
func (j *keyChecker) segments(steps []step, _ bool) keyResult {
	state, from, busyUntil := absent, 0, world.Time(math.MinInt64)
	for i := range steps {
		st := &steps[i]
		alone := busyUntil < st.Call && (i+1 == len(steps) || st.Ret < steps[i+1].Call) && !st.ValueUnknown()
		busyUntil = max(busyUntil, st.Ret)
		if !alone && i+1 < len(steps) {
			continue
		}
		if answer := j.segment(state, steps[from:i+1]); answer != keyLinearizable {
			return answer
		}
		state, from = st.Value, i+1
	}
	return keyLinearizable
}

// segment checks steps that start in a known state.
func (j *keyChecker) segment(state value, steps []step) keyResult {
	if len(steps) == 1 {
		if ok, _ := steps[0].Act(state); ok {
			return keyLinearizable
		}
		return keyNotLinearizable
	}
	if len(steps) > explicitStepsMax || len(steps) > segmentStepsMax && j.engine != Porcupine {
		return tooLarge
	}
	j.ops = j.ops[:0]
	for i := range steps {
		j.ops = append(j.ops, porcupine.Operation{Input: &steps[i], Call: int64(steps[i].Call), Return: int64(steps[i].Ret)})
	}
	switch porcupine.CheckOperationsTimeout(registerModel(state), j.ops, j.timeout) {
	case porcupine.Ok:
		return keyLinearizable
	case porcupine.Illegal:
		return keyNotLinearizable
	default:
		j.work, j.ops = nil, nil // the search that timed out may still be reading them
		return timedOut
	}
}
