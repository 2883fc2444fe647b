package harness_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// sparingSystem is a toy whose crashes spare some writes.
type sparingSystem struct{ toy }

func (sparingSystem) Extend(run *harness.Handle) harness.Extension {
	run.AddGap(runs.Gap{Name: runs.GapUntrackedWrites, Reason: "writes survive", Faults: nemesis.Selection{"pause"}})
	return harness.Extension{}
}

func TestGapsPreventOK(t *testing.T) {
	t.Parallel()
	const gap = known.KindGap
	for _, c := range []struct{ nemesis, without, want string }{
		{nemesis: "pause", want: gap + " (-without=untracked-writes accepts that): writes survive"},
		{nemesis: "pause", without: "disk", want: gap + " (-without=disk,untracked-writes accepts that): writes survive"},
		{nemesis: "pause", without: "disk,untracked-writes"},
		{nemesis: "none"},
		{nemesis: "pause,split", without: "untracked-writes", want: gap + ": split is not available here"},
	} {
		s, err := harness.Run(harness.Config{
			System:   sparingSystem{},
			Nemesis:  c.nemesis,
			Duration: time.Second,
			Clients:  1,
			Options:  map[string]string{runs.WithoutOption: c.without},
		})
		require.NoError(t, err)
		require.Equal(t, c.want == "", s.Verdict == checker.OK, "%+v: %q", c, s.Reasons)
		require.Equal(t, c.want == "", len(s.Gaps) == 0, c)
		require.Contains(t, s.Reason(), c.want)
	}
}

// laggingSystem serves the reads of a minimalSystem from a copy, which it refreshes at an interval.
type laggingSystem struct {
	*minimalSystem
	interval  time.Duration
	copied    map[string]workloads.Value
	refreshed world.Time
}

func (s *laggingSystem) Client(p world.Proc, _ int) workloads.KV {
	return laggingClient{minimalClient: minimalClient{s.minimalSystem, p}, system: s}
}

type laggingClient struct {
	minimalClient
	system *laggingSystem
}

func (c laggingClient) Get(_ context.Context, key string) (v workloads.Value, err error) {
	err = c.do(func() {
		s := c.system
		if c.p.Now().Sub(s.refreshed) >= s.interval {
			s.refreshed, s.copied = c.p.Now(), map[string]workloads.Value{}
			for key, value := range s.data {
				s.copied[key] = workloads.Some(value)
			}
		}
		v = s.copied[key]
	})
	return v, err
}

// TestFinalReadsMustConverge checks that allowing stale reads allows any lag, but no loss.
func TestFinalReadsMustConverge(t *testing.T) {
	t.Parallel()
	rule := known.Rule{Check: known.List{anomaly.StaleRead}}
	for _, c := range []struct {
		cfg   harness.Config
		check string
	}{
		{cfg: harness.Config{Reads: checker.StaleReads}, check: "convergence"},
		{cfg: harness.Config{Observers: runs.Observers{Known: []known.Rule{rule}}}},
	} {
		for interval, isLost := range map[time.Duration]bool{20 * time.Second: false, time.Hour: true} {
			c.cfg.System = &laggingSystem{minimalSystem: new(minimalSystem), interval: interval}
			c.cfg.Nemesis, c.cfg.Duration = "none", 100*time.Millisecond
			s, err := harness.Run(c.cfg)
			require.NoError(t, err)
			require.NotEqual(t, checker.INCONCLUSIVE, s.Verdict, s.Reasons)
			require.Equal(t, isLost, s.HasNewFailure(), "%v: %q", interval, s.Reasons)
			if isLost {
				require.Equal(t, anomaly.LostWrite, s.Cause().Name)
				require.Contains(t, s.Kind, c.check)
			}
		}
	}
}

// laggingAtFirst documents the stale reads of its first seconds.
type laggingAtFirst struct {
	*laggingSystem
	until time.Duration
}

func (s laggingAtFirst) Documented(c known.Circumstances) *known.Excuse {
	if c.IsStaleRead() && c.Seen.Sub(0) < s.until {
		return &known.Excuse{Note: "it is still warming up"}
	}
	return nil
}

func TestKnownStaleReadHidesNoLaterOne(t *testing.T) {
	t.Parallel()
	for until, isNew := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
		lagging := &laggingSystem{minimalSystem: new(minimalSystem), interval: 50 * time.Millisecond}
		s, err := harness.Run(harness.Config{
			System: laggingAtFirst{laggingSystem: lagging, until: until}, Nemesis: "none", Duration: 3 * time.Second,
		})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, s.Verdict)
		require.Equal(t, isNew, s.HasNewFailure(), s.Reasons)
		require.Empty(t, s.Gaps)
	}
}

func TestCommandsQuoteThePath(t *testing.T) {
	t.Parallel()
	r := harness.Config{Files: runs.Files{Program: "ordeal test /a;echo M/ordeal.yaml"}}.WithDefaults().Reproduction()
	require.Equal(t, "ordeal replay . '/a;echo M/ordeal.yaml'", r.Replay)
	require.Contains(t, r.Seed, "ordeal test '/a;echo M/ordeal.yaml' -workload=")
}
