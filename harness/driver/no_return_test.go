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

// fate is a system whose futures fail with a probability that depends on the time of their branch.
type fate func(branch time.Duration) (probability float64)

// Run implements harness.Executor.
func (f fate) Run(_ context.Context, c harness.Config) (*harness.Summary, error) {
	_, branches := c.CutBranches()
	if rand.New(rand.NewPCG(c.Seed, branches[0].Seed)).Float64() >= f(branches[0].Time.At) {
		return &harness.Summary{Verdict: checker.OK}, nil
	}
	return &harness.Summary{Verdict: checker.FAIL, Failures: findingsOf("lost write")}, nil
}

// fatalAt is the time of the failure of a fate.
const fatalAt = 40 * time.Second

// search returns the futures of a run with the given seed.
func (f fate) search(t *testing.T, seed uint64, workers int) *report.Futures {
	d := &Driver{Executor: f, Workers: workers, Console: NewConsole(io.Discard)}
	failed := &harness.Summary{Verdict: checker.FAIL, Failures: findingsOf("lost write")}
	failed.Config = harness.Config{Seed: seed}.WithDefaults()
	failed.Times.Failure = world.Time(fatalAt)
	futures, err := d.searchFutures(t.Context(), failed)
	require.NoError(t, err)
	require.LessOrEqual(t, len(futures.Tried), futuresMax)
	return futures
}

// doomedFrom returns a fate that is certain from a time on, and has the given probability before.
func doomedFrom(cause time.Duration, before float64) fate {
	return func(branch time.Duration) float64 {
		if branch >= cause {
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

func TestFailureThatIsAlwaysInevitable(t *testing.T) {
	t.Parallel()
	require.Contains(t, doomedFrom(0, 0).search(t, 1 /* seed */, 1 /* workers */).String(), "none; all ")
}
