package runner

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// failedRun and fineRun are what a night counts.
func failedRun(kind string) *simtest.Summary {
	return &simtest.Summary{Summary: harness.Summary{Workload: "register", Verdict: checker.FAIL, Kind: kind}}
}

func fineRun() *simtest.Summary {
	return &simtest.Summary{Summary: harness.Summary{Workload: "register", Verdict: checker.OK}}
}

// A failure that took 40 runs to find counts as fixed after 120 without it, and is news when it comes back.
func TestFailuresBecomeKnownAndFixed(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, err := someNight(t, 0).newState(now)
	require.NoError(t, err)
	fine := func(runs int) {
		for range runs {
			s.count(fineRun())
		}
	}
	fail := func() (news bool) {
		g := s.group(failedRun("stale read"), now)
		news = s.met(g, time.Minute)
		s.count(failedRun("stale read"))
		return news
	}
	fine(39)
	require.True(t, fail())
	g := s.Groups[0]
	require.Equal(t, FailureNew, s.status(g))
	require.Equal(t, uint64(40), g.Gap)
	s.Nights++
	s.begin(now)
	require.Equal(t, FailureKnown, s.status(g))
	require.False(t, fail())
	fine(119)
	require.Equal(t, FailureKnown, s.status(g))
	fine(1)
	require.Equal(t, FailureFixed, s.status(g))
	require.Equal(t, "not met in 120 runs, after it took 40 to find", g.Fixed)
	require.True(t, fail(), "it is back")
	require.Equal(t, FailureNew, s.status(g))
	require.Equal(t, pastNight{Begun: now, Runs: 40, New: 1, FoundS: 60}, s.Past[0])
	require.Equal(t, pastNight{Begun: now, Runs: 122, New: 1, Known: 1, Fixed: 1, FoundS: 60}, s.Past[1])
	for range nightsMax + 5 {
		s.begin(now)
	}
	require.Len(t, s.Past, nightsMax)
}

// The next night tries again what failed, and tells nobody of what is known.
func TestNextNightTriesFailuresAgain(t *testing.T) {
	t.Parallel()
	n := someNight(t, 1)
	n.Workloads = n.Workloads[:1]
	n.Seed = seedViolation
	told := filepath.Join(t.TempDir(), "told")
	n.Notify = `echo "$ORDEAL_KIND" >> '` + told + `'; cat >> '` + told + `'`
	sum := spend(t, t.Context(), n)
	require.Equal(t, FailureNew, sum.Failures[0].Status)
	text, err := os.ReadFile(told)
	require.NoError(t, err)
	kind, object, _ := strings.Cut(string(text), "\n")
	require.Equal(t, "a stale read of #", kind)
	var got notification
	require.NoError(t, json.Unmarshal([]byte(object), &got), "it was told once")
	require.Equal(t, kind, got.Kind)
	require.Contains(t, got.Replay, "replay")

	// Whoever mends the bug gets an OK from the run that showed it.
	dir := filepath.Join(n.Out, sum.Failures[0].Dir)
	cfg, recorded, err := simtest.ReadConfig(dir)
	require.NoError(t, err)
	recorded.Seed, recorded.Flags = seedOK, cfg.Flags()
	require.NoError(t, harness.WriteSummary(dir, recorded))
	n.Runs = 1
	state, err := n.openState(time.Now())
	require.NoError(t, err)
	state.Next, state.NightFrom = 100, 100 // a seed that ends OK
	pool, keep := nightPools(fakeBinary(t))
	sum, err = n.run(t.Context(), quietConsole(t), pool, keep, state)
	require.NoError(t, err)
	require.Equal(t, FailureFixed, sum.Failures[0].Status)
	require.Equal(t, "its run ends OK now", sum.Failures[0].Fixed)
	require.Equal(t, checker.OK, sum.Verdict)
	again, err := os.ReadFile(told)
	require.NoError(t, err)
	require.Equal(t, text, again, "nobody is told of what is known")
	page, err := os.ReadFile(filepath.Join(n.Out, NightIndexFile))
	require.NoError(t, err)
	require.Contains(t, string(page), `<tr class="fixed">`)
}
