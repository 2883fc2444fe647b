package nemesis

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// slowTarget is a target that elects leaders as slowly as real systems do.
type slowTarget struct {
	Target
	election time.Duration
}

func (s slowTarget) Unwrap() Target             { return s.Target }
func (s slowTarget) ElectionMax() time.Duration { return s.election }

// TestSchedulesScaleWithElectionTime checks that a slow system gets fewer but longer faults, that no
// schedule is empty, and that all faults end in time.
func TestSchedulesScaleWithElectionTime(t *testing.T) {
	t.Parallel()
	const length = time.Minute
	measure := func(election time.Duration) (faults int, lasts time.Duration) {
		for seed := range uint64(50) {
			rng := rand.New(rand.NewPCG(seed, 1))
			s := GenerateFor(rng, Families(), length, slowTarget{newFake(5), election})
			require.NotEmpty(t, s)
			require.LessOrEqual(t, s.Duration(), length-quietMax)
			for i, e := range s {
				if FamilyOf(e.Fault) == kills.Name {
					continue // blackouts and the crashes of a chain are short on any system
				}
				if i > 0 && e.Fault == s[i-1].Fault && e.For == s[i-1].For {
					continue // a repeated fault counts once
				}
				faults++
				lasts += e.For
			}
		}
		return faults, lasts / time.Duration(faults)
	}
	quick, short := measure(SimElectionTime / 2)
	usual, _ := measure(SimElectionTime)
	slower, long := measure(2 * time.Second)
	require.Equal(t, usual, quick, "the time scale is never below the default")
	require.Less(t, slower, usual/3)
	require.Greater(t, slower, 50*3)
	require.Greater(t, long, 3*short)
}
