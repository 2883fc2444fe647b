package checker

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/internal/register"
	"ordeal/checker/internal/register/registertest"
)

// repeatedValueSteps returns a linearizable history of reads and writes of only the values 1 to 5.
func repeatedValueSteps(r *rand.Rand, ops, clients int, unknown float64) []step {
	shape := registertest.Shape{
		Ops:     ops,
		Clients: clients,
		Span:    1000,
		Unknown: unknown,
		Busy:    true,
		Mix:     []int{10, 8, 0, 0, 0},
	}
	steps := registertest.Random(r, shape).Steps
	for i := range steps {
		if steps[i].Value != absent {
			steps[i].Value = 1 + steps[i].Value%5
		}
	}
	register.Sort(steps)
	return steps
}

func TestSuffixOfRepeatedValuesStaysLinearizable(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(5, 1))
	s := shrinker{repeated: true}
	for range 2000 {
		steps := repeatedValueSteps(r, 20, 1+r.IntN(4), 0.1)
		suffix := s.restrictToWindow(slices.Clone(steps), steps[r.IntN(len(steps))].Call, Never)
		legal, _ := registertest.Porcupine(suffix, 0)
		require.True(t, legal, "%s", registertest.Steps{Steps: steps})
	}
}

// TestShrinkRepeatedValues checks that a late violation is reduced far enough for porcupine to
// confirm it, although every earlier write has a value that is read again.
func TestShrinkRepeatedValues(t *testing.T) {
	t.Parallel()
	steps := repeatedValueSteps(rand.New(rand.NewPCG(5, 2)), 2000, 6, 0)
	for v := range value(2) {
		at := steps[len(steps)-1].Call + 100_000
		steps = append(steps,
			step{Kind: register.Read, Value: 1 + v, Expect: anything, Certain: true, Call: at, Ret: at + 1})
	}
	core := (&shrinker{checker: &keyChecker{engine: Auto, repeats: true}, values: 6}).shrink(steps)
	legal, _ := registertest.Porcupine(core, 0)
	require.False(t, legal)
	require.Less(t, len(core), 50)
}

// TestShrinkKeepsDeleteOfInitialValue checks that a counterexample blames no legal read. Initial
// values are written at a negative time.
func TestShrinkKeepsDeleteOfInitialValue(t *testing.T) {
	t.Parallel()
	steps := []step{
		{Kind: register.Write, Value: 1, Expect: anything, Certain: true, Call: Beginning, Ret: Beginning},
		{Kind: register.Swap, Value: absent, Expect: 1, Call: 1, Ret: Never},
		{Kind: register.Read, Value: absent, Expect: anything, Certain: true, Call: 2, Ret: 3},
	}
	require.False(t, canRemoveDelete(steps, 1))
}
