package serve

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
)

// TestHistoryReportsAreListed checks that a report without a summary is listed under its
// directory, and that unrelated HTML files are not.
func TestHistoryReportsAreListed(t *testing.T) {
	t.Parallel()
	s, dir := serveRuns(t)
	for _, name := range []string{"mine", "other"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name), 0o755))
	}
	page, err := os.Create(filepath.Join(dir, "mine", runs.ReportFile))
	require.NoError(t, err)
	require.NoError(t, report.Write(page, report.Data{Verdict: checker.FAIL, Workload: "register", Source: "a <b> · c.edn"}))
	require.NoError(t, page.Close())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "other", runs.ReportFile), []byte("<title>hello</title>"), 0o644))
	code, body := get(t, s, "/")
	require.Equal(t, 200, code)
	require.Contains(t, body, `href="/run/mine/report.html"`)
	require.Contains(t, body, "history a &lt;b&gt; · c.edn")
	require.NotContains(t, body, "/run/other/")
	require.Contains(t, body, "4 of 4")
}

// TestReportLinksToIndex checks that a served report links to the list of runs.
func TestReportLinksToIndex(t *testing.T) {
	t.Parallel()
	s, dir := serveRuns(t)
	for _, run := range []string{"register-7", "register-7/shrunk"} {
		page, err := os.Create(filepath.Join(dir, run, runs.ReportFile))
		require.NoError(t, err)
		require.NoError(t, report.Write(page, report.Data{Verdict: checker.FAIL, Workload: "register"}))
		require.NoError(t, page.Close())
		code, body := get(t, s, "/run/"+run+"/report.html")
		require.Equal(t, 200, code)
		require.Contains(t, body, `<a href="/">Ordeal</a>`)
	}
}
