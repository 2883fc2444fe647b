package shrink_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/shrink"
	"ordeal/nemesis"
	"ordeal/world"
)

// config is the configuration of a system with a number of shards.
type config struct {
	shrink.Common
	shards int
}

func (c config) has(fault string) bool {
	return slices.ContainsFunc(c.Schedule, func(e nemesis.Entry) bool { return nemesis.Text(e.Fault) == fault })
}

// opCount returns an operation count of one per client and millisecond.
func opCount(c shrink.Common) int { return int(c.Duration.Milliseconds()) * c.Clients }

// newFakeShrinker returns a shrinker with fake runs, which fail if fails returns true.
func newFakeShrinker(fails func(config) bool) *shrink.Shrinker[config, shrink.Outcome] {
	return &shrink.Shrinker[config, shrink.Outcome]{
		Run: func(ctx context.Context, configs []config, fits func(*shrink.Outcome) bool) (int, *shrink.Outcome, error) {
			for i, c := range configs {
				if ctx.Err() != nil {
					break
				}
				o := shrink.Outcome{Failed: fails(c), Kind: "stale read", Ops: opCount(c.Common)}
				if fits(&o) {
					return i, &o, nil
				}
			}
			return 0, nil, nil
		},
		With:    func(c config, common shrink.Common) config { c.Common = common; return c },
		Outcome: func(o *shrink.Outcome) shrink.Outcome { return *o },
		Passes: []shrink.Pass[config]{{
			Parts: func(c config) int { return c.shards - 1 },
			Smaller: func(c config, n int) []config {
				c.shards -= n
				return []config{c}
			},
		}},
	}
}

func mustShrink(t *testing.T, s *shrink.Shrinker[config, shrink.Outcome], schedule string, d time.Duration) config {
	t.Helper()
	faults, err := nemesis.ParseSchedule(schedule)
	require.NoError(t, err)
	all := shrink.Common{Duration: d, Clients: 5, Schedule: faults}
	first := shrink.Outcome{Failed: true, Kind: "stale read", Ops: opCount(all)}
	best, err := s.Shrink(t.Context(), shrink.Found[config, shrink.Outcome]{Config: config{all, 16}, Summary: &first}, all)
	require.NoError(t, err)
	return best.Config
}

// TestShrinkKeepsRequiredParts checks that a bug that requires a partition, two clients and three
// shards shrinks to exactly that.
func TestShrinkKeepsRequiredParts(t *testing.T) {
	t.Parallel()
	var shards []int
	s := newFakeShrinker(func(c config) bool { return c.has("partition isolate(store(1))") && c.Clients >= 2 && c.shards >= 3 })
	s.OnProgress = func(_ int, best shrink.Found[config, shrink.Outcome]) {
		shards = append(shards, best.Config.shards)
	}
	got := mustShrink(t, s, `
		+0.500s for 1.000s kill all
		+2.000s for 1.000s partition isolate(store(1))
		+4.000s for 1.000s kill store(2)`, 6*time.Second)
	require.Len(t, got.Schedule, 1)
	require.Less(t, got.Schedule[0].For, 50*time.Millisecond)
	require.Equal(t, 2, got.Clients)
	require.Equal(t, 3, got.shards)
	require.Equal(t, shrink.DurationMin, got.Duration)
	require.Zero(t, got.SecondSeed, "the second seed is unchanged")
	require.Subset(t, shards, []int{16, 3}, "progress is reported")
}

// TestShrinkTriesSecondSeeds checks that a run that fails only with some second seeds keeps one of
// them.
func TestShrinkTriesSecondSeeds(t *testing.T) {
	t.Parallel()
	s := newFakeShrinker(func(c config) bool { return c.SecondSeed == 2 })
	got := mustShrink(t, s, "+0.500s for 1.000s kill all\n", 6*time.Second)
	require.Equal(t, uint64(2), got.SecondSeed)
	require.Empty(t, got.Schedule)
}

