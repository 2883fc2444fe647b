package search_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// buggyBuild is a build whose runs have the failures that the function names. Those that start with "no"
// are liveness failures, and one in parentheses is a known one. The text after a comma is the failure's part.
type buggyBuild func(c runs.Config) []string

// Run implements runs.Executor.
func (b buggyBuild) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	s := &runs.Summary{Verdict: checker.OK, VirtualS: 10, Events: 100, ProcessorS: 0.2}
	for _, name := range b(c) {
		f := known.Failure{Follows: strings.HasPrefix(name, "no ")}
		f.Name = name
		f.Status = known.StatusNew
		if strings.HasPrefix(name, "(") {
			f.Status = known.StatusKnown
		}
		f.Symptom, _, _ = strings.Cut(strings.Trim(name, "()"), ",")
		s.Verdict = checker.FAIL
		s.Failures = append(s.Failures, f)
		s.Kind = s.Failures[0].Symptom
	}
	return s, nil
}

// always returns a build whose runs all have the same failures.
func always(failures ...string) buggyBuild { return func(runs.Config) []string { return failures } }

// inAttempts returns a build that has failures only in the attempts of cases, and never with a plain seed.
func inAttempts(failures ...string) buggyBuild {
	return func(c runs.Config) []string {
		if c.SecondSeed == 0 {
			return nil
		}
		return failures
	}
}

// sometimes returns a build that has a failure in one of n runs.
func sometimes(n int, salt uint64, failure string) buggyBuild {
	return func(c runs.Config) []string {
		if rand.New(rand.NewPCG(c.Seed+salt<<32, c.SecondSeed)).IntN(n) != 0 {
			return nil
		}
		return []string{failure}
	}
}

// compare searches a change with -base, and returns the exit code and the output.
func compare(t *testing.T, change, base runs.Executor, args ...string) (int, string) {
	d, out := newSearcher(harness.Config{Files: runs.Files{Out: t.TempDir()}})
	d.Executor = change
	d.Base = base
	d.Workers = 1
	code := d.Main(append(args, "-base=main", "-shrink=5s", "-keep=0"))
	return code, strings.Join(strings.Fields(out.String()), " ")
}

func TestEachFailureOfARunNeedsEvidenceOnTheBase(t *testing.T) {
	t.Parallel()
	secondOnlyWithSeeds := func(c runs.Config) []string {
		if c.SecondSeed != 0 {
			return []string{"panic"}
		}
		return []string{"panic", "lost write"}
	}
	for name, c := range map[string]struct {
		change, base buggyBuild
		code         int
		output       string
	}{
		"both on base": {
			always("panic", "lost write"), always("lost write", "panic"), cli.ExitOK, "the recorded seed had",
		},
		"both in one attempt": {
			always("panic", "lost write"), inAttempts("panic", "lost write"), cli.ExitOK, "an earlier attempt had",
		},
		"first is new":   {always("panic", "lost write"), always(), cli.ExitFail, "panic: it is new"},
		"second is new":  {always("panic", "lost write"), always("panic"), cli.ExitFail, "lost write: it counts as new"},
		"second is rare": {secondOnlyWithSeeds, always("panic"), cli.ExitFail, "lost write: it counts as new"},
		"outage is new":  {always("panic", "no reads"), always("panic"), cli.ExitFail, "no reads: it counts as new"},
		"another outage": {always("no reads"), always("no writes"), cli.ExitOK, "no reads: it is not new"},
		"second is known": {
			always("panic", "(lost write)"), always("panic"), cli.ExitOK, "panic: it is not new",
		},
		"known on base": {always("no reads"), always("(no reads)"), cli.ExitFail, "it counts as new"},
		"another part": {
			always("diverged, of members"), always("diverged, of users"), cli.ExitFail, "only in a similar way",
		},
	} {
		code, output := compare(t, c.change, c.base, "-seeds=1")
		require.Equal(t, c.code, code, "%s: %s", name, output)
		require.Contains(t, output, c.output, name)
	}
}

// TestConsequenceOfAnOldFailureIsNotExcusedAlone lets a new failure accompany an old one for a while.
func TestConsequenceOfAnOldFailureIsNotExcusedAlone(t *testing.T) {
	t.Parallel()
	change := buggyBuild(func(c runs.Config) []string {
		switch {
		case c.SecondSeed != 0:
			return []string{"panic"}
		case c.Seed <= 4:
			return []string{"panic", "lost write"}
		}
		return []string{"lost write"}
	})
	code, output := compare(t, change, always("panic"), "-seeds=6")
	require.Equal(t, cli.ExitFail, code, output)
	require.Equal(t, 6, strings.Count(output, "lost write: it counts as new"))
}

func TestFailureThatTheChangeMakesFrequentIsNew(t *testing.T) {
	t.Parallel()
	code, output := compare(t, always("lost write"), sometimes(5, 1, "lost write"), "-seeds=30")
	require.Equal(t, cli.ExitFail, code, output)
	require.Regexp(t, `it counts as new, because (\d+) of \d+ runs had it, but only \d of their seeds do on main`, output)

	code, output = compare(t, sometimes(3, 2, "lost write"), sometimes(3, 1, "lost write"), "-seeds=12")
	require.Equal(t, cli.ExitOK, code, output)
	require.Equal(t, 5, strings.Count(output, "it is not new"), "each failure needs its own evidence")
}

// TestEveryFailureIsCompared uses a base that lacks only the failure of the seventh seed.
func TestEveryFailureIsCompared(t *testing.T) {
	t.Parallel()
	base := buggyBuild(func(c runs.Config) []string {
		if c.Seed == 7 {
			return nil
		}
		return []string{"panic"}
	})
	code, output := compare(t, always("panic"), base, "-seeds=8")
	require.Equal(t, cli.ExitFail, code, output)
	require.Equal(t, 8, strings.Count(output, "looking for the failure"))
}

// brokenBuild fails to perform the runs that the function selects, and passes the others.
type brokenBuild func(c runs.Config) bool

// Run implements runs.Executor.
func (b brokenBuild) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	if b(c) {
		return nil, runs.Usagef("no executable")
	}
	return always().Run(ctx, c)
}

func TestErrorOfTheBaseExcusesNothing(t *testing.T) {
	t.Parallel()
	for want, base := range map[string]brokenBuild{
		"of an error on main: no executable":           func(runs.Config) bool { return true },
		"the comparison did not finish: no executable": func(c runs.Config) bool { return c.SecondSeed != 0 },
	} {
		code, output := compare(t, always("panic"), base, "-seeds=1")
		require.Equal(t, cli.ExitFail, code, output)
		require.Contains(t, output, "it counts as new, because "+want)
	}
}

func TestStatusOnBaseIsSaved(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	code, output := compare(t, always("panic", "(stale read)"), always("panic"), "-seeds=1", "-out="+out)
	require.Equal(t, cli.ExitOK, code, output)
	s, err := runs.ReadSummary(out + "/register-1")
	require.NoError(t, err)
	var statuses []known.Status
	for _, f := range s.Failures {
		statuses = append(statuses, f.Status)
	}
	require.Equal(t, []known.Status{known.StatusOnBase, known.StatusKnown}, statuses)
}

// countingBuild returns a build whose counts depend much on the seed, and somewhat on the salt. factors
// multiplies those of some kinds.
func countingBuild(salt uint64, factors map[string]float64) fakeExecutor {
	return func(_ context.Context, c runs.Config, s *runs.Summary) error {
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
