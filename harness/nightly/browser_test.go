//go:build slow || long

package nightly_test

import (
	"bytes"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/browsertest"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

func TestMain(m *testing.M) {
	defer browsertest.Close()
	m.Run()
}

// TestBrowserPageLinksToViolation checks that clicking a failure opens its report at the
// violation, with the logs of its region.
func TestBrowserPageLinksToViolation(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "two leaders in one term", 101: "two leaders in one term"})
	s.main(cli.ExitFail, "-shard=1/3 -seeds=2")
	s.main(cli.ExitFail, "-shard=2/3 -seeds=2")
	// A fake run has no logs, so the report of its shrunk form is replaced.
	reports, err := filepath.Glob(filepath.Join(s.dir, "*", results.RunsDir, "*", runs.ShrunkDir, runs.ReportFile))
	require.NoError(t, err)
	require.NotEmpty(t, reports)
	for _, file := range reports {
		require.NoError(t, os.WriteFile(file, failureReport(t), 0o644))
	}
	ctx := browsertest.Open(t, (&url.URL{Scheme: "file", Path: filepath.Join(s.dir, results.IndexFile)}).String())
	text := func(selector string) string {
		return browsertest.Eval[string](t, ctx,
			"[...document.querySelectorAll('"+selector+"')].map((n) => n.textContent).join()")
	}
	browsertest.OnScreens(t, ctx, "night", nil)
	require.Equal(t, "2", text(".cell.met"))
	require.Equal(t, "missing", text("#shards .warn"))
	_, err = chromedp.RunResponse(ctx, chromedp.Click(chromedp.CSS(".grid a")))
	require.NoError(t, err)
	browsertest.Await(t, ctx, `document.querySelector('#lines li') !== null`)
	browsertest.Eval[bool](t, ctx, `(document.querySelector('.first .show').click(), true)`)
	browsertest.OnScreens(t, ctx, "report-invariant", func(browsertest.Screen) {
		require.Equal(t, "FAIL Two leaders in one term", text("h1"))
		require.Equal(t, "7", browsertest.Eval[string](t, ctx, "document.querySelector('#region').value"))
		require.Equal(t, "elected", text("#lines span"))
	})
}

// failureReport returns the report of a run in which region 7 had two leaders after 5 s.
func failureReport(t *testing.T) []byte {
	const at = 5e9 // nanoseconds
	v := checker.Violation{
		Check:    "two leaders in one term",
		At:       at,
		Concerns: world.Objects{Regions: []uint64{7}},
		Message:  "store 1 and store 2 lead region 7 in term 5",
		Events:   []checker.Event{{At: at, Text: "store 2 was elected"}},
	}
	d := report.Data{
		Workload:   "register",
		Verdict:    checker.FAIL,
		Violations: []checker.Violation{v},
		Virtual:    20 * time.Second,
		Logs: []nodelog.Line{
			{Node: "s2", At: at, Region: 7, Text: "elected"},
			{Node: "s2", At: at, Region: 8, Text: "split"},
			{Node: "s2", At: 4 * at, Region: 7, Text: "deposed"},
		},
	}
	var text bytes.Buffer
	require.NoError(t, report.Write(&text, d))
	return text.Bytes()
}
