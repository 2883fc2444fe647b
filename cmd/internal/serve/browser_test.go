//go:build slow || long

package serve

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/browsertest"
)

// TestBrowserListFitsScreens verifies that the list of runs is fully visible on every screen.
func TestBrowserListFitsScreens(t *testing.T) {
	t.Parallel()
	server, _ := serveRuns(t)
	ctx := browsertest.Open(t, server.URL)
	browsertest.OnScreens(t, ctx, "serve-list", func(s browsertest.Screen) {
		inside := browsertest.Eval[bool](t, ctx, "[...document.querySelectorAll('.runs td')].every((n) => n.getBoundingClientRect().right <= innerWidth)")
		require.True(t, inside, "all columns must be visible on %s", s.Name)
	})
}

// TestBrowserShowsNewRuns checks that an open list picks up newly finished runs.
func TestBrowserShowsNewRuns(t *testing.T) {
	t.Parallel()
	server, dir := serveRuns(t)
	ctx := browsertest.Open(t, server.URL)
	run := filepath.Join(dir, "set-9")
	require.NoError(t, os.MkdirAll(run, 0o755))
	require.NoError(t, runs.WriteSummary(run, &runs.Summary{Workload: "set", Verdict: checker.FAIL, Kind: "lost", Headline: "Lost element: 5"}))
	browsertest.Await(t, ctx, `document.querySelector('a[href="/run/set-9/summary.json"]') !== null`)
	require.Contains(t, browsertest.Eval[string](t, ctx, "document.querySelector('#list table').textContent"), "Lost element: 5")
	require.Equal(t, "4 of 4 in "+dir, browsertest.Eval[string](t, ctx, "document.querySelector('#found').textContent"))
}

func TestMain(m *testing.M) {
	defer browsertest.Close()
	m.Run()
}
