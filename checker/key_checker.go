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

// What porcupine is given at once is bounded, since its memory grows with the square of the steps: 10,000 that overlap
// ten at a time take 0.8 GB. Who asks for it by name may have more. A key that exceeds the bound is UNKNOWN.
const (
	segmentStepsMax = 20_000
	askedStepsMax   = 100_000
)

// glance is how long porcupine has for a first try, before others are asked.
const glance = 2 * time.Second

// judgement is the answer for one key.
type judgement uint8

const (
	explained judgement = iota + 1
	unexplained
	// gaveUp: the search ran out of time.
	gaveUp
	// tooLarge: a segment has more steps than porcupine is given at once.
	tooLarge
	// tooWide: the frontier exceeded its limits.
	tooWide
	// undecided: package linear could not say, and nothing else was to be asked.
	undecided
	// ambiguous: a value was written twice, and no violation was found without trusting that it names its writer.
	ambiguous
	// untraced: less was demanded of reads, and which of several writes they saw could not be found out.
	untraced
	// entangled: a client's reads have no order, since some overlap.
	entangled
)

// keyChecker decides for one key at a time. It keeps scratch memory, so that many keys cost no more allocations than one.
type keyChecker struct {
	engine Engine
	// timeout bounds each search of porcupine.
	timeout time.Duration
	// repeats says that a value written twice is no mistake.
	repeats bool
	// brief says to give up what takes more than a fraction of a second, but for who asks for porcupine by name.
	brief bool

	linear linear.Checker
	untold untoldPlaces
	t      tightener
	work   []step
	spans  []frontier.Span
	ops    []porcupine.Operation
	// searches counts the keys for which it took a search.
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

// key judges the steps of one key, which it leaves as they are.
func (j *keyChecker) key(steps []step, values int) judgement {
	if j.engine == Porcupine || j.engine == Frontier {
		return j.rewritten(steps, values)
	}
	sorted := steps
	if !register.Sorted(steps) {
		j.work = append(j.work[:0], steps...)
		register.Sort(j.work)
		sorted = j.work
	}
	answer, err := j.chains(sorted, values)
	switch {
	case answer == linear.Explained:
		return explained
	case answer == linear.Unexplained:
		return unexplained
	case !errors.Is(err, linear.ErrValueTwice) && !errors.Is(err, linear.ErrLooseDelete):
		j.bug = err
	}
	if j.engine == Fast {
		return undecided
	}
	return j.rewritten(steps, values)
}

// rewritten judges steps by a search, after it has left out of a copy what says nothing.
func (j *keyChecker) rewritten(steps []step, values int) judgement {
	j.searches++
	j.work = append(j.work[:0], steps...)
	register.Sort(j.work)
	search := j.frontier
	if j.engine == Porcupine {
		search = j.segments
	}
	if !j.t.index(j.work, values) {
		if j.repeats && j.engine == Auto {
			return j.either()
		}
		if answer := search(j.work, false); answer == unexplained || j.repeats || j.brief && answer == tooWide {
			return answer
		}
		return ambiguous
	}
	if j.t.refutes(j.work) {
		return unexplained
	}
	if anyUntold(j.work) {
		return search(j.work, false) // a write that nobody saw may be why somebody did not find what he expected
	}
	return search(j.t.reduce(j.work), true)
}

// either judges steps of which values repeat. Writes of unknown outcome can't be settled then, and fill the frontier.
// porcupine, which goes for one order only, is often quick where there is one, so it is asked as soon as the frontier
// is not narrow.
func (j *keyChecker) either() judgement {
	answer := j.within(j.work, false, narrow)
	if answer != tooWide || j.brief {
		return answer
	}
	work := slices.Clone(j.work) // a search that is given up may still look at them
	all := j.timeout
	j.timeout = min(all, glance)
	answer = j.segments(j.work, false)
	j.timeout = all
	if answer == explained || answer == unexplained {
		return answer
	}
	if wide := j.within(work, false, frontier.Usual); wide != tooWide {
		return wide
	}
	return j.segments(work, false)
}

// frontier judges steps of which each value is written once, if unique.
func (j *keyChecker) frontier(steps []step, unique bool) judgement {
	if j.brief {
		return j.within(steps, unique, narrow)
	}
	return j.within(steps, unique, frontier.Usual)
}

func (j *keyChecker) within(steps []step, unique bool, limits frontier.Limits) judgement {
	j.spans = j.spans[:0]
	for i := range steps {
		st := &steps[i]
		span := frontier.Span{Call: st.Call, Ret: st.Ret}
		switch {
		case st.Kind == register.Read:
			span.Mode = frontier.Reader
		case st.Sure:
		case st.Kind == register.Write && st.Value == absent:
			span.Mode = frontier.Alike
		case st.Kind == register.Swap && st.Value == absent && unique:
			span.Mode = frontier.Once // what it expects is not written again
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
	case frontier.Explained:
		return explained
	case frontier.Unexplained:
		return unexplained
	default:
		return tooWide
	}
}

// segments judges steps sorted by call. A step that ran alone, in that every other step had returned before it was
// invoked or was invoked after it returned, fixes the state of the key at that time, whatever happened before. So what
// follows is judged by itself, from that state on; and a step that follows such a step and runs alone is judged by one
// look, which is all there is to a key whose operations never overlap.
func (j *keyChecker) segments(steps []step, _ bool) judgement {
	state, from, busyUntil := absent, 0, world.Time(math.MinInt64)
	for i := range steps {
		st := &steps[i]
		alone := busyUntil < st.Call && (i+1 == len(steps) || st.Ret < steps[i+1].Call) && !st.Untold()
		busyUntil = max(busyUntil, st.Ret)
		if !alone && i+1 < len(steps) {
			continue
		}
		if answer := j.segment(state, steps[from:i+1]); answer != explained {
			return answer
		}
		state, from = st.Value, i+1
	}
	return explained
}

// segment judges steps that begin with the key in a known state.
func (j *keyChecker) segment(state value, steps []step) judgement {
	if len(steps) == 1 {
		if ok, _ := steps[0].Act(state); ok {
			return explained
		}
		return unexplained
	}
	if len(steps) > askedStepsMax || len(steps) > segmentStepsMax && j.engine != Porcupine {
		return tooLarge
	}
	j.ops = j.ops[:0]
	for i := range steps {
		j.ops = append(j.ops, porcupine.Operation{Input: &steps[i], Call: int64(steps[i].Call), Return: int64(steps[i].Ret)})
	}
	switch porcupine.CheckOperationsTimeout(registerModel(state), j.ops, j.timeout) {
	case porcupine.Ok:
		return explained
	case porcupine.Illegal:
		return unexplained
	default:
		j.work, j.ops = nil, nil // the search given up may still look at them
		return gaveUp
	}
}
