package simtest

import (
	"flag"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/bugs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/failpoint"
	"ordeal/internal/testutil"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the tables in docs/reference/planted-bugs.md")

// TestEveryBugIsDescribed checks that each planted bug has a description and valid flags, and that
// its patch applies. The worker's build checks that it compiles.
func TestEveryBugIsDescribed(t *testing.T) {
	t.Parallel()
	root, err := failpoint.ModuleRoot(".")
	require.NoError(t, err)
	_, points, err := failpoint.Build(root, t.TempDir())
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(bugs.All()), 40)
	for _, b := range bugs.All() {
		require.NotEmpty(t, failpoint.BugPoints(b.Name, points), b.Name)
		require.True(t, b.Defect != "" && b.Symptom != "" && len(b.Files) > 0,
			"%s/%s.txt: want lines that begin with wrong: and symptom:", failpoint.BugDir, b.Name)
		_, err := state.Decode(harness.Config{Workload: b.Workload, Nemesis: b.Nemesis})
		require.NoError(t, err, b.Name)
	}
}

// TestBugsPage checks that docs/reference/planted-bugs.md matches the files of the planted bugs.
// The page has one table for each directory of the store's source.
func TestBugsPage(t *testing.T) {
	t.Parallel()
	tables := map[string]string{}
	missed := "| bug | reason |\n|-|-|\n"
	for _, b := range bugs.All() {
		finder := fmt.Sprintf("`%s`", strings.Join(b.Checks, "` or `"))
		if b.Test != "" {
			finder = fmt.Sprintf("the test `%s`", b.Test)
		} else if b.Missed != "" {
			finder = "[nothing](#bugs-that-nothing-finds)"
			missed += fmt.Sprintf("| `%s` | %s |\n", b.Name, testutil.Sentence(b.Missed))
		}
		tables[path.Dir(b.Files[0])] += fmt.Sprintf("| `%s` | %s | `-workload=%s -nemesis=%s` | %s | %s | %s |\n",
			b.Name, b.Defect, b.Workload, b.Nemesis, finder, path.Base(b.Files[0]), linkifyIssues(b.Origin))
	}
	const page = "../../docs/reference/planted-bugs.md"
	testutil.CheckSection(t, page, "missed", missed, *rewrite)
	var text strings.Builder
	for _, dir := range slices.Sorted(maps.Keys(tables)) {
		fmt.Fprintf(&text, "### %s\n\n| bug | defect | flags | found by | file | origin |\n|-|-|-|-|-|-|\n%s\n",
			dir, tables[dir])
	}
	testutil.CheckSection(t, page, "bugs", text.String(), *rewrite)
}

var issueRef = regexp.MustCompile(`([\w.-]+/([\w.-]+))#(\d+)`)

// linkifyIssues converts references such as etcd-io/etcd#741 to Markdown links. GitHub redirects
// them to pull requests as needed.
func linkifyIssues(origin string) string {
	return issueRef.ReplaceAllString(origin, "[$2#$3](https://github.com/$1/issues/$3)")
}
