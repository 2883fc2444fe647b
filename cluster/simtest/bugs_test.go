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

var rewrite = flag.Bool("rewrite", false, "regenerate the table of planted bugs in docs/bugs.md")

// TestEveryBugIsDescribed checks that each planted bug has a description and valid flags, and that
// its patch applies. The worker's build checks that it compiles.
func TestEveryBugIsDescribed(t *testing.T) {
	t.Parallel()
	root, err := failpoint.ModuleRoot(".")
	require.NoError(t, err)
	_, points, err := failpoint.Build(root, t.TempDir())
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(Bugs()), 40)
	for _, b := range Bugs() {
		require.NotEmpty(t, failpoint.BugPoints(b.Name, points), b.Name)
		require.True(t, b.Defect != "" && b.Symptom != "" && len(b.Files) > 0,
			"%s/%s.txt: want lines that begin with wrong: and symptom:", failpoint.BugDir, b.Name)
		_, err := Decode(harness.Config{Workload: b.Workload, Nemesis: b.Nemesis})
		require.NoError(t, err, b.Name)
	}
}

// TestBugsPage checks that the table in docs/bugs.md matches the files of the planted bugs.
func TestBugsPage(t *testing.T) {
	t.Parallel()
	const page, head = "../../docs/bugs.md", "| bug | files | defect | workload: faults | origin |\n|-|-|-|-|-|\n"
	old, err := os.ReadFile(page)
	require.NoError(t, err)
	before, _, ok := strings.Cut(string(old), head)
	require.True(t, ok, "the page must end with a table that begins with %s", head)
	bugs := Bugs()
	slices.SortStableFunc(bugs, func(a, b Bug) int { return strings.Compare(a.Files[0], b.Files[0]) })
	var table strings.Builder
	for _, b := range bugs {
		fmt.Fprintf(&table, "|%s|%s|%s|%s: %s|%s|\n", b.Name, strings.Join(b.Files, ", "), b.Defect,
			b.Workload, strings.ReplaceAll(b.Nemesis, ",", ", "), linkifyIssues(b.Origin))
	}
	want := before + head + table.String()
	if *rewrite {
		require.NoError(t, os.WriteFile(page, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(old), "run: go test ./cluster/simtest -run=TestBugsPage -rewrite")
}

var issueRef = regexp.MustCompile(`([\w.-]+/([\w.-]+))#(\d+)`)

// linkifyIssues converts references such as etcd-io/etcd#741 to Markdown links. GitHub redirects
// them to pull requests as needed.
func linkifyIssues(origin string) string {
	return issueRef.ReplaceAllString(origin, "[$2#$3](https://github.com/$1/issues/$3)")
}
