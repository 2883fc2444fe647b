package runner

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

const schedule = `+0.500s for 1.000s partition isolate(store(1))
+1.000s for 0.800s kill store(2)
+1.500s split region(0)
+2.000s for 1.000s kill all
+6.000s merge region(0) left
`

// noFaults is the text of an empty plan. Without a text, the seed would generate a plan.
var noFaults = nemesis.Plan{}.String()

func failingSummary() *runs.Summary {
	cfg := simtest.Config{
		Workload: "register", Seed: 7, Duration: 10 * time.Second, Stores: 5, Replicas: 3, Regions: 4, Clients: 8,
		Nemesis: []string{"partition", "kill", "split", "merge"}, Schedule: schedule,
	}
	return &runs.Summary{Verdict: checker.FAIL, Kind: "linearizability", Config: cfg.Encode(), Schedule: schedule}
}

// failedAfter returns the times of a run that fails d after the start of its faults.
func failedAfter(d time.Duration) runs.Times {
	const start = world.Time(time.Second)
	return runs.Times{FaultsStart: start, Failure: start.Add(d)}
}

// fakeExecutor is a runs.Executor backed by a function that returns a run's failure kind, or ""
// if the run passes.
type fakeExecutor func(simtest.Config, nemesis.Schedule) string

func (f fakeExecutor) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	cfg, err := simtest.Decode(c)
	if err != nil {
		return nil, err
	}
	s, err := nemesis.ParseSchedule(cfg.Schedule)
	if kind := f(cfg, s); kind != "" {
		return &runs.Summary{Verdict: checker.FAIL, Kind: kind}, err
	}
	return &runs.Summary{Verdict: checker.OK}, err
}

// shrink returns the configuration of the smallest run that fails like from.
func (f fakeExecutor) shrink(ctx context.Context, from *runs.Summary) (simtest.Config, error) {
	small, err := (&search.Searcher{Executor: f, Workers: 1, Passes: simtest.Passes}).Shrink(ctx, from, time.Hour)
	if err != nil {
		return simtest.Config{}, err
	}
	return simtest.Decode(small.Config)
}

func hasFault(s nemesis.Schedule, text string) bool {
	for _, e := range s {
		if fault.Text(e.Fault) == text {
			return true
		}
	}
	return false
}

// TestShrinkToMinimalConfig checks that a failure that needs a kill, two clients, a bad disk and
// 3 s shrinks to exactly that.
func TestShrinkToMinimalConfig(t *testing.T) {
	t.Parallel()
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		for _, p := range cfg.Defaults {
			if p == "disk" {
				return ""
			}
		}
		if hasFault(s, "kill all") && cfg.Clients >= 2 && cfg.Duration >= 3*time.Second {
			return "linearizability"
		}
		return ""
	})
	got, err := s.shrink(t.Context(), failingSummary())
	require.NoError(t, err)
	c := got
	require.Regexp(t, `^\S+ for 0.020s kill all\n$`, c.Schedule)
	require.Equal(t, 2, c.Clients)
	require.Equal(t, 1, c.Regions)
	require.Equal(t, 3, c.Stores)
	require.Less(t, c.Duration, 4*time.Second)
	require.ElementsMatch(t, []string{
		"net",
		"clocks",
		"hibernate",
		"reads",
		"rpc",
		"buffers",
		"sizes",
		"pd",
	}, c.Defaults)
	require.Zero(t, c.SecondSeed, "no other second seed was needed")
}

// TestShrinkRemovesPrefix checks that shrinking moves a late failure to the start of the
// run, and keeps a fault that is active at that point.
func TestShrinkRemovesPrefix(t *testing.T) {
	t.Parallel()
	from := failingSummary()
	from.Config.Duration = time.Minute
	from.Schedule = "+0.500s for 1.000s kill all\n+20.000s for 30.000s kill store(2)\n+45.500s split region(0)\n"
	tries := 0
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		tries++
		if hasFault(s, "kill store(2)") && hasFault(s, "split region(0)") {
			return "linearizability"
		}
		return ""
	})
	got, err := s.shrink(t.Context(), from)
	require.NoError(t, err)
	require.Regexp(t, `^\+0.000s for 0.0\d+s kill store\(2\)\n\+0.0\d+s split region\(0\)\n$`, got.Schedule)
	require.Less(t, got.Duration, 2*time.Second)
	require.Less(t, tries, 300)
}

