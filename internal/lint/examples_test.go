package lint_test

import (
	"go/doc"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// storePackages are the store and its protocol, on which the examples must not depend. A user of
// the harness should not have to link them.
var storePackages = []string{"system", "pd", "raft", "internal/kv/proto"}

// TestExamplesDoNotImportStore checks that external modules can use the harness without the store.
func TestExamplesDoNotImportStore(t *testing.T) {
	t.Parallel()
	modules, err := filepath.Glob("examples/*/go.mod")
	require.NoError(t, err)
	require.NotEmpty(t, modules)
	for _, mod := range modules {
		cmd := exec.Command("go", "list", "-deps", "-test", "./...")
		cmd.Dir = filepath.Dir(mod)
		out, err := cmd.Output()
		require.NoError(t, err, "%s: %s", mod, out)
		// raftd stands for a user's server, which readers copy out of the repository.
		require.Equal(t, filepath.Base(cmd.Dir) != "raftd", strings.Contains(string(out), module+"/"),
			"whether %s imports Ordeal", cmd.Dir)
		for _, dep := range strings.Fields(string(out)) {
			for _, own := range storePackages {
				if matches(module+"/"+own+"/...", dep) {
					t.Errorf("%s depends on %s: the harness must not import the store", cmd.Dir, dep)
				}
			}
		}
	}
}

// TestGuideQuotesExamples checks that each Go block in the guides is copied from an example.
func TestGuideQuotesExamples(t *testing.T) {
	t.Parallel()
	var text []byte
	for _, page := range markdownFiles(t) {
		if dir := filepath.Dir(page); dir == "docs/guides" || dir == "docs/your-server" {
			content, err := os.ReadFile(page)
			require.NoError(t, err)
			text = append(text, content...)
		}
	}
	files, err := filepath.Glob("examples/*/*.go")
	require.NoError(t, err)
	files = append(files, "harness/example_test.go")
	var code strings.Builder
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		code.Write(source)
	}
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(text), -1)
	require.NotEmpty(t, blocks)
	for _, b := range blocks {
		if !strings.Contains(code.String(), b[1]) {
			t.Errorf("no example contains this block:\n%s", b[1])
		}
	}
}

// apiPage has the only list of the supported packages.
const apiPage = "docs/reference/api.md"

// supportedPackage matches a row of that list, and captures the package.
var supportedPackage = regexp.MustCompile("(?m)^\\| \\[`([a-z/]+)`\\]")

// examplesThatCannotRun lists the supported packages whose examples are only compiled, with the
// reason.
var examplesThatCannotRun = map[string]string{
	"servers/command":              "its Main ends the process",
	"servers/ordealtest":           "its one function needs a *testing.T, and builds the ordeal command",
	"servers/adapters/adaptertest": "its one function needs a *testing.T, and an installed server",
}

// TestAPIHasExamples checks that each supported package has an example that `go test` runs, which
// requires an output comment.
func TestAPIHasExamples(t *testing.T) {
	t.Parallel()
	repo := load(t)
	rows := supportedPackage.FindAllStringSubmatch(string(repo.texts[apiPage]), -1)
	require.NotEmpty(t, rows, "%s lists no packages", apiPage)
	for _, row := range rows {
		dir := row[1]
		var examples []*doc.Example
		for _, file := range repo.sources {
			if file.test && file.pkg() == dir {
				examples = append(examples, doc.Examples(file.syntax)...)
			}
		}
		runs := slices.ContainsFunc(examples, func(e *doc.Example) bool { return e.Output != "" })
		switch excused := examplesThatCannotRun[dir] != ""; {
		case len(examples) == 0 || !runs && !excused:
			t.Errorf("package %s needs an Example function with an Output comment", dir)
		case runs && excused:
			t.Errorf("package %s has an example that runs: remove it from examplesThatCannotRun", dir)
		}
	}
}
