package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/driver/cli"
	"ordeal/internal/browsertest"
	"ordeal/internal/testutil"
)

// requireFirstScreen opens the report of the run in dir, if that has failed, and looks for the wrong
// request, or else for the name of the violation, in its first screen. It reports whether it has failed.
func requireFirstScreen(t *testing.T, dir string) bool {
	t.Helper()
	file, err := os.Open(filepath.Join(dir, harness.ReportDataFile))
	require.NoError(t, err)
	defer file.Close()
	d, err := report.Decode(file)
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
		shown := browsertest.FirstScreen(t, browsertest.Open(t, "file://"+filepath.Join(dir, harness.ReportFile)))
		for _, text := range want {
			// A line may break anywhere.
			require.Contains(t, strings.ReplaceAll(shown, " ", ""), strings.ReplaceAll(text, " ", ""))
		}
	})
	return true
}

// TestBrowserFindsFailuresOfSearches checks the first screens of whatever searches find with their
// default workloads, faults and clusters. The runs are not shrunk, which is the harder case.
func TestBrowserFindsFailuresOfSearches(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	searches := []string{
		"run -bug=stale-read -checks=history",
		"run -bug=read-after-split -checks=history",
		"run -bug=read-before-apply",
		"run -bug=store-skips-key-check -checks=history",
		"test -check=false -set=defect=stale,scope=all,when=during-fault",
	}
	for _, search := range searches[:testutil.Size(1, len(searches))] {
		t.Run(strings.Fields(search)[1], func(t *testing.T) {
			t.Parallel()
			out := t.TempDir()
			args := append(strings.Fields(search), "-until-fail", "-seed=1", "-shrink=0", "-out="+out)
			dir := t.TempDir()
			if args[0] == "test" {
				dir = paxoskvDir
			}
			code, stdout, stderr := ordeal(t, dir, args...)
			require.Equal(t, cli.ExitFail, code, "%s%s", stdout, stderr)

			records, err := filepath.Glob(filepath.Join(out, "*", harness.ReportDataFile))
			require.NoError(t, err)
			found := false
			for _, record := range records {
				found = requireFirstScreen(t, filepath.Dir(record)) || found
			}
			require.True(t, found, stdout)
		})
	}
}
