package driver_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/driver/cli"
)

// countingBuild returns a build whose counts depend much on the seed, and somewhat on the salt. factors
// multiplies those of some kinds.
func countingBuild(salt uint64, factors map[string]float64) fakeExecutor {
	return func(_ context.Context, c harness.Config, s *harness.Summary) error {
		settings := rand.New(rand.NewPCG(c.Seed, 0))
		timing := rand.New(rand.NewPCG(c.Seed, salt))
		s.Counts = map[string]uint64{}
		for _, kind := range []string{"heartbeat", "append", "vote", "snapshot", "lookup"} {
			factor, isChanged := factors[kind]
			if !isChanged {
				factor = 1
			}
			s.Counts[kind] = uint64(factor * (100 + 5000*settings.Float64()) * (0.8 + 0.4*timing.Float64()))
		}
		s.Counts["rare"] = uint64(timing.IntN(10) / 9)
		return nil
	}
}

func TestChangedRatesAreReported(t *testing.T) {
	t.Parallel()
	change := countingBuild(1, map[string]float64{"heartbeat": 2, "vote": 0.5, "snapshot": 0, "lookup": 1.3})
	code, out := compare(t, change, countingBuild(2, nil), "-seeds=20")
	require.Equal(t, cli.ExitOK, code, "a rate is no failure")
	require.Contains(t, out, "compared with main in 20 runs, the rates of 3 of 8 kinds")
	require.Regexp(t, `rate of heartbeat: (1\.9|2|2\.1)x, from \d+ to \d+ per run`, out)
	require.Regexp(t, `rate of vote: 0\.[45]`, out)
	require.Contains(t, out, "rate of snapshot: dropped to zero")
}

func TestNoiseIsNoChangeOfRates(t *testing.T) {
	t.Parallel()
	for salt := range uint64(20) {
		_, out := compare(t, countingBuild(salt+2, nil), countingBuild(1, nil), "-seeds=50")
		require.Contains(t, out, "the rates of 0 of 8 kinds")
	}
}

func TestFewRunsHaveNoRates(t *testing.T) {
	t.Parallel()
	_, out := compare(t, countingBuild(1, nil), countingBuild(2, nil), "-seeds=3")
	require.Contains(t, out, "rates of events were not compared with main: that needs 10 runs that are OK")
}
