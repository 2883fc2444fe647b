package nemesis

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
	"ordeal/world/sim"
)

// serverTarget is a Concurrent target whose commands take commandTime. Its second store reaches
// each state one second after the wait has begun.
type serverTarget struct {
	*processTarget
	w *sim.World
	// refusesUntil is the time before which member replacements fail.
	refusesUntil world.Time
}

const commandTime = 1500 * time.Millisecond

func (s *serverTarget) Go(f func(world.Proc)) { s.w.Go(1, "fault", f) }
func (s *serverTarget) States() []string      { return []string{AnyState, "start", "compacting"} }

func (s *serverTarget) Triggers() []TriggerState {
	return []TriggerState{{State: "start", By: "kill/store"}, {State: "compacting", By: "admin/command compact store"}}
}

func (s *serverTarget) Await(_ Condition, _ uint64, then func(world.Proc, Match)) (func(), error) {
	s.Go(func(p world.Proc) {
		p.Sleep(time.Second)
		then(p, Match{Store: 2})
	})
	return func() {}, nil
}

func (s *serverTarget) RunAdminCommand(p world.Proc, _ world.NodeID, _ string) error {
	p.Sleep(commandTime)
	return nil
}

func (s *serverTarget) ReplaceMember(p world.Proc, _ world.NodeID) error {
	if p.Now() < s.refusesUntil {
		return errors.New("unhealthy cluster")
	}
	p.Sleep(commandTime)
	return nil
}

// run executes a schedule in a new world, with a limit of 10 s.
func (s *serverTarget) run(t *testing.T, text string) (records []world.FaultRecord) {
	schedule, err := ParseSchedule(text)
	require.NoError(t, err)
	s.processTarget = newProcessTarget(3)
	s.w = sim.New(sim.Config{})
	defer s.w.Close()
	s.Go(func(p world.Proc) { records = Run(p, s, schedule, 10*time.Second, nil) })
	s.w.RunWhile(func() bool { return records == nil }, world.Time(time.Minute))
	require.Len(t, records, len(schedule))
	return records
}

// requireSpan checks that a fault took effect between the given seconds.
func requireSpan(t *testing.T, r world.FaultRecord, from, to float64) {
	t.Helper()
	require.True(t, r.TookEffect, "%v", r)
	require.Equal(t, []float64{from, to}, []float64{r.From().Seconds(), r.To().Seconds()}, "%v", r)
}

func TestFaultsBeginAndEndDuringOthers(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+2s admin-command compact store(1)
		+2s admin-command defragment store(1)
		+2.5s for 0.5s kill store(1)
		+3s for 1s kill store(1)`)
	requireSpan(t, records[0], 2, 3.5)
	requireSpan(t, records[1], 2, 3.5)
	requireSpan(t, records[2], 2.5, 3)
	requireSpan(t, records[3], 3, 4)
}

func TestReplicasAreDestroyedOneAtATime(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+2s replace-member store(1)
		+2s replace-member store(3)
		+2s when start within 5s: replace-member matched-store`)
	requireSpan(t, records[0], 2, 3.5)
	requireSpan(t, records[1], 3.5, 5)
	requireSpan(t, records[2], 5, 6.5)
}

func TestRefusedReplacementIsRetried(t *testing.T) {
	t.Parallel()
	s := &serverTarget{refusesUntil: world.Time(5 * time.Second)}
	records := s.run(t, "+1s replace-member store(1)\n+2s for 1s kill store(2)")
	require.True(t, records[0].TookEffect)
	require.NotContains(t, records[0].Evidence, "unhealthy")
	requireSpan(t, records[1], 2, 3)

	s.refusesUntil = world.Time(time.Hour)
	r := s.run(t, "+8s replace-member store(1)")[0]
	require.Contains(t, r.Evidence, "unhealthy cluster")
	require.Less(t, r.To().Seconds(), 11.0, "the attempts end with the run")
}

func TestPairOfStates(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+1s for 1s when start then compacting after 0.5s within 3s: kill matched-store
		+1s for 1s when start then compacting within 1.5s: kill matched-store
		+1s for 1s when start then washing within 3s: kill matched-store`)
	requireSpan(t, records[0], 3.5, 4.5)
	require.Contains(t, records[1].Skipped, "start then compacting, which did not occur")
	require.Contains(t, records[2].Skipped, "unknown state washing")
}

// TestSchedulesOfServers checks that generated faults aim at all states and pairs, and that their
// durations span orders of magnitude.
func TestSchedulesOfServers(t *testing.T) {
	t.Parallel()
	target := &serverTarget{processTarget: newProcessTarget(3)}
	conditions := map[[2]string]bool{}
	shortest, longest := time.Hour, time.Duration(0)
	for seed := range uint64(100) {
		s := GenerateFor(rand.New(rand.NewPCG(seed, 1)), All(), time.Minute, target)
		require.LessOrEqual(t, s.Duration(), time.Minute)
		parsed, err := ParseSchedule(s.String())
		require.NoError(t, err)
		require.Equal(t, s, parsed)
		for _, e := range s {
			switch f := e.Fault.(type) {
			case When:
				conditions[[2]string{f.Cond.State, f.Cond.Then}] = true
			case delayedLeader:
				shortest, longest = min(shortest, f.First), max(longest, f.First)
			}
		}
	}
	require.Len(t, conditions, 3*4)
	require.Greater(t, longest, 20*shortest)
}
