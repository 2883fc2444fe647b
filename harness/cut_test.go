package harness_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// runWithTrace performs a run, and returns its summary and its trace.
func runWithTrace(t *testing.T, c harness.Config) (*runs.Summary, string) {
	t.Helper()
	c.Trace = filepath.Join(t.TempDir(), "trace")
	s, err := harness.Run(c)
	require.NoError(t, err)
	trace, err := os.ReadFile(c.Trace)
	require.NoError(t, err)
	return s, string(trace)
}

func TestCutRunIsPrefix(t *testing.T) {
	t.Parallel()
	// The run loses many keys, and need not report the earliest loss. With this seed it does.
	c := harness.Config{System: toy{}, Seed: 2, Schedule: "+1s for 0.1s kill all", Duration: 3 * time.Second}
	whole, wholeTrace := runWithTrace(t, c)
	require.Equal(t, checker.FAIL, whole.Verdict)
	require.Positive(t, whole.ProcessorS)

	c.CutAt = whole.Times.Failure.Add(time.Millisecond)
	cut, trace := runWithTrace(t, c)
	require.True(t, strings.HasPrefix(wholeTrace, trace))
	require.Less(t, cut.Ops.Total(), whole.Ops.Total())
	require.Equal(t, whole.Kind, cut.Kind)
	require.Equal(t, whole.Times.Failure, cut.Times.Failure)

	c.CutAt = whole.Times.FaultsStart.Add(10 * time.Millisecond)
	early, _ := runWithTrace(t, c)
	require.Equal(t, checker.INCONCLUSIVE, early.Verdict, "the checks after the cut have not passed")
}

func TestUnprobedRunDoesNotPassTheProbes(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Nemesis: "none", Duration: 100 * time.Millisecond}
	whole, _ := runWithTrace(t, c)
	c.Unprobed = true
	unprobed, _ := runWithTrace(t, c)
	require.Less(t, unprobed.Ops.Total(), whole.Ops.Total())
	require.Contains(t, strings.Join(unprobed.DescribeChecks(), "\n"), "not exercised: final probes")
}

func TestScriptWaitsForItsOrigin(t *testing.T) {
	t.Parallel()
	script := &workloads.Script{Version: workloads.ScriptVersion, Origin: world.Time(1234567 * time.Microsecond)}
	s, _ := runWithTrace(t, harness.Config{System: toy{}, Duration: runs.DurationMin, Script: script})
	require.Equal(t, script.Origin, s.Times.FaultsStart)
}

// flooding is a toy that sends large messages without end once its monitor has failed the run.
type flooding struct{ alarmed }

func (s flooding) Extend(h *harness.Handle) harness.Extension {
	flood := func(p world.Proc) error {
		for payload := make([]byte, 1<<20); ; {
			_, _ = p.Call(world.Addr{Node: 99}, payload, time.Millisecond)
		}
	}
	check := func() error { return h.Await("flood", runs.DurationMax, flood) }
	return harness.Extension{Monitor: s, Load: harness.Phase{harness.Check{Run: check}}}
}

func TestWorkAfterViolationIsBounded(t *testing.T) {
	t.Parallel()
	s, err := harness.Run(harness.Config{System: flooding{alarmed{failure: "monitor"}}, Nemesis: "none"})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Less(t, s.VirtualS, 1.0)
}

// inventing is a toy whose reads return a value that no client has written, from a given time on.
type inventing struct {
	toy
	from time.Duration
}

func (s inventing) Client(p world.Proc, i int) workloads.KV {
	return inventingClient{KV: s.toy.Client(p, i), proc: p, from: world.Time(s.from)}
}

type inventingClient struct {
	workloads.KV
	proc world.Proc
	from world.Time
}

func (c inventingClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	value, err := c.KV.Get(ctx, key)
	if c.proc.Now() >= c.from {
		value = workloads.Some("invented")
	}
	return value, err
}

// confessing is an inventing toy that documents all of its failures.
type confessing struct{ inventing }

func (confessing) Documented(known.Circumstances) *known.Excuse {
	return &known.Excuse{Name: "values are invented"}
}

func TestRunChoosesItsCut(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: inventing{from: time.Second}, Nemesis: "none", CutAt: runs.CutAtFailure}
	cut, trace := runWithTrace(t, c)
	require.Equal(t, checker.FAIL, cut.Verdict)
	require.Less(t, cut.VirtualS, runs.DefaultDuration.Seconds()/2)

	_, replayedTrace := runWithTrace(t, harness.Config{Config: cut.Config, System: c.System})
	require.True(t, trace == replayedTrace)

	cut.Config.Duration = 4 * time.Second
	fixed, _ := runWithTrace(t, harness.Config{Config: cut.Config, System: toy{}})
	require.Equal(t, checker.OK, fixed.Verdict)
}

// TestCutPrecedesTheFinalReads checks that a violation at the end of the load shortens the aftermath.
func TestCutPrecedesTheFinalReads(t *testing.T) {
	t.Parallel()
	for _, from := range []time.Duration{2500 * time.Millisecond, 3400 * time.Millisecond} {
		c := harness.Config{System: inventing{from: from}, Nemesis: "none", CutAt: runs.CutAtFailure}
		c.Duration = 3500 * time.Millisecond
		cut, _ := runWithTrace(t, c)
		require.Equal(t, checker.FAIL, cut.Verdict)
		require.Equal(t, "faults", cut.Stages[len(cut.Stages)-1].Name)
	}
}

func TestRunIsCutOnlyForACertainNewFailure(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]harness.Config{
		"documented failure": {System: confessing{inventing{from: time.Second}}, Nemesis: "none"},
		"after the load":     {System: inventing{from: 3500*time.Millisecond + 1}, Nemesis: "none"},
		"lost write":         {System: toy{}, Workload: "append", Schedule: "+1s for 0.1s kill all"},
	} {
		c.Seed, c.Duration = 2, 3500*time.Millisecond
		whole, wholeTrace := runWithTrace(t, c)
		require.Equal(t, checker.FAIL, whole.Verdict, name)
		c.CutAt = runs.CutAtFailure
		_, trace := runWithTrace(t, c)
		require.True(t, wholeTrace == trace, name)
	}
}
