package assembly

import (
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/serverlog"
	"ordeal/world"
)

// generatedSteps returns the names of the steps that a seed generates with all faults.
func generatedSteps(t *testing.T, a servers.Adapter, seed uint64) (names []string) {
	synctest.Test(t, func(t *testing.T) {
		cfg := shardedConfig(a, "")
		cfg.Nemesis = "all"
		cfg.Seed = seed
		run, err := harness.Prepare(cfg)
		require.NoError(t, err)
		defer run.Close()
		plan, err := nemesis.ParsePlan(run.Summary().Schedule)
		require.NoError(t, err)
		names = xslices.Map(plan.Steps, func(step nemesis.Step) string { return step.Name })
	})
	return names
}

func TestEveryPlanHasARaceAndAContention(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		require.Subset(t, generatedSteps(t, rangeSystem("none"), seed), []string{"race", "contention"}, seed)
	}
	require.NotContains(t, generatedSteps(t, slotSystem("none"), 1), "contention", "no request could compete")
}

// stageOf returns the position of a stage that the run must have had.
func stageOf(t *testing.T, s *runs.Summary, name string) int {
	i := slices.IndexFunc(s.Stages, func(stage runs.Stage) bool { return stage.Name == name })
	require.GreaterOrEqual(t, i, 0, "%s is not among %v", name, s.Stages)
	return i
}

func TestStepsRunUnderTheClients(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"contention", "interruptions"} {
		synctest.Test(t, func(t *testing.T) {
			s := execute(t, shardedConfig(rangeSystem("none"), "then "+name+" seed(1)"))
			require.Equal(t, checker.OK, s.Verdict, s.Reasons)
			require.Positive(t, s.TookEffect(), name)
			require.False(t, slices.ContainsFunc(s.Faults, func(f world.FaultRecord) bool { return f.Step != 1 }), s.Faults)
			require.Positive(t, s.Changes[world.RegionSplit], "%s: the clients have observed a change of the step", name)

			step := stageOf(t, s, name)
			finalReads := stageOf(t, s, "final reads")
			require.Less(t, step, finalReads)
		})
	}
}

// shortLivedBackend starts a program that exits after lifetime, and then idle ones.
type shortLivedBackend struct {
	backend.Backend
	lifetime time.Duration
	// starts holds the time of each start.
	starts []time.Time
}

func (b *shortLivedBackend) Start(c *exec.Cmd) (backend.Program, error) {
	program, err := b.Backend.Start(c)
	if b.starts = append(b.starts, time.Now()); len(b.starts) == 1 {
		time.AfterFunc(b.lifetime, func() { program.Signal(syscall.SIGTERM) })
	}
	return program, err
}

func TestNodeThatExitsDuringAStepIsRestarted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		exiting := &shortLivedBackend{lifetime: faultsTime + 3*time.Second}
		cfg := shardedConfig(rangeSystem("none"), "then contention seed(1) nemesis(transfer-leader)")
		cfg.System.(inMemorySystem).cfg.WrapBackend = func(b backend.Backend, n *servers.Node, log *serverlog.Log) backend.Backend {
			if n.ID != 5 {
				return fake.Idle(b, n, log)
			}
			exiting.Backend = fake.Idle(b, n, log)
			return exiting
		}
		s := execute(t, cfg)
		require.Contains(t, s.Reason(), "Unexpected exit of n5")
		require.Equal(t, "contention", s.FailedIn.Name)
		require.Len(t, exiting.starts, 2)
		require.Less(t, exiting.starts[1].Sub(exiting.starts[0]), exiting.lifetime+time.Second)
	})
}

func TestHistoryChecksMuteThoseOfShards(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := shardedConfig(rangeSystem("forgets its epochs"), "+1s split region(0)\nthen contention seed(1)")
		cfg.Checks = runs.HistoryChecks
		s := execute(t, cfg)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		stageOf(t, s, "contention")
	})
}

func TestSplitThatHasWaitedForAnotherIsNotSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := rangeSystem("none")
		s := execute(t, shardedConfig(a, "then contention seed(1) nemesis(split)"))
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.NotEmpty(t, a.requests)
		for _, c := range a.requests {
			require.True(t, c.Key > c.Shard.Start && (c.Shard.End == "" || c.Key < c.Shard.End), "%q in %v", c.Key, c.Shard)
		}
	})
}
