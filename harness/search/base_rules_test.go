package search

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// statusesOf returns the statuses of a run's findings.
func statusesOf(s *runs.Summary) []known.Status {
	return xslices.Map(s.Failures, func(f known.Failure) known.Status { return f.Status })
}

// compareLoss compares n runs of a search with the base. Both builds always lose a write. It returns the last
// run, and the output.
func compareLoss(t *testing.T, n int, wall bool, runDir string) (sum *runs.Summary, output string) {
	d := searcherOf(failsWhen("new", anyRun, "loss"))
	var console bytes.Buffer
	d.Console = NewConsole(&console)
	d.Wall = wall
	d.Base = failsWhen("base", isAttempt, "loss")
	s := newSearch(d, new(Results), Hooks{})
	for range n {
		var err error
		sum, err = d.Run(t.Context(), d.Config)
		require.NoError(t, err)
		sum.RunDir = runDir
		s.compareWithBase(t.Context(), sum)
	}
	return sum, console.String()
}

func TestRatesAreNotComparedInRealTime(t *testing.T) {
	t.Parallel()
	sum, output := compareLoss(t, 30, true /* wall */, "" /* runDir */)
	require.Equal(t, []known.Status{known.StatusOnBase}, statusesOf(sum), output)
}

func TestSummaryThatCannotBeUpdatedIsReported(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, inRealTime, "loss").withCase(lossCase(40))
	_, output := compareLoss(t, 1, true /* wall */, dir.path)
	require.NotContains(t, output, "ordeal:")

	summary := filepath.Join(dir.path, runs.SummaryFile)
	require.NoError(t, os.Remove(summary))
	require.NoError(t, os.Mkdir(summary, 0o755))
	_, output = compareLoss(t, 1, true /* wall */, dir.path)
	require.Contains(t, output, "ordeal:")
}

func TestRunWithoutADirectoryUsesNoFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = "the user's own file"
	require.NoError(t, os.WriteFile(runs.CaseFile, []byte(text), 0o644))
	sum, output := compareLoss(t, 1, false /* wall */, "" /* runDir */)
	require.Equal(t, []known.Status{known.StatusOnBase}, statusesOf(sum), output)
	require.NoFileExists(t, runs.SummaryFile)
	after, err := os.ReadFile(runs.CaseFile)
	require.NoError(t, err)
	require.Equal(t, text, string(after))
}

func TestOnlyANewFailureOfTheBaseIsEvidence(t *testing.T) {
	t.Parallel()
	f := known.Failure{Name: "loss", Status: known.StatusNew}
	base := &runs.Summary{Verdict: checker.FAIL, Failures: []known.Failure{f}}
	require.True(t, hasFailure(base, f))
	base.Verdict = checker.INCONCLUSIVE
	require.False(t, hasFailure(base, f))
	base.Verdict = checker.FAIL
	base.Failures[0].Status = known.StatusKnown
	require.False(t, hasFailure(base, f))
}

func TestWhatTheBaseIsAsked(t *testing.T) {
	t.Parallel()
	compare := func(dir failedDir, base *scriptedBuild, failures ...string) (*runs.Summary, *scriptedBuild) {
		change := failsWhen("old", anyRun, failures...)
		d := dir.searcher(change, nil /* old */)
		d.Base = base
		d.Options = dir.config.Options
		sum, err := runs.ReadSummary(dir.path)
		require.NoError(t, err)
		sum.RunDir = dir.path
		sum.Failures[0].Suggested = []known.Rule{{Pattern: "loss"}}
		newSearch(d, new(Results), Hooks{}).compareWithBase(t.Context(), sum)
		return sum, change
	}

	base := failsWhen("base", isAttempt, "loss")
	sum, change := compare(recordFailure(t, nil, "loss", "(old)").withCase(lossCase(40)), base, "loss")
	require.Equal(t, []known.Status{known.StatusOnBase, known.StatusKnown}, statusesOf(sum))
	require.Empty(t, sum.Failures[0].Suggested)
	require.Empty(t, change.runs, "the run has a case")
	require.Empty(t, base.runs[0].Options, "-bin selects the build under test")

	sum, _ = compare(recordFailure(t, nil, "loss", "gap").withCase(lossCase(40)), failsWhen("base", isAttempt, "gap"))
	require.Equal(t, []known.Status{known.StatusNew, known.StatusNew}, statusesOf(sum))

	// The second failure is not that of the run's case, and only other attempts have it.
	base = new(scriptedBuild)
	base.failures = func(c runs.Config) []string {
		return map[bool][]string{false: {"loss"}, true: {"gap"}}[isAttempt(c)]
	}
	sum, _ = compare(recordFailure(t, nil, "loss", "gap").withCase(lossCase(40)), base, "loss", "gap")
	require.Equal(t, []known.Status{known.StatusOnBase, known.StatusOnBase}, statusesOf(sum))

	sum, _ = compare(recordFailure(t, nil, "loss", "gap"), failsWhen("base", anyRun, "loss"), "loss", "gap")
	require.Equal(t, []known.Status{known.StatusOnBase, known.StatusNew}, statusesOf(sum))

	sum, _ = compare(recordFailure(t, inRealTime, "loss").withCase(lossCase(40)), failsWhen("base", anyRun, "loss"))
	require.Equal(t, []known.Status{known.StatusOnBase}, statusesOf(sum))

	for _, other := range []string{"(loss)", "no reads"} {
		sum, _ = compare(recordFailure(t, nil, "loss").withCase(lossCase(40)), failsWhen("base", anyRun, other))
		require.Equal(t, []known.Status{known.StatusNew}, statusesOf(sum), other)
	}

	base = fixedBuild()
	compare(recordFailure(t, nil, "(loss)"), base)
	require.Empty(t, base.runs, "the failure is known")
}

// faultyBuild is a build whose runs have a kill, unless their seed is 5, and a pause if it is 1. They lose a
// write after a kill, or always.
type faultyBuild struct{ alwaysLoses bool }

// Run implements runs.Executor.
func (b faultyBuild) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	kills := c.Seed != 5
	s, err := failsWhen("", func(runs.Config) bool { return kills || b.alwaysLoses }, "loss").Run(ctx, c)
	s.Faults = []world.FaultRecord{
		{Fault: "kill", Variant: "kill", TookEffect: kills},
		{Fault: "pause", Variant: "pause", TookEffect: c.Seed == 1},
	}
	return s, err
}

func TestFailureWithoutTheUsualFaultIsComparedAgain(t *testing.T) {
	t.Parallel()
	d := searcherOf(fixedBuild())
	var console bytes.Buffer
	d.Console = NewConsole(&console)
	d.Executor = faultyBuild{alwaysLoses: true}
	d.Base = faultyBuild{}
	s := newSearch(d, new(Results), Hooks{})
	for seed := uint64(1); seed <= 5; seed++ {
		sum, err := d.Run(t.Context(), d.ConfigFor("register", seed))
		require.NoError(t, err)
		s.compareWithBase(t.Context(), sum)
		require.Equal(t, seed == 5, sum.HasNewFailure(), console.String())
	}
	require.Equal(t, 5, strings.Count(console.String(), "looking for the failure"))
}