// TestShrinkUsesFailureTime checks that shrinking immediately ends the run shortly after its
// failure, and removes all faults that had not begun in one attempt.
func TestShrinkUsesFailureTime(t *testing.T) {
	t.Parallel()
	from := failingSummary()
	from.Times = failedAfter(2000500 * time.Microsecond)
	from.VirtualS = from.Times.Failure.Seconds()
	from.Faults = []world.FaultRecord{
		{Entry: 0, Skipped: "no leader"},
		{Entry: 1, TookEffect: true},
		{Entry: 2, Skipped: "no leader"},
		{Entry: 3, TookEffect: true},
	}
	const shortlyAfter = 2251 * time.Millisecond
	var steps []int // the sequence numbers of the failing runs
	tried := 0
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		tried++
		if cfg.Duration == shortlyAfter && len(s) == 2 && hasFault(s, "kill store(2)") && hasFault(s, "kill all") {
			steps = append(steps, tried)
			return "linearizability"
		}
		return ""
	})
	got, err := s.shrink(t.Context(), from)
	require.NoError(t, err)
	require.LessOrEqual(t, steps[0], 2, "only the run without any fault comes first")
	require.Equal(t, shortlyAfter, got.Duration)
	require.Equal(t, 2, strings.Count(got.Schedule, "\n"), got.Schedule)
}

// TestShrinkSkipsHealing checks that shrinking skips healing if the failure occurs during
// the faults, and drops all faults if the failure occurs only after healing.
func TestShrinkSkipsHealing(t *testing.T) {
	t.Parallel()
	early := failingSummary()
	early.Times = failedAfter(1800 * time.Millisecond)
	healed := 0
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		if !cfg.Unhealed {
			healed++
			require.Empty(t, s, "healing is tried only without faults")
		}
		if hasFault(s, "kill store(2)") {
			return "linearizability"
		}
		return ""
	})
	got, err := s.shrink(t.Context(), early)
	require.NoError(t, err)
	require.True(t, got.Unhealed)
	require.Less(t, healed, 20)

	tries := 0
	s = fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		tries++
		if cfg.Unhealed {
			return ""
		}
		return "linearizability"
	})
	got, err = s.shrink(t.Context(), failingSummary())
	require.NoError(t, err)
	require.False(t, got.Unhealed)
	require.Equal(t, noFaults, got.Schedule)
	require.Equal(t, runs.DurationMin, got.Duration)
	require.Less(t, tries, 10)
}

// TestShrinkKeepsTheKind checks that shrinking rejects runs that fail in a different way.
func TestShrinkKeepsTheKind(t *testing.T) {
	t.Parallel()
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		if cfg.Clients < 8 {
			return "two leaders in one term"
		}
		return "linearizability"
	})
	got, err := s.shrink(t.Context(), failingSummary())
	require.NoError(t, err)
	require.Equal(t, 8, got.Clients)
	require.Equal(t, noFaults, got.Schedule, "the failure needs no fault")
}

// TestShrinkRecoveryFailure checks that all failures to recover count as one kind, whichever
// check detects them first.
func TestShrinkRecoveryFailure(t *testing.T) {
	t.Parallel()
	from := failingSummary()
	from.Kind = known.KindNoRecovery
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		switch {
		case !hasFault(s, "kill all"):
			return ""
		case cfg.Clients == 1:
			return known.KindNoRecovery
		case cfg.Clients%2 == 0:
			return known.KindNoRecovery
		default:
			return "linearizability"
		}
	})
	got, err := s.shrink(t.Context(), from)
	require.NoError(t, err)
	require.Equal(t, 1, got.Clients)
	require.Equal(t, 1, strings.Count(got.Schedule, "\n"), got.Schedule)
}

// TestShrinkTriesSecondSeeds checks that shrinking changes the second seed if a smaller run fails
// only with another one.
func TestShrinkTriesSecondSeeds(t *testing.T) {
	t.Parallel()
	s := fakeExecutor(func(cfg simtest.Config, s nemesis.Schedule) string {
		if cfg.Clients == 8 || cfg.SecondSeed > 0 {
			return "linearizability"
		}
		return ""
	})
	got, err := s.shrink(t.Context(), failingSummary())
	require.NoError(t, err)
	require.Equal(t, 1, got.Clients)
	require.Positive(t, got.SecondSeed)
}

func TestShrinkCancellation(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	s := fakeExecutor(func(cfg simtest.Config, _ nemesis.Schedule) string {
		if cfg.Clients < 8 {
			cancel()
		}
		return ""
	})
	got, err := s.shrink(ctx, failingSummary())
	require.NoError(t, err, "cancellation returns the best result so far")
	require.Equal(t, schedule, got.Schedule)
}

func TestShrinkReportsErrors(t *testing.T) {
	t.Parallel()
	from := failingSummary()
	from.Config.Options["nodes"] = "500"
	_, err := fakeExecutor(nil).shrink(t.Context(), from)
	require.ErrorContains(t, err, "-nodes=500")
}
