package assembly

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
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
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
	"ordeal/workloads"
	"ordeal/world"
)

// inMemorySystem is a System whose processes do nothing, and whose clients share a correct map.
type inMemorySystem struct {
	*System
	data map[string]workloads.Value
}

func (s inMemorySystem) Client(p world.Proc, _ int) workloads.KV {
	return sharedMapClient{p, s.data}
}

// sharedMapClient performs each call atomically, after a delay.
type sharedMapClient struct {
	proc world.Proc
	data map[string]workloads.Value
}

func (c sharedMapClient) Get(_ context.Context, key string) (workloads.Value, error) {
	c.proc.Sleep(time.Millisecond)
	return c.data[key], nil
}

func (c sharedMapClient) Put(_ context.Context, key, value string) error {
	c.proc.Sleep(time.Millisecond)
	c.data[key] = workloads.Some(value)
	return nil
}

func (c sharedMapClient) Delete(_ context.Context, key string) error {
	c.proc.Sleep(time.Millisecond)
	delete(c.data, key)
	return nil
}

func (sharedMapClient) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
}

// inMemoryConfig returns a short run of a Counter, which must be performed within synctest.Test.
func inMemoryConfig(quirk, families string) harness.Config {
	system := New(Config{
		Adapter:     &fake.Counter{Quirk: quirk},
		Nodes:       3,
		Network:     fake.NewNetwork,
		WrapBackend: fake.Idle,
	})
	cfg := harness.Config{
		System:   inMemorySystem{System: system, data: map[string]workloads.Value{}},
		Wall:     true,
		Nemesis:  families,
		Duration: time.Second,
		Clients:  1,
		Knobs:    workloads.Knobs{Rate: 20},
	}
	cfg.Config = cfg.WithDefaults()
	return cfg
}

func TestRequestedFaultsSelectQuietSteps(t *testing.T) {
	t.Parallel()
	for families, want := range map[string][]string{
		"none":    {"generated-calls", "quiet-calls", "every-call"},
		"restart": {"generated-calls", "quiet-calls", "every-call", "restart-all", "partial-healing"},
		"member":  {"generated-calls", "quiet-calls", "every-call", "new-member"},
	} {
		synctest.Test(t, func(t *testing.T) {
			run, err := harness.Prepare(inMemoryConfig("none", families))
			require.NoError(t, err)
			defer run.Close()
			plan, err := nemesis.ParsePlan(run.Summary().Schedule)
			require.NoError(t, err)
			require.ElementsMatch(t, want, xslices.Map(plan.Steps, func(s nemesis.Step) string { return s.Name }))
		})
	}
}

// TestOnlyStepsRestartNodes runs a system that any restart would break.
func TestOnlyStepsRestartNodes(t *testing.T) {
	t.Parallel()
	const calls = "during generated-calls seed(1)\n"
	for _, c := range []struct{ families, plan, kind string }{
		{families: "none"},
		{families: "all", plan: calls + "then quiet-calls seed(1)\n"},
		{families: "none", plan: calls + "then restart-all seed(1)\n", kind: "restart changed a view"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := inMemoryConfig("persists nothing", c.families)
			cfg.Schedule = c.plan
			s, err := harness.Execute(cfg)
			require.NoError(t, err)
			require.Equal(t, c.kind, s.Kind, s.Reasons)
			restarts := c.kind != ""
			require.Equal(t, restarts, s.Attempted() > 0)
			require.Equal(t, restarts, cfg.System.(inMemorySystem).StoreNodes()[0].Past().Restart)
		})
	}
}

func TestQuietStepsReportTheirActions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := inMemoryConfig("sends empty snapshots", "none")
		cfg.Schedule = "during generated-calls seed(1)\n" +
			"then restart-all seed(1)\nthen new-member seed(1)\nthen quiet-calls seed(1)\n"
		cfg.Out = t.TempDir()
		s, err := harness.Execute(cfg)
		require.NoError(t, err)
		require.Equal(t, violations.NewMember.Title, s.Kind)
		require.Equal(t, "new-member", s.FailedIn.Name)
		require.Equal(t, 2, s.Attempted(), "no step begins after a violation")
		require.Empty(t, s.Unobserved, "no client is meant to observe the new member")
		restart := xslices.Find(s.Faults, world.FaultRecord.IsFault)
		require.Contains(t, restart.Description, "all nodes with SIG")
		require.Len(t, restart.Impairments, len(restart.Nodes))
		for _, i := range restart.Impairments {
			require.Equal(t, world.NodeDown, i.Kind)
			require.Less(t, i.To(), s.Times.Failure)
		}
		issue, err := os.ReadFile(filepath.Join(cfg.Out, runs.IssueFile))
		require.NoError(t, err)
		require.Regexp(t, `(?s)then new-member.*removes n\d, wipes its data.*FAILURE`, string(issue))
	})
}

// upgradeConfig is like inMemoryConfig for a run with a new version.
func upgradeConfig(quirk string) harness.Config {
	cfg := inMemoryConfig(quirk, machines.UpgradeVariant)
	cfg.System.(inMemorySystem).cfg.Upgrade = &machines.Upgrade{From: "v1", To: "v2", Settings: servers.Settings{Bin: fake.NewVersion}}
	return cfg
}

func TestPlanUpgradesDuringTheFaultsOrInAStep(t *testing.T) {
	t.Parallel()
	inStep := map[bool]int{}
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			cfg := upgradeConfig("none")
			cfg.Seed = seed
			cfg.Duration = time.Minute
			run, err := harness.Prepare(cfg)
			require.NoError(t, err)
			defer run.Close()
			plan, err := nemesis.ParsePlan(run.Summary().Schedule)
			require.NoError(t, err)
			hasStep := slices.ContainsFunc(plan.Steps, func(s nemesis.Step) bool { return s.Name == "upgrade-all" })
			require.NotEqual(t, hasStep, plan.Schedule.HasUpgrade(), plan)
			inStep[hasStep]++
		})
	}
	require.Len(t, inStep, 2)
}

func TestUpgradeStep(t *testing.T) {
	t.Parallel()
	for quirk, kind := range map[string]string{"none": "", "misreads old data": "upgrade changed a view"} {
		synctest.Test(t, func(t *testing.T) {
			cfg := upgradeConfig(quirk)
			cfg.Schedule = "during generated-calls\nthen upgrade-all"
			s, err := harness.Execute(cfg)
			require.NoError(t, err)
			require.Equal(t, kind, s.Kind, s.Reasons)
			require.Equal(t, 3, s.TookEffect(), "each node is upgraded")
			require.Equal(t, 2, xslices.Find(s.Faults, world.FaultRecord.IsFault).Step)
		})
	}
}

func TestQuietStepsNeedARestoredSystem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := inMemoryConfig("cannot be restored", "none")
		cfg.Schedule = "then restart-all"
		s, err := harness.Execute(cfg)
		require.NoError(t, err)
		require.Equal(t, checker.INCONCLUSIVE, s.Verdict)
		require.Contains(t, s.Reason(), "restart-all: the effects of the generated operations were not undone")
		require.Empty(t, s.Faults)
	})
}
