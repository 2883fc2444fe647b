package pdcheck

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestExercise checks that PD passes, and that an exercise draws the same numbers when repeated.
func TestExercise(t *testing.T) {
	t.Parallel()
	for name, exercise := range map[string]func(*rand.Rand, func(*checker.Violation)) error{
		"stores":  Exercise,
		"members": ExerciseGroup,
	} {
		run := func(seed uint64) (next uint64) {
			rng := rand.New(rand.NewPCG(seed, 0))
			err := exercise(rng, func(v *checker.Violation) { t.Errorf("%s, seed %d: %s", name, seed, v.Message) })
			require.NoError(t, err, name)
			return rng.Uint64()
		}
		for seed := range uint64(4) {
			first := run(seed)
			require.Equal(t, first, run(seed), name)
		}
	}
}
