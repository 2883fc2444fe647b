package runner

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/harness/shrink"
	"ordeal/nemesis"
)

const schedule = `+0.500s for 1.000s partition isolate(store(1))
+1.000s for 0.800s kill store(2)
+1.500s split region(0)
+2.000s for 1.000s kill all
+6.000s merge region(0) left
`

func failing() FailedRun {
	return FailedRun{
		Config: simtest.Config{
			Workload: "register", Seed: 7, Duration: 10 * time.Second, Stores: 5, Replicas: 3, Regions: 4, Clients: 8,
			Nemesis: []string{"partition", "kill", "split", "merge"}, Schedule: schedule, Out: "out/register-7",
		},
		Summary: &simtest.Summary{Summary: harness.Summary{Verdict: checker.FAIL, Kind: "linearizability"}},
	}
}

// world pretends to run: fails says whether a run fails, and in which way.
func world(fails func(simtest.Config, nemesis.Schedule) string) TryRuns {
	return func(ctx context.Context, cfgs []simtest.Config, fits func(*simtest.Summary) bool) (int, *simtest.Summary, error) {
		for i, cfg := range cfgs {
			s, err := nemesis.ParseSchedule(cfg.Schedule)
			if err != nil || ctx.Err() != nil {
				return 0, nil, err
			}
			sum := &simtest.Summary{Summary: harness.Summary{Verdict: checker.OK}}
			if kind := fails(cfg, s); kind != "" {
				sum = &simtest.Summary{Summary: harness.Summary{Verdict: checker.FAIL, Kind: kind}}
			}
			if fits(sum) {
				return i, sum, nil
			}
		}
		return 0, nil, nil
	}
}

func has(s nemesis.Schedule, text string) bool {
	for _, e := range s {
		if nemesis.Text(e.Fault) == text {
			return true
		}
	}
	return false
}

// A bug that needs a kill, two clients, a bad disk and 3 s is left with just that.
func TestShrinkLeavesWhatIsNeeded(t *testing.T) {
	t.Parallel()
	told, less := 0, 0
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		for _, p := range cfg.Defaults {
			if p == "disk" {
				return ""
			}
		}
		if has(s, "kill all") && cfg.Clients >= 2 && cfg.Duration >= 3*time.Second {
			return "linearizability"
		}
		return ""
	}), Told: func(p ShrinkProgress) {
		told++
		if p.Less != "" {
			less++
		}
	}}
	got, err := s.Shrink(t.Context(), failing())
	require.NoError(t, err)
	c := got.Config
	require.Equal(t, "+2.000s for 0.020s kill all\n", c.Schedule)
	require.Equal(t, 2, c.Clients)
	require.Equal(t, 1, c.Regions)
	require.Equal(t, 3, c.Stores)
	require.Less(t, c.Duration, 4*time.Second)
	require.ElementsMatch(t, []string{"net", "clocks", "hibernate", "reads", "front", "buffers", "sizes", "pd"}, c.Defaults)
	require.Empty(t, c.Out)
	require.Zero(t, c.SecondSeed, "no other second seed was needed")
	require.Greater(t, told, less)
	require.Positive(t, less)
}

// A bug that was met late is met soon when what came before is left out; a fault that had begun before still lasts.
func TestShrinkLeavesOutWhatCameBefore(t *testing.T) {
	t.Parallel()
	from := failing()
	from.Config.Duration = time.Minute
	from.Config.Schedule = "+0.500s for 1.000s kill all\n+20.000s for 30.000s kill store(2)\n+45.500s split region(0)\n"
	tries := 0
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		if tries++; has(s, "kill store(2)") && has(s, "split region(0)") {
			return "linearizability"
		}
		return ""
	})}
	got, err := s.Shrink(t.Context(), from)
	require.NoError(t, err)
	require.Equal(t, "+0.000s for 0.020s kill store(2)\n+0.003s split region(0)\n", got.Config.Schedule)
	require.Less(t, got.Config.Duration, 2*time.Second)
	require.Less(t, tries, 300)
}

// A run is the same up to its failure, so it is ended there at once. Faults that did nothing go together.
func TestShrinkUsesWhatIsKnown(t *testing.T) {
	t.Parallel()
	from := failing()
	from.Summary.FailedS = 2.0005
	from.Summary.Faults = []simtest.Fault{
		{Fault: "partition isolate(store(1))"}, {Fault: "kill store(2)", TookEffect: true}, {Fault: "split region(0)", Skipped: "no leader"}, {Fault: "kill all", TookEffect: true},
	}
	var steps []string
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		if cfg.Duration == 2001*time.Millisecond && has(s, "kill store(2)") && has(s, "kill all") {
			return "linearizability"
		}
		return ""
	}), Told: func(p ShrinkProgress) {
		if p.Less != "" {
			steps = append(steps, p.Less)
		}
	}}
	got, err := s.Shrink(t.Context(), from)
	require.NoError(t, err)
	require.Equal(t, "from 0s to 2.001s of 10s", steps[0])
	require.Equal(t, 2001*time.Millisecond, got.Config.Duration)
	require.Equal(t, 2, strings.Count(got.Config.Schedule, "\n"), got.Config.Schedule)
}

