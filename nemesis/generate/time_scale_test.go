package generate

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// TestSchedulesScaleWithElectionTime checks that a slow system gets fewer but longer faults, that no
// schedule is empty, and that all faults end in time.
func TestSchedulesScaleWithElectionTime(t *testing.T) {
	t.Parallel()
	const length = time.Minute
	// measure returns the mean number of faults in a schedule, and their mean duration.
	measure := func(election time.Duration, schedules int) (faults int, lasts time.Duration) {
		for seed := range uint64(schedules) {
			rng := rand.New(rand.NewPCG(seed, 1))
			s := withoutInterruptions(GenerateFor(rng, nemesis.All(), length, slowTarget{Target: newShardedTarget(5), election: election}))
			require.NotEmpty(t, s)
			require.LessOrEqual(t, lengthOf(s), length-quietMax)
			for i, e := range s {
				if fault.VariantOf(e.Fault) == catalog.Kills.Name {
					continue // blackouts and the crashes of a chain are short on any system
				}
				if i > 0 && e.Fault == s[i-1].Fault && e.For == s[i-1].For {
					continue // a repeated fault counts once
				}
				faults++
				lasts += e.For
			}
		}
		return faults / schedules, lasts / time.Duration(faults)
	}
	quick, short := measure(target.SimElectionTime/2, 3)
	usual, _ := measure(target.SimElectionTime, 3)
	slower, long := measure(2*time.Second, 20)
	require.Equal(t, usual, quick, "the time scale is never below the default")
	require.Less(t, slower, usual/3)
	require.Greater(t, slower, 3)
	require.Greater(t, long, 3*short)
}

// TestFastElectionsGetTheSameFaults checks that the election time does not decide which kinds of
// faults a real server gets. A server that elected within SimElectionTime was once taken for the
// simulated store.
func TestFastElectionsGetTheSameFaults(t *testing.T) {
	t.Parallel()
	const schedules, length = 200, 10 * time.Second
	for _, election := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond, 301 * time.Millisecond} {
		t.Run(election.String(), func(t *testing.T) {
			t.Parallel()
			system := slowTarget{Target: newProcessTarget(3), election: election}
			families := map[string]bool{}
			withRepetition := 0
			for seed := range uint64(schedules) {
				s := GenerateFor(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), length, system)
				require.Less(t, len(withoutBlackouts(s)), len(s), "seed %d has no power loss", seed)
				require.LessOrEqual(t, lengthOf(s), length, "seed %d", seed)
				for _, e := range s {
					families[fault.VariantOf(e.Fault)] = true
				}
				if hasRepetition(s) {
					withRepetition++
				}
			}
			require.Greater(t, withRepetition, schedules/4)
			require.ElementsMatch(t, availableVariants(system), slices.Collect(maps.Keys(families)))
		})
	}
}

// withoutInterruptions removes the interruptions of calls, which are spread over the whole run. A
// fakeTarget gets them, but no slow system does.
func withoutInterruptions(s nemesis.Schedule) nemesis.Schedule {
	return xslices.Filter(s, func(e fault.Entry) bool { return !catalog.IsInterruption(e.Fault) })
}

// hasRepetition reports whether the same fault with the same duration occurs five times in a row.
// Only episodes produce that.
func hasRepetition(s nemesis.Schedule) bool {
	times := 0
	for i, e := range s {
		if i == 0 || e.For == 0 || e.For != s[i-1].For || e.Fault != s[i-1].Fault {
			times = 0
		}
		times++
		if times == 5 {
			return true
		}
	}
	return false
}
