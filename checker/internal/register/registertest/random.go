// Package registertest generates random single-key histories for testing checkers. A history is
// executed against a real register, so it is linearizable, and may then be mutated, which usually
// breaks it. Porcupine serves as the oracle: it checks the unmodified history against an
// independent model.
package registertest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/checker/internal/register"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Shape holds the parameters of a random history.
type Shape struct {
	// Ops is the number of operations to generate.
	Ops int
	// Clients is the number of sequential clients, which bounds the concurrency.
	Clients int
	// Span bounds the duration of a step and of the pause before it. Small values produce ties.
	Span int
	// Unknown is the fraction of writes whose outcome is unknown.
	Unknown float64
	// Busy disables pauses, so that every client always has an open step.
	Busy bool
	// Mix holds the relative weights of gets, puts, deletes, swaps and conditional deletes. If it
	// is nil, a default mix of all kinds is used.
	Mix []int
}

// The kinds of operations, as indexes into Shape.Mix.
const (
	mixGet = iota
	mixPut
	mixDelete
	mixSwap
	mixCondDelete
)

// defaultMix is the default Shape.Mix.
var defaultMix = []int{mixGet: 3, mixPut: 2, mixDelete: 1, mixSwap: 2, mixCondDelete: 1}

// Steps is a history of one key, sorted by call.
type Steps struct {
	Steps []register.KeyStep
	// Values is one more than the largest value.
	Values int
}

// Small returns a random shape of at most opsMax steps, whose histories porcupine checks quickly.
func Small(r *rand.Rand, opsMax int) Shape {
	spans := []int{2, 3, 5, 12, 40}
	unknownShares := []float64{0, 0.1, 0.3, 0.6}
	var s Shape
	s.Ops = 1 + r.IntN(opsMax)
	s.Clients = 1 + r.IntN(7)
	s.Span = spans[r.IntN(len(spans))]
	s.Unknown = unknownShares[r.IntN(len(unknownShares))]
	if r.IntN(3) == 0 { // vary which kinds are rare and which are common
		s.Mix = make([]int, len(defaultMix))
		for k := range s.Mix {
			s.Mix[k] = r.IntN(4)
		}
		s.Mix[mixPut]++ // the weights must not all be 0
	}
	return s
}

// discarded is the kind of a step that applyStep has found to constrain nothing.
const discarded register.Kind = 0

// effect is the time at which step i takes effect.
type effect struct {
	at world.Time
	i  int32
}

// Random returns a linearizable history by executing operations against a register. Each takes
// effect at one instant between its call and its return. An operation of unknown outcome may take
// effect late, or never.
func Random(r *rand.Rand, s Shape) Steps {
	mix := s.Mix
	if mix == nil {
		mix = defaultMix
	}
	sum := xslices.Sum(mix, func(weight int) int { return weight })
	kinds := make([]int, s.Ops)
	steps := make([]register.KeyStep, s.Ops)

	// free holds the earliest time at which each client can invoke its next operation.
	free := make([]world.Time, s.Clients)
	var effects []effect
	for i := range steps {
		st := &steps[i]
		c := r.IntN(s.Clients)
		st.Op = int32(i)
		st.Certain = true
		st.Call = free[c]
		if !s.Busy {
			st.Call += world.Time(r.IntN(s.Span))
		}
		st.Ret = st.Call + world.Time(r.IntN(s.Span))
		free[c] = st.Ret + 1
		// Choose the kind by weight.
		for n := r.IntN(sum); n >= mix[kinds[i]]; kinds[i]++ {
			n -= mix[kinds[i]]
		}
		at := st.Call + world.Time(r.Int64N(int64(st.Ret-st.Call)+1))
		if kinds[i] != mixGet && r.Float64() < s.Unknown {
			st.Certain = false
			st.Ret = register.Never
			// The operation takes effect possibly late, never, or on time.
			switch r.IntN(4) {
			case 0, 1:
				at = st.Call + world.Time(r.IntN(3*s.Span))
			case 2:
				at = register.Never
			}
		}
		effects = append(effects, effect{at: at, i: int32(i)})
	}

	slices.SortStableFunc(effects, func(a, b effect) int { return cmp.Compare(a.at, b.at) })
	state := register.Absent
	last := register.Absent
	for _, a := range effects {
		applyStep(r, &steps[a.i], kinds[a.i], a, &state, &last)
	}

	// Drop conditional deletes of absent with an unknown outcome, which constrain nothing.
	steps = slices.DeleteFunc(steps, func(s register.KeyStep) bool { return s.Kind == discarded })
	register.Sort(steps)
	return Steps{Steps: steps, Values: s.Ops + 1}
}

