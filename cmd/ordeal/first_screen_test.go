//go:build slow || long

package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/browsertest"
	"ordeal/internal/testutil"
)

func init() { closeBrowser = browsertest.Close }

// requireFirstScreen opens the report of the run in dir, if that has failed, and looks for the wrong
// request, or else for the name of the violation, in its first screen. It reports whether it has failed.
func requireFirstScreen(t *testing.T, dir string) bool {
	t.Helper()
	d, err := runs.ReadReportData(dir)
	require.NoError(t, err)
	if d.Verdict != checker.FAIL {
		return false
	}

	v := &d.Violations[0]
	want := []string{v.Name()}
	if len(v.Ops) > 0 {
		wrong := slices.IndexFunc(v.Ops, func(o checker.Op) bool { return o.ID == v.Wrong })
		o := &v.Ops[max(wrong, 0)]
		want = append([]string{o.ClientName(), o.Call(), o.Response()}, v.Legal[:min(len(v.Legal), 1)]...)
	}
	// Without a browser, only this subtest is skipped.
	t.Run("first screen of "+filepath.Base(dir), func(t *testing.T) {
		shown := browsertest.FirstScreen(t, browsertest.Open(t, "file://"+filepath.Join(dir, runs.ReportFile)))
		for _, text := range want {
			// A line may break anywhere.
			require.Contains(t, strings.ReplaceAll(shown, " ", ""), strings.ReplaceAll(text, " ", ""))
		}
	})
	return true
}

// requireFirstScreens calls requireFirstScreen for the runs of a search, of which one must have failed.
func requireFirstScreens(t *testing.T, out string) {
	t.Helper()
	records, err := filepath.Glob(filepath.Join(out, "*", runs.ReportDataFile))
	require.NoError(t, err)
	found := false
	for _, record := range records {
		found = requireFirstScreen(t, filepath.Dir(record)) || found
	}
	require.True(t, found, "no failed run in %s", out)
}

// TestBrowserFindsFailuresOfSearches checks the first screens of whatever searches find with their
// default workloads, faults and clusters. The runs are not shrunk, which is the harder case. The tests
// of shrinking and of the defects of a server also check their first screens.
func TestBrowserFindsFailuresOfSearches(t *testing.T) {
	t.Parallel()
	searches := []string{
		"-bug=stale-read -checks=history",
		"-bug=read-after-split",
		"-bug=read-before-apply -checks=history",
		"-bug=store-skips-key-check -checks=history",
	}
	for _, search := range searches[:testutil.Size(1, len(searches))] {
		t.Run(search, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			code, stdout, stderr := ordeal(t, dir, strings.Fields("run -until-fail -seed=1 -shrink=0 "+search)...)
			require.Equal(t, cli.ExitFail, code, "%s%s", stdout, stderr)
			requireFirstScreens(t, filepath.Join(dir, "out"))
		})
	}
}
