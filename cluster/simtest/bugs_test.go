package simtest

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/internal/failpoint"
)

var rewrite = flag.Bool("rewrite", false, "write the table of planted bugs in docs/bugs.md anew")

// TestEveryBugIsDescribed: each planted bug says what is wrong and which flags find it, and the code has the places
// that it changes. Whether a bug compiles, the worker's build shows.
func TestEveryBugIsDescribed(t *testing.T) {
	t.Parallel()
	root, err := failpoint.ModuleRoot(".")
	require.NoError(t, err)
	_, points, err := failpoint.Build(root, t.TempDir())
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(Bugs()), 40)
	for _, b := range Bugs() {
		require.NotEmpty(t, failpoint.OfBug(b.Name, points), b.Name)
		require.True(t, b.Wrong != "" && b.Symptom != "" && len(b.Files) > 0,
			"%s/%s.txt: want lines that begin with wrong: and symptom:", failpoint.BugFolder, b.Name)
		_, err := Decode(harness.Config{Workload: b.Workload, Nemesis: b.Nemesis})
		require.NoError(t, err, b.Name)
	}
}

// TestBugsPage: the table of docs/bugs.md has what the files of the planted bugs say.
func TestBugsPage(t *testing.T) {
	t.Parallel()
	const page, head = "../../docs/bugs.md", "| bug | changes | wrong | workload: faults | known from |\n|-|-|-|-|-|\n"
	old, err := os.ReadFile(page)
	require.NoError(t, err)
	before, _, ok := strings.Cut(string(old), head)
	require.True(t, ok, "the page ends with the table, which begins with %s", head)
	bugs := Bugs()
	slices.SortStableFunc(bugs, func(a, b Bug) int { return strings.Compare(a.Files[0], b.Files[0]) })
	var table strings.Builder
	for _, b := range bugs {
		fmt.Fprintf(&table, "|%s|%s|%s|%s: %s|%s|\n", b.Name, strings.Join(b.Files, ", "), b.Wrong,
			b.Workload, strings.ReplaceAll(b.Nemesis, ",", ", "), links(b.Origin))
	}
	want := before + head + table.String()
	if *rewrite {
		require.NoError(t, os.WriteFile(page, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(old), "run: go test ./cluster/simtest -run=TestBugsPage -rewrite")
}

var issueRef = regexp.MustCompile(`([\w.-]+/([\w.-]+))#(\d+)`)

// links makes links of reports such as etcd-io/etcd#741. GitHub leads to pull requests from there as well.
func links(origin string) string {
	return issueRef.ReplaceAllString(origin, "[$2#$3](https://github.com/$1/issues/$3)")
}