// TestShrinkEndsWithALongFault checks that the search terminates if the failure requires one very
// long fault.
func TestShrinkEndsWithALongFault(t *testing.T) {
	t.Parallel()
	runs := 0
	s := newFakeShrinker(func(c config) bool {
		runs++
		return c.has("partition isolate(store(1))") && c.Duration >= 25*time.Second
	})
	run := s.Run
	s.Run = func(ctx context.Context, configs []config, fits func(*shrink.Outcome) bool) (int, *shrink.Outcome, error) {
		if runs > 1000 {
			return 0, nil, errors.New("the search does not terminate")
		}
		return run(ctx, configs, fits)
	}
	got := mustShrink(t, s, "+0.500s for 28.000s partition isolate(store(1))\n+29.000s for 0.100s kill store(2)\n", 30*time.Second)
	require.Len(t, got.Schedule, 1)
	require.Less(t, got.Duration, 29*time.Second)
}

// TestShrinkFindsTheCulprit checks that one culprit among many faults is found cheaply by trying
// single faults in short runs.
func TestShrinkFindsTheCulprit(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for i := range 80 {
		fault := "kill store(2)"
		if i%8 == 3 {
			fault = "partition isolate(store(1))"
		}
		fmt.Fprintf(&all, "+%d.%03ds for 0.900s %s\n", i/8, i%8*125, fault)
	}
	runs, ops := 0, 0
	s := newFakeShrinker(func(c config) bool {
		runs, ops = runs+1, ops+opCount(c.Common)
		return c.has("partition isolate(store(1))")
	})
	got := mustShrink(t, s, all.String(), 10*time.Second)
	require.Len(t, got.Schedule, 1)
	require.Equal(t, 1, got.Clients)
	require.LessOrEqual(t, got.Duration, 100*time.Millisecond)
	require.Less(t, runs, 150)
	require.Less(t, ops, 3*5*10_000, "the search costs less than three original runs")
}

// TestShrinkEndsWithoutOperations checks that the search terminates if the run has no operations.
func TestShrinkEndsWithoutOperations(t *testing.T) {
	t.Parallel()
	runs := 0
	s := newFakeShrinker(func(config) bool { runs++; return true })
	s.Outcome = func(o *shrink.Outcome) shrink.Outcome { o.Ops = 0; return *o }
	got := mustShrink(t, s, "+0.500s for 1.000s kill all\n", 6*time.Second)
	require.Empty(t, got.Schedule)
	require.Less(t, runs, 50)
}

// TestShrinkRemovesIneffectiveFaults checks that ineffective faults are removed even if the
// deadline has already passed.
func TestShrinkRemovesIneffectiveFaults(t *testing.T) {
	t.Parallel()
	const struck, idle = "partition isolate(store(1))", "kill all"
	s := newFakeShrinker(func(c config) bool { return c.has(struck) })
	schedule, err := nemesis.ParseSchedule("+0.100s for 0.100s " + struck + "\n+0.200s for 0.100s " + idle)
	require.NoError(t, err)
	all := shrink.Common{Duration: time.Second, Clients: 5, Schedule: schedule}
	first := shrink.Outcome{Failed: true, Kind: "stale read", Ops: opCount(all), EndS: 1,
		Faults: []world.FaultRecord{{Fault: struck, TookEffect: true}, {Fault: idle}}}
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	best, err := s.Shrink(ctx, shrink.Found[config, shrink.Outcome]{Config: config{all, 16}, Summary: &first}, all)
	require.NoError(t, err)
	require.Len(t, best.Config.Schedule, 1)
	require.True(t, best.Config.has(struck))
}

func TestShrinkStopsAtFirstError(t *testing.T) {
	t.Parallel()
	s, calls, broken := newFakeShrinker(nil), 0, errors.New("disk is full")
	s.Run = func(context.Context, []config, func(*shrink.Outcome) bool) (int, *shrink.Outcome, error) {
		calls++
		return 0, nil, broken
	}
	all := shrink.Common{Duration: time.Second, Clients: 5}
	_, err := s.Shrink(t.Context(), shrink.Found[config, shrink.Outcome]{Config: config{all, 16}, Summary: &shrink.Outcome{Failed: true}}, all)
	require.ErrorIs(t, err, broken)
	require.Equal(t, 1, calls)
}
