package nemesis

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// exitingTarget is a target whose nodes exit as soon as they are restarted.
type exitingTarget struct {
	*processTarget
	restarts int
}

func (e *exitingTarget) Restart(world.NodeID) error {
	e.restarts++
	return nil
}

func TestRestartsBackOff(t *testing.T) {
	t.Parallel()
	system := &exitingTarget{processTarget: newProcessTarget(3)}
	require.NoError(t, system.Kill(2))
	require.Contains(t, awaitAllServing(system.f.p, system, NewTable(system, system.f.p.Now)).Text, "is not serving after 20s")
	require.Equal(t, 15, system.restarts)
}

// slowTarget is a target that elects leaders as slowly as real systems do.
type slowTarget struct {
	target.Target
	election time.Duration
}

func (s slowTarget) Unwrap() target.Target           { return s.Target }
func (s slowTarget) SetTraits(traits *target.Traits) { traits.Election = s.election }

// withoutInterruptions removes the interruptions of calls, which are spread over the whole run. A
// fakeTarget gets them, but no slow system does.
func withoutInterruptions(s Schedule) Schedule {
	return xslices.Filter(s, func(e Entry) bool { return !IsInterruption(e.Fault) })
}

// TestSchedulesScaleWithElectionTime checks that a slow system gets fewer but longer faults, that no
// schedule is empty, and that all faults end in time.
func TestSchedulesScaleWithElectionTime(t *testing.T) {
	t.Parallel()
	const length = time.Minute
	// measure returns the mean number of faults in a schedule, and their mean duration.
	measure := func(election time.Duration, schedules int) (faults int, lasts time.Duration) {
		for seed := range uint64(schedules) {
			rng := rand.New(rand.NewPCG(seed, 1))
			s := withoutInterruptions(GenerateFor(rng, All(), length, slowTarget{newFake(5), election}))
			require.NotEmpty(t, s)
			require.LessOrEqual(t, s.Duration(), length-quietMax)
			for i, e := range s {
				if VariantOf(e.Fault) == kills.Name {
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
	quick, short := measure(simElectionTime/2, 3)
	usual, _ := measure(simElectionTime, 3)
	slower, long := measure(2*time.Second, 20)
	require.Equal(t, usual, quick, "the time scale is never below the default")
	require.Less(t, slower, usual/3)
	require.Greater(t, slower, 3)
	require.Greater(t, long, 3*short)
}

// TestFastElectionsGetTheSameFaults checks that the election time does not decide which kinds of
// faults a real server gets. A server that elected within simElectionTime was once taken for the
// simulated store.
func TestFastElectionsGetTheSameFaults(t *testing.T) {
	t.Parallel()
	const schedules, length = 200, 10 * time.Second
	for _, election := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond, 301 * time.Millisecond} {
		t.Run(election.String(), func(t *testing.T) {
			t.Parallel()
			system := slowTarget{newProcessTarget(3), election}
			families := map[string]bool{}
			withRepetition := 0
			for seed := range uint64(schedules) {
				s := GenerateFor(rand.New(rand.NewPCG(seed, 1)), All(), length, system)
				require.Less(t, len(withoutBlackouts(s)), len(s), "seed %d has no power loss", seed)
				require.LessOrEqual(t, s.Duration(), length, "seed %d", seed)
				for _, e := range s {
					families[VariantOf(e.Fault)] = true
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

// hasRepetition reports whether the same fault with the same duration occurs five times in a row.
// Only episodes produce that.
func hasRepetition(s Schedule) bool {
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

// TestRunnerIgnoresElectionTime checks that the precautions for real servers also apply to those
// with fast elections.
func TestRunnerIgnoresElectionTime(t *testing.T) {
	t.Parallel()
	run := func(text string) []world.FaultRecord {
		s := newProcessTarget(3)
		s.started[1] = at(2 * time.Second) // serves a second later
		return runOn(t, s.f, text, slowTarget{s, 100 * time.Millisecond})
	}
	require.Equal(t, at(3*time.Second+workloadDuration), run("+1s for 1s kill all")[0].From())
	require.Contains(t, run("+1s restart rolling all")[0].Skipped, "is not serving")
	late := run("+4s restart rolling all\n+4.1s for 1s kill store(1)\n+9s for 1s kill store(2)")
	require.Contains(t, late[1].Skipped, "longer than planned")
}
