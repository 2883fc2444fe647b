package serve

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/internal/browsertest"
)

// TestBrowserComparesTwoRuns: a person chooses two runs of the list and sees them side by side, on every screen.
func TestBrowserComparesTwoRuns(t *testing.T) {
	t.Parallel()
	server, _ := folder(t)
	ctx := browsertest.Open(t, server.URL)
	browsertest.OnScreens(t, ctx, "serve-list", func(s browsertest.Screen) {
		inside := browsertest.Ask[bool](t, ctx, "[...document.querySelectorAll('.runs td')].every((n) => n.getBoundingClientRect().right <= innerWidth)")
		require.True(t, inside, "everything about a run is visible on %s", s.Name)
	})
	choose := func(status int, runs ...string) {
		for _, run := range runs {
			browsertest.Ask[bool](t, ctx, fmt.Sprintf("document.querySelector('input[value=%q]').click() ?? true", run))
		}
		answer, err := chromedp.RunResponse(ctx, chromedp.Click(chromedp.CSS(".act button")))
		require.NoError(t, err)
		require.EqualValues(t, status, answer.Status)
	}
	choose(http.StatusOK, "register-7", "scan-8")
	browsertest.OnScreens(t, ctx, "serve-compare", func(browsertest.Screen) {
		widths := browsertest.Ask[[]float64](t, ctx, "[...document.querySelectorAll('.two thead th')].map((n) => n.getBoundingClientRect().width)")
		require.Len(t, widths, 3)
		require.InDelta(t, widths[1], widths[2], 1, "both runs have the same room")
		require.Less(t, widths[0], widths[1])
		require.Positive(t, browsertest.Ask[int](t, ctx, "document.querySelectorAll('.differs').length"))
	})

	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(server.URL)))
	choose(http.StatusBadRequest, "scan-8")
	require.Contains(t, browsertest.Ask[string](t, ctx, "document.body.textContent"), "Two runs can be compared, not 1")
	browsertest.OnScreens(t, ctx, "serve-error", nil)
}

// TestBrowserShowsNewRuns: the list follows runs that end while it is looked at.
func TestBrowserShowsNewRuns(t *testing.T) {
	t.Parallel()
	server, dir := folder(t)
	ctx := browsertest.Open(t, server.URL)
	run := filepath.Join(dir, "set-9")
	require.NoError(t, os.MkdirAll(run, 0o755))
	require.NoError(t, harness.WriteSummary(run, &simtest.Summary{Summary: harness.Summary{Workload: "set", Verdict: checker.FAIL, Kind: "lost", Headline: "Lost element: 5"}}))
	browsertest.Await(t, ctx, `document.querySelector('input[value="set-9"]') !== null`)
	require.Contains(t, browsertest.Ask[string](t, ctx, "document.querySelector('#list table').textContent"), "Lost element: 5")
	require.Equal(t, "4 of 4 in "+dir, browsertest.Ask[string](t, ctx, "document.querySelector('#found').textContent"))
}
