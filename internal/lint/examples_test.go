package lint_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// notForStrangers is what the examples must not pull in: our own store and its protocol. Who has TiKV's client in his
// process could not even start, since protobuf refuses to register messages of the same name twice.
var notForStrangers = []string{"system", "pd", "raft", "internal/proto"}

// TestExamplesAreStrangers: the examples use Ordeal as anybody outside would.
func TestExamplesAreStrangers(t *testing.T) {
	t.Parallel()
	modules, err := filepath.Glob("examples/*/go.mod")
	require.NoError(t, err)
	require.NotEmpty(t, modules)
	for _, mod := range modules {
		cmd := exec.Command("go", "list", "-deps", "-test", "./...")
		cmd.Dir = filepath.Dir(mod)
		out, err := cmd.Output()
		require.NoError(t, err, "%s: %s", mod, out)
		require.Contains(t, string(out), module+"/")
		for _, dep := range strings.Fields(string(out)) {
			for _, own := range notForStrangers {
				if matches(module+"/"+own+"/...", dep) {
					t.Errorf("%s depends on %s: what strangers import must know nothing of our own store", cmd.Dir, dep)
				}
			}
		}
	}
}

// guides show code of examples, word for word.
var guides = map[string]string{
	"docs/your-system.md":  "examples/toy",
	"docs/real-systems.md": "examples/raftd",
}

func TestGuidesAreTheExamples(t *testing.T) {
	t.Parallel()
	for guide, example := range guides {
		text, err := os.ReadFile(guide)
		require.NoError(t, err)
		files, err := filepath.Glob(example + "/*.go")
		require.NoError(t, err)
		var code strings.Builder
		for _, file := range files {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			code.Write(source)
		}
		blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, blocks, guide)
		for _, b := range blocks {
			require.Contains(t, code.String(), b[1], guide)
		}
	}
}