// What fails while faults strike needs no end: once that is known, no more clusters are healed. What the end of a run
// shows needs nothing else.
func TestShrinkHealsOnlyWhereItMust(t *testing.T) {
	t.Parallel()
	early := failing()
	early.Summary.FailedS = 1.8
	healed := 0
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		if !cfg.Unhealed {
			healed++
			require.Empty(t, s, "only the end is tried")
		}
		if has(s, "kill store(2)") {
			return "linearizability"
		}
		return ""
	})}
	got, err := s.Shrink(t.Context(), early)
	require.NoError(t, err)
	require.True(t, got.Config.Unhealed)
	require.Less(t, healed, 20)

	tries := 0
	s = &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		if tries++; cfg.Unhealed {
			return ""
		}
		return "linearizability"
	})}
	got, err = s.Shrink(t.Context(), failing())
	require.NoError(t, err)
	require.False(t, got.Config.Unhealed)
	require.Empty(t, got.Config.Schedule)
	require.Equal(t, shrink.DurationMin, got.Config.Duration)
	require.Less(t, tries, 10)
}

// Another kind of failure is another bug.
func TestShrinkKeepsTheKind(t *testing.T) {
	t.Parallel()
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		if cfg.Clients < 8 {
			return "two leaders in one term"
		}
		return "linearizability"
	})}
	got, err := s.Shrink(t.Context(), failing())
	require.NoError(t, err)
	require.Equal(t, 8, got.Config.Clients)
	require.Empty(t, got.Config.Schedule, "it needs no fault")
	require.Empty(t, got.Config.Nemesis, "or faults would be drawn")
}

// A cluster that does not recover shows it by whatever is looked at first.
func TestShrinkWhatDoesNotRecover(t *testing.T) {
	t.Parallel()
	from := failing()
	from.Summary.Kind = harness.FailureKind("30.004s after everything was healed: region 7 does not take writes: put \"k\": outcome unknown after 2 attempts")
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		switch {
		case !has(s, "kill all"):
			return ""
		case cfg.Clients == 1:
			return harness.FailureKind("healing: region 7 stays in its joint configuration")
		case cfg.Clients%2 == 0:
			return harness.FailureKind("the cluster is not at rest 2m0s after everything was healed: r7 has no leader")
		default:
			return "linearizability"
		}
	})}
	got, err := s.Shrink(t.Context(), from)
	require.NoError(t, err)
	require.Equal(t, 1, got.Config.Clients)
	require.Equal(t, 1, strings.Count(got.Config.Schedule, "\n"), got.Config.Schedule)
}

// Where a smaller run fails with another second seed only, it gets that.
func TestShrinkTriesSecondSeeds(t *testing.T) {
	t.Parallel()
	s := &Shrinker{Run: world(func(cfg simtest.Config, s nemesis.Schedule) string {
		if cfg.Clients == 8 || cfg.SecondSeed > 0 {
			return "linearizability"
		}
		return ""
	})}
	got, err := s.Shrink(t.Context(), failing())
	require.NoError(t, err)
	require.Equal(t, 1, got.Config.Clients)
	require.Positive(t, got.Config.SecondSeed)
}

func TestShrinkEndsInTime(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	s := &Shrinker{Run: world(func(cfg simtest.Config, _ nemesis.Schedule) string {
		if cfg.Clients < 8 {
			cancel()
		}
		return ""
	})}
	got, err := s.Shrink(ctx, failing())
	require.NoError(t, err, "what has been found so far will do")
	require.Equal(t, schedule, got.Config.Schedule)
}

func TestShrinkSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	fine := failing()
	fine.Summary = &simtest.Summary{Summary: harness.Summary{Verdict: checker.OK}}
	_, err := (&Shrinker{}).Shrink(t.Context(), fine)
	require.EqualError(t, err, "the run ended OK: only one that failed can be made smaller")
	require.True(t, simtest.IsUsage(err))

	broken := errors.New("no space left")
	s := &Shrinker{Run: func(context.Context, []simtest.Config, func(*simtest.Summary) bool) (int, *simtest.Summary, error) {
		return 0, nil, broken
	}}
	_, err = s.Shrink(t.Context(), failing())
	require.ErrorIs(t, err, broken)
}
