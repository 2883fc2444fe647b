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
	s := &steering{traitsOf: traitsOf, reachedBy: map[string]int{}}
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
	s := &steering{traitsOf: func(harness.Config) Traits { return nil }, reachedBy: map[string]int{}}
	for range 3 * learnEvery {
		require.True(t, s.Selects(harness.Config{}))
		s.Learn(&harness.Summary{})
	}
}

// TestSteeringKeepsReservedShare has reserved plans that never reach a rare state.
func TestSteeringKeepsReservedShare(t *testing.T) {
	t.Parallel()
	const runs = 300
	countReserved := func(every uint64) (reserved int) {
		traitsOf := func(c harness.Config) Traits {
			if c.Seed%every == 0 {
				return Traits{Reserved: 1}
			}
			return Traits{"noise": float64(rand.New(rand.NewPCG(c.Seed, 1)).IntN(100))}
		}
		s := &steering{traitsOf: traitsOf, reachedBy: map[string]int{}}
		for c := (harness.Config{}); s.runs < runs; c.Seed++ {
			if !s.Selects(c) {
				continue
			}
			reached := map[string]uint64{fmt.Sprint("rare ", c.Seed): 1}
			if c.Seed%every == 0 {
				reserved++
				reached = nil
			}
			s.Learn(&harness.Summary{Config: c, Reached: reached})
		}
		return reserved
	}
	require.InDelta(t, runs/reservedEvery, countReserved(10), runs/reservedEvery/3)
	require.Equal(t, runs, countReserved(1))
}
