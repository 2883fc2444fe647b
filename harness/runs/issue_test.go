package runs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
)

// TestIssueOfADeadProcess checks that such an issue has the steps of the plan, and no local path.
func TestIssueOfADeadProcess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := Config{
		Files: Files{Out: dir, Program: "ordeal test " + filepath.Join(dir, "db", "ordeal.yaml")},
	}.WithDefaults()
	sum := Unfinished(checker.FAIL, "the worker died in "+dir)
	sum.Schedule = "then race seed(3)\n  +0s for 1s kill all\n"
	require.NoError(t, Runner{}.Record(c, sum))
	issue, err := os.ReadFile(filepath.Join(dir, IssueFile))
	require.NoError(t, err)
	require.NotContains(t, string(issue), filepath.Dir(dir))
	for _, want := range []string{
		"`then race seed(3)`: cuts the power of all", "ordeal test ./ordeal.yaml -", "ordeal replay . ./ordeal.yaml",
	} {
		require.Contains(t, string(issue), want)
	}
}

// TestFaultsOfADeadProcessAreUnknown checks that nothing claims an effect for faults that were only planned.
func TestFaultsOfADeadProcessAreUnknown(t *testing.T) {
	t.Parallel()
	c := Config{Files: Files{Out: t.TempDir(), Program: "ordeal run"}}.WithDefaults()
	sum := Unfinished(checker.FAIL, "the worker died")
	sum.Schedule = "+1s for 1s kill all"
	require.NoError(t, Runner{}.Record(c, sum))

	d, err := ReadReportData(c.Out)
	require.NoError(t, err)
	require.Len(t, d.Faults, 1)
	require.True(t, d.Faults[0].Unknown)
	require.False(t, d.Faults[0].TookEffect)
	issue, err := os.ReadFile(filepath.Join(c.Out, IssueFile))
	require.NoError(t, err)
	require.Regexp(t, `power of all nodes.*\s*.*effect: unknown`, string(issue))
}

// TestIssueFollowsShrinking checks that even a run whose process died has an issue, which gets the
// steps of the shrunk run and keeps its own seed.
func TestIssueFollowsShrinking(t *testing.T) {
	t.Parallel()
	c := Config{Files: Files{Out: t.TempDir(), Program: "ordeal run"}, Seed: 7}.WithDefaults()
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(c.Out, name))
		require.NoError(t, err)
		return string(text)
	}
	require.NoError(t, Runner{}.Record(c, Unfinished(checker.FAIL, "the worker died")))
	require.Contains(t, read(IssueFile), "the worker died")

	small := c.WithSchedule("+1s for 1s kill all")
	small.Out = filepath.Join(c.Out, ShrunkDir)
	require.NoError(t, os.Mkdir(small.Out, 0o755))
	sum := Unfinished(checker.FAIL, "the worker died")
	sum.Schedule = small.Schedule
	require.NoError(t, Runner{}.Record(small, sum))
	require.NoError(t, UpdateReport(c.Out, func(d *report.Data) { d.Shrunk = &report.Link{} }))
	for _, want := range []string{"power of all nodes at once", "-seed=7", "shrunk/summary.json", "ordeal replay ."} {
		require.Contains(t, read(IssueFile), want)
		require.Contains(t, read(ReportFile), want)
	}
}
