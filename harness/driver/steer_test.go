package driver

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
)

// TestSteeringLearnsTrait has rare states that only one plan in eight can reach, and 30 traits that
// do not matter.
func TestSteeringLearnsTrait(t *testing.T) {
	t.Parallel()
	traitsOf := func(c harness.Config) Traits {
		rng := rand.New(rand.NewPCG(c.Seed, 1))
		traits := Traits{"constant": 3}
		for i := range 30 {
			traits[fmt.Sprint("noise ", i)] = float64(rng.IntN(100))
		}
		if rng.IntN(8) == 0 {
			traits["merges"] = 1
		}
		return traits
	}
	s := &Steering{traitsOf: traitsOf, reachedBy: map[string]int{}}
	const runs = 200
	merging := 0
	for c := (harness.Config{}); s.runs < runs; c.Seed++ {
		if !s.Selects(c) {
			continue
		}
		reached := map[string]uint64{"common": 1, "never": 0}
		if traitsOf(c)["merges"] > 0 {
			merging++
			reached[fmt.Sprint("rare ", c.Seed%10)] = 1
		}
		s.Learn(&harness.Summary{Config: c, Reached: reached})
	}
	require.Greater(t, merging, 3*runs/8)
	require.Less(t, merging, 7*runs/8, "other plans are still explored")
}

func TestSteeringSelectsAllEqualPlans(t *testing.T) {
	t.Parallel()
	s := &Steering{traitsOf: func(harness.Config) Traits { return nil }, reachedBy: map[string]int{}}
	for range 3 * learnEvery {
		require.True(t, s.Selects(harness.Config{}))
		s.Learn(&harness.Summary{})
	}
}
