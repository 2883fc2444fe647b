package bugs

import (
	"encoding/json"
	"flag"
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/failpoint"
	"ordeal/internal/xslices"
)

var bugFlag = flag.String("bug", "", "name of the planted bug for TestNamedTestFindsBug")

// TestEveryBugNamesItsFinder checks the form of these lines, and tools/bug-bench.sh their truth. A
// test of internal/lint checks the names of the checks.
func TestEveryBugNamesItsFinder(t *testing.T) {
	t.Parallel()
	root, err := failpoint.ModuleRoot(".")
	require.NoError(t, err)
	for _, b := range All() {
		finders := xslices.Count([]string{strings.Join(b.Checks, ""), b.Test, b.Missed}, func(s string) bool { return s != "" })
		require.Equal(t, 1, finders, "%s.txt: want lines that begin with either check:, test: or missed:", b.Name)
		if b.Test == "" {
			continue
		}
		dir, test, _ := strings.Cut(b.Test, " ")
		function, _, _ := strings.Cut(test, "/")
		files, err := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
		require.NoError(t, err)
		declarations := xslices.Count(files, func(file string) bool {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			return strings.Contains(string(text), "\nfunc "+function+"(")
		})
		require.Positive(t, declarations, "%s.txt: %s has no test %q", b.Name, dir, function)
	}
}

// enablerSource is a file that makes a package's tests enable the failpoints in the environment
// variable ORDEAL_BUG_POINTS. Those of packages that the tests do not import are missing.
const enablerSource = `package %s_test

import (
	"os"
	"strings"

	gofail "go.etcd.io/gofail/runtime"
)

func init() {
	for _, point := range strings.Fields(os.Getenv("ORDEAL_BUG_POINTS")) {
		_ = gofail.Enable(point, "return")
	}
}
`

// plantInTests returns an overlay that compiles all bugs into the tests of a directory, and their
// failpoints.
func plantInTests(t *testing.T, root, dir string) (overlayFile string, points []string) {
	cache := t.TempDir()
	overlayFile, points, err := failpoint.Build(root, cache)
	require.NoError(t, err)
	text, err := os.ReadFile(overlayFile)
	require.NoError(t, err)
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(text, &overlay))

	pkg, err := build.ImportDir(filepath.Join(root, dir), 0 /* mode */)
	require.NoError(t, err)
	enabler := filepath.Join(cache, "enabler.go")
	require.NoError(t, os.WriteFile(enabler, fmt.Appendf(nil, enablerSource, pkg.Name), 0o600))
	overlay.Replace[filepath.Join(pkg.Dir, "planted_bugs_test.go")] = enabler
	text, err = json.Marshal(overlay)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlayFile, text, 0o600))
	return overlayFile, points
}

// TestNamedTestFindsBug checks that the test in a bug's file passes without the bug, and fails with
// it.
func TestNamedTestFindsBug(t *testing.T) {
	if *bugFlag == "" {
		t.Skip("tools/bug-bench.sh runs this test with -bug")
	}
	b := xslices.Find(All(), func(b Bug) bool { return b.Name == *bugFlag })
	dir, test, ok := strings.Cut(b.Test, " ")
	require.True(t, ok, "%s is not a bug that names a test", *bugFlag)
	root, err := failpoint.ModuleRoot(".")
	require.NoError(t, err)
	overlay, points := plantInTests(t, root, dir)
	runWith := func(enabled []string) (string, error) {
		pattern := "^" + strings.ReplaceAll(test, "/", "$/^") + "$"
		cmd := exec.Command("go", "test", "-tags=slow", "-vet=off", "-count=1", "-v", "-overlay="+overlay,
			"-run="+pattern, "./"+dir)
		cmd.Dir = root
		cmd.Env = append(cmd.Environ(), "ORDEAL_BUG_POINTS="+strings.Join(enabled, " "))
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	out, err := runWith(nil)
	require.NoError(t, err, "the test fails without the bug:\n%s", out)
	require.Contains(t, out, "--- PASS: "+test+" ", "the test has not run")
	_, err = runWith(failpoint.BugPoints(b.Name, points))
	require.Error(t, err, "the test passes with the bug")
}
