package driver

import (
	"context"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/world"
)

// fate is a system whose futures fail with a probability that depends on their time.
type fate func(at time.Duration) (probability float64)

// Run implements harness.Executor.
func (f fate) Run(_ context.Context, c harness.Config) (*harness.Summary, error) {
	if rand.New(rand.NewPCG(c.Seed, c.Future.Seed)).Float64() >= f(time.Duration(c.Future.At)) {
		return &harness.Summary{Verdict: checker.OK}, nil
	}
	return failureAt(fatalAt), nil
}

// failureAt returns the summary of a run that fails at the given time.
func failureAt(at time.Duration) *harness.Summary {
	s := &harness.Summary{Verdict: checker.FAIL, Kind: "lost write"}
	s.Times.Failure = world.Time(at)
	return s
}

// fatalAt is the time of the failure of a fate.
const fatalAt = 40 * time.Second

// search returns the futures of a run with the given seed.
func (f fate) search(t *testing.T, seed uint64, workers int) *report.Futures {
	return searchFuturesOf(t, f, seed, workers)
}

// searchFuturesOf is like fate.search, for any system.
func searchFuturesOf(t *testing.T, system harness.Executor, seed uint64, workers int) *report.Futures {
	d := &Driver{Executor: system, Workers: workers, Console: NewConsole(io.Discard)}
	failed := failureAt(fatalAt)
	failed.Config = harness.Config{Seed: seed}.WithDefaults()
	futures, err := d.searchFutures(t.Context(), failed, futuresMax)
	require.NoError(t, err)
	require.LessOrEqual(t, len(futures.Tried), futuresMax)
	return futures
}

func TestLongRunsGetFewerFutures(t *testing.T) {
	t.Parallel()
	for events, want := range map[uint64]int{futureEventsMax / futuresMin: futuresMin, futureEventsMax: 0} {
		runs := 0
		system := fate(func(at time.Duration) float64 {
			runs++
			return doomedFrom(time.Second, 0)(at)
		})
		d := &Driver{Executor: system, Workers: 1, Stdout: io.Discard, Console: NewConsole(io.Discard)}
		failed := failureAt(fatalAt)
		failed.Config = harness.Config{}.WithDefaults()
		failed.TraceHash = "1"
		failed.Events = events
		d.printNoReturn(t.Context(), failed)
		require.Equal(t, want, runs)
	}
}

// doomedFrom returns a fate that is certain from a time on, and has the given probability before.
func doomedFrom(cause time.Duration, before float64) fate {
	return func(at time.Duration) float64 {
		if at >= cause {
			return 1
		}
		return before
	}
}

func TestPointOfNoReturn(t *testing.T) {
	t.Parallel()
	for _, lead := range []time.Duration{0, 3 * time.Millisecond, 250 * time.Millisecond, 7 * time.Second, 39 * time.Second} {
		cause := fatalAt - lead
		from, to := doomedFrom(cause, 0).search(t, 1 /* seed */, 1 /* workers */).NoReturn()
		require.Less(t, from, world.Time(cause))
		require.GreaterOrEqual(t, to, world.Time(cause))
		require.LessOrEqual(t, to.Sub(from), noReturnPrecision, lead)
	}
}

// TestPointOfNoReturnDespiteBadLuck has futures that often fail although they could escape.
func TestPointOfNoReturnDespiteBadLuck(t *testing.T) {
	t.Parallel()
	const cause = 37 * time.Second
	near := 0
	for seed := range uint64(50) {
		futures := doomedFrom(cause, 0.2).search(t, seed+1, 1 /* workers */)
		require.Equal(t, futures, doomedFrom(cause, 0.2).search(t, seed+1, 2 /* workers */))
		if _, to := futures.NoReturn(); to.Sub(world.Time(cause)).Abs() <= 100*time.Millisecond {
			near++
		}
	}
	require.GreaterOrEqual(t, near, 40)
}

// TestUnconfirmedPointIsMarked uses futures that mostly fail anyway, so that few escapes lead the search.
func TestUnconfirmedPointIsMarked(t *testing.T) {
	t.Parallel()
	describe := func(f fate, seed uint64) string {
		return describeNoReturn(&harness.Summary{Futures: f.search(t, seed, 1 /* workers */)})
	}
	const mark = "too few to confirm"
	require.NotContains(t, describe(doomedFrom(37*time.Second, 0), 1), mark)
	var all string
	for seed := range uint64(10) {
		all += describe(doomedFrom(37*time.Second, 0.6), seed+1)
	}
	require.Contains(t, all, mark)
}

func TestFailureThatIsAlwaysInevitable(t *testing.T) {
	t.Parallel()
	require.Contains(t, doomedFrom(0, 0).search(t, 1 /* seed */, 1 /* workers */).String(), "none; all ")
}

// recurringBug is a system that always fails. From the time of its cause on, it does so at fatalAt.
type recurringBug struct{ cause time.Duration }

// Run implements harness.Executor.
func (b recurringBug) Run(_ context.Context, c harness.Config) (*harness.Summary, error) {
	if time.Duration(c.Future.At) < b.cause {
		return failureAt(fatalAt + time.Second), nil
	}
	return failureAt(fatalAt), nil
}

func TestPointOfNoReturnOfRecurringBug(t *testing.T) {
	t.Parallel()
	const cause = 38 * time.Second
	futures := searchFuturesOf(t, recurringBug{cause: cause}, 1 /* seed */, 1 /* workers */)
	_, to := futures.NoReturn()
	require.InDelta(t, cause.Seconds(), to.Seconds(), 0.1)
	require.Contains(t, futures.String(), "earlier futures failed too, but at other times")
}
