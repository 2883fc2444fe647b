package runner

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
	page "ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/browsertest"
)

// TestBrowserLeadsFromNightToViolation: one click on a failure of a night shows its report, which opens at the
// violation, with the logs of its region.
func TestBrowserLeadsFromNightToViolation(t *testing.T) {
	t.Parallel()
	n := someNight(t, 2)
	n.Seed = seedViolation
	sum := spend(t, t.Context(), n)
	dir := filepath.Join(n.Out, sum.Failures[0].Dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, harness.ReportFile), failureReport(t), 0o644))
	address := (&url.URL{Scheme: "file", Path: filepath.ToSlash(filepath.Join(n.Out, NightIndexFile))}).String()
	ctx := browsertest.Open(t, address)
	text := func(selector string) string {
		return browsertest.Ask[string](t, ctx, "[...document.querySelectorAll('"+selector+"')].map((n) => n.textContent).join()")
	}
	browsertest.OnScreens(t, ctx, "night", nil)
	require.Equal(t, "2", text(".cell.met"))
	_, err := chromedp.RunResponse(ctx, chromedp.Click(chromedp.CSS(".grid a")))
	require.NoError(t, err)
	browsertest.Await(t, ctx, `document.querySelector('#lines li') !== null`)
	browsertest.OnScreens(t, ctx, "report-invariant", func(browsertest.Screen) {
		require.Equal(t, "two leaders in one term", text(".first .check"))
		require.Equal(t, "7", browsertest.Ask[string](t, ctx, "document.querySelector('#region').value"))
		require.Equal(t, "elected", text("#lines span"))
	})
}

// failureReport is the page of a run in which region 7 had two leaders after 5 s.
func failureReport(t *testing.T) []byte {
	const at = 5e9 // nanoseconds
	v := checker.Violation{Check: "two leaders in one term", At: at,
		Message: "store 1 and store 2 lead region 7 in term 5", Events: []checker.Event{{At: at, What: "store 2 was elected"}}}
	d := page.Data{Workload: "register", Verdict: checker.FAIL, Violations: []checker.Violation{v}, Virtual: 20 * time.Second,
		Logs: []page.LogLine{{Node: "s2", At: at, Region: 7, Text: "elected"}, {Node: "s2", At: at, Region: 8, Text: "split"},
			{Node: "s2", At: 4 * at, Region: 7, Text: "deposed"}}}
	var text bytes.Buffer
	require.NoError(t, page.Write(&text, d))
	return text.Bytes()
}