// applyStep applies a step to the register and fills in its arguments and result. kind is an index
// into Shape.Mix. state is the value of the register, and last is the highest value written so far.
func applyStep(r *rand.Rand, st *register.KeyStep, kind int, a effect, state, last *register.Value) {
	takesEffect := a.at != register.Never
	expect := *state
	if r.IntN(3) == 0 {
		expect = register.Value(r.IntN(int(*last) + 1))
	}
	st.Kind = register.Write
	st.Expect = register.Anything
	st.Value = register.Value(a.i + 1)
	switch {
	case kind == mixGet:
		st.Kind = register.Read
		st.Value = *state
		return
	case kind == mixDelete:
		st.Value = register.Absent
	case kind == mixCondDelete && expect == register.Absent && !st.Certain:
		st.Kind = discarded
		return
	case kind == mixCondDelete && expect == register.Absent && *state == register.Absent:
		st.Kind = register.Read
		st.Value = register.Absent
		return
	case kind >= mixSwap && expect != *state && st.Certain:
		st.Kind = register.Read
		st.Value = *state
		st.Expect = expect
		return
	case kind >= mixSwap:
		st.Kind = register.Swap
		st.Expect = expect
		takesEffect = takesEffect && expect == *state
		if kind == mixCondDelete {
			st.Value = register.Absent
		}
	}

	if takesEffect {
		*state = st.Value
		*last = max(*last, st.Value)
	}
}

// Mutate changes a random step, usually in a way that a faulty register might. Written values
// remain unique.
func (h Steps) Mutate(r *rand.Rand) {
	if len(h.Steps) == 0 {
		return
	}
	s := &h.Steps[r.IntN(len(h.Steps))]
	seen := func() register.Value {
		if r.IntN(4) == 0 {
			return register.Absent
		}
		return register.Value(r.IntN(h.Values))
	}

	// Change the observed value, the condition, the certainty or the times.
	n := r.IntN(7)
	switch {
	case s.Kind == register.Read && n < 4:
		s.Value = seen()
	case s.Kind == register.Read && n == 4:
		s.Expect = seen()
	case s.Kind == register.Swap && n < 3:
		s.Expect = seen()
		if s.Expect == register.Absent && s.Value == register.Absent {
			s.Kind = register.Write
			s.Expect = register.Anything
		}
	case s.Kind != register.Read && n == 3:
		s.Certain = !s.Certain
		s.Ret = register.Never
		if s.Certain {
			s.Ret = s.Call + world.Time(r.IntN(20))
		}
	case s.Ret != register.Never && n == 5:
		s.Ret = s.Call + (s.Ret-s.Call)/2
	default:
		moved := min(s.Call, world.Time(r.IntN(20)))
		s.Call -= moved
		if s.Certain {
			s.Ret -= moved
		}
	}
	register.Sort(h.Steps)
}

// String formats one step per line, like history scripts: `put 3 10-20`, `cas 3>4 10-?`.
func (h Steps) String() string {
	var b strings.Builder
	for i := range h.Steps {
		s := &h.Steps[i]
		ret := fmt.Sprint(int64(s.Ret))
		if !s.Certain {
			ret = "?"
		}
		fmt.Fprintf(&b, "%s %d-%s\n", describeStep(s), int64(s.Call), ret)
	}
	return b.String()
}

func describeStep(s *register.KeyStep) string {
	name := func(v register.Value) string {
		if v == register.Absent {
			return "absent"
		}
		return fmt.Sprint(v)
	}

	switch {
	case s.Kind == register.Read && s.Expect == register.Anything:
		return "get " + name(s.Value)
	case s.ValueUnknown():
		return "refused " + name(s.Expect)
	case s.Kind == register.Read:
		return "refused " + name(s.Expect) + " saw " + name(s.Value)
	case s.Kind == register.Write && s.Value == register.Absent:
		return "delete"
	case s.Kind == register.Write:
		return "put " + name(s.Value)
	case s.Value == register.Absent:
		return "cad " + name(s.Expect)
	default:
		return "cas " + name(s.Expect) + ">" + name(s.Value)
	}
}
