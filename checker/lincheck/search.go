package lincheck

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync/atomic" //tidy:sync porcupine calls the model from its own goroutine
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/internal/ddmin"
)

// Porcupine reports only whether a history is linearizable. This file derives a counterexample by
// running it repeatedly: first on prefixes of the history, to find the first wrong response, and
// then on subsets of the earlier operations. The model is opaque, so nothing shows which operations
// depend on each other. The search instead observes the states in which the model rejects the wrong
// operation, and accepts a subset only if it reaches the same states.

const (
	// shrinkBudget limits the total number of operations in the candidates for a counterexample.
	shrinkBudget = 2_000_000
	// statesMax is the maximum number of rejecting states that a counterexample must preserve.
	statesMax = 100
	// stepCost is the work of one step of a model, in units of frontier.Limits.Work.
	stepCost = 25
)

// search checks one partition.
type search struct {
	model porcupine.Model
	// ops holds the operations of all partitions, indexed by ID minus 1.
	ops []porcupine.Operation
	// timeout bounds each search, in wall-clock time.
	timeout time.Duration
	// stepsMax, unless it is 0, limits the steps of the model in each search.
	stepsMax int
}

// run checks ops. If they are not linearizable, it returns the first operation whose response made
// them so, and a counterexample.
func (s *search) run(ops []*checker.Op) (core []*checker.Op, wrong *checker.Op, result porcupine.CheckResult) {
	if s.model.StepContext == nil {
		step := s.model.Step
		s.model.StepContext = func(_ context.Context, state, input, output any) (bool, any) {
			return step(state, input, output)
		}
	}
	if s.model.Equal == nil {
		s.model.Equal = func(a, b any) bool { return a == b }
	}
	returns := slices.SortedFunc(slices.Values(ops), byReturn)
	last := len(returns) - 1
	result = s.check(ops, returns[last], nil)
	if result != porcupine.Illegal {
		return nil, nil, result
	}
	// Once a prefix of the responses has no linearization, no longer prefix has one, so a binary
	// search finds the first wrong response.
	first := sort.Search(last, func(i int) bool { return s.check(ops, returns[i], nil) == porcupine.Illegal })
	wrong = returns[first]
	ops = slices.DeleteFunc(ops, func(o *checker.Op) bool { return o.Invoke > wrong.Return })
	return s.shrink(ops, wrong), wrong, result
}

// byReturn orders operations by return time, and breaks ties by ID.
func byReturn(a, b *checker.Op) int {
	return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.ID, b.ID))
}

// shrink removes operations until no more can be removed or the budget is exhausted.
//
// The remaining operations must still fail for the original reason. Merely failing is not enough,
// because even a correct read fails once its write is removed. The remaining operations must
// therefore be linearizable up to the response of the wrong operation, and must reach every state
// that rejected the wrong operation in the original history. If an earlier state would have
// accepted the wrong operation, as with a stale read, they must also reach such a state.
func (s *search) shrink(ops []*checker.Op, wrong *checker.Op) []*checker.Op {
	op := &s.ops[wrong.ID-1]
	var want trace
	result := s.check(ops, wrong, want.record(s, op, nil))
	if result != porcupine.Illegal {
		return ops
	}
	budget := shrinkBudget
	removeChunk := func(ops []*checker.Op, from, to int) []*checker.Op {
		budget -= len(ops)
		if budget < 0 || slices.Contains(ops[from:to], wrong) {
			return nil
		}
		return slices.Concat(ops[:from], ops[to:])
	}
	return ddmin.Minimize(ops, removeChunk, func(rest []*checker.Op) bool {
		var got trace
		result := s.check(rest, wrong, got.record(s, op, &want))
		if result == porcupine.Unknown {
			budget = 0
		}
		// A search that timed out may still be writing to got.
		if result != porcupine.Illegal {
			return false
		}
		sameStates := len(got.rejected) == len(want.rejected) && (got.acceptable || !want.acceptable)
		return sameStates && got.onlyWrongLeft
	})
}

// trace records how a search treated the wrong operation.
type trace struct {
	// rejected are the states in which the operation was tried and rejected.
	rejected []any
	// acceptable reports whether any state of the search would have accepted it.
	acceptable bool
	// onlyWrongLeft reports whether all operations that returned earlier could be linearized.
	onlyWrongLeft bool
}

// An observer is called for each step of a search, with the state before it and the model's result.
type observer func(ctx context.Context, from state, op *porcupine.Operation, ok bool)

// record returns an observer that fills in t. If the filter argument is not nil, only the rejecting
// states that also occur in that trace are recorded.
func (t *trace) record(s *search, wrong *porcupine.Operation, filter *trace) observer {
	return func(ctx context.Context, from state, op *porcupine.Operation, ok bool) {
		if !t.acceptable {
			t.acceptable, _ = s.model.StepContext(ctx, from.model, wrong.Input, wrong.Output)
		}
		if op != wrong || ok {
			return
		}
		t.onlyWrongLeft = t.onlyWrongLeft || from.remaining == 1
		same := func(other any) bool { return s.model.Equal(from.model, other) }
		if len(t.rejected) >= statesMax || slices.ContainsFunc(t.rejected, same) {
			return
		}
		if filter == nil || slices.ContainsFunc(filter.rejected, same) {
			t.rejected = append(t.rejected, from.model)
		}
	}
}

// state is a state of the model, with the number of operations that still have to take effect.
type state struct {
	model     any
	remaining int
}

// check checks ops as of the time at which the operation last returned. An operation that was still
// pending at that time may or may not have taken effect.
func (s *search) check(ops []*checker.Op, last *checker.Op, observe observer) porcupine.CheckResult {
	var history []porcupine.Operation
	var steps atomic.Int64 // a search that timed out may still be running
	required := 0
	for _, o := range ops {
		if byReturn(o, last) <= 0 {
			required++
		}
		if o.Invoke <= last.Return {
			history = append(history, porcupine.Operation{Input: o, Call: int64(o.Invoke), Return: int64(o.Return)})
		}
	}

	// The wrapper accepts every step once the required operations have taken effect, so that the
	// responses of pending operations cannot cause a failure.
	model := porcupine.Model{
		Init: func() any { return state{model: s.model.Init(), remaining: required} },
		StepContext: func(ctx context.Context, before, input, _ any) (bool, any) {
			from := before.(state)
			o := input.(*checker.Op)
			if from.remaining == 0 {
				return true, before
			}
			if s.stepsMax > 0 {
				// Beyond the limit, accepting every step ends the search quickly.
				taken := steps.Add(1)
				if taken > int64(s.stepsMax) {
					return true, before
				}
			}
			op := &s.ops[o.ID-1]
			ok, next := s.model.StepContext(ctx, from.model, op.Input, op.Output)
			if observe != nil {
				observe(ctx, from, op, ok)
			}
			if byReturn(o, last) <= 0 {
				from.remaining--
			}
			return ok, state{model: next, remaining: from.remaining}
		},
		Equal: func(a, b any) bool { return s.model.Equal(a.(state).model, b.(state).model) },
	}

	if s.model.Hash != nil {
		model.Hash = func(a any) uint64 { return s.model.Hash(a.(state).model) }
	}

	result := porcupine.CheckOperationsTimeout(model, history, s.timeout)
	if steps.Load() > int64(s.stepsMax) {
		return porcupine.Unknown
	}
	return result
}
