package formats

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/testutil"
)

// expectedVerdictPattern extracts the expected verdicts from porcupine's tests.
var expectedVerdictPattern = regexp.MustCompile(`check(Jepsen|Kv)\(t, (?:(\d+)|"(.+?)"), (true|false)`)

// TestPublicHistories checks that every engine agrees with porcupine's tests on the Jepsen etcd
// histories and the key-value histories that ship with porcupine. Only the frontier engine may
// return INCONCLUSIVE.
func TestPublicHistories(t *testing.T) {
	t.Parallel()
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/anishathalye/porcupine").Output()
	require.NoError(t, err)
	root := strings.TrimSpace(string(dir))
	tests, err := os.ReadFile(filepath.Join(root, "porcupine_test.go"))
	require.NoError(t, err)
	checked := map[string]bool{}
	undecided := 0
	for _, m := range expectedVerdictPattern.FindAllStringSubmatch(string(tests), -1) {
		name := filepath.Join("kv", m[3]+".txt")
		if m[1] == "Jepsen" {
			name = fmt.Sprintf("jepsen/etcd_%03s.log", m[2])
		}
		if checked[name] {
			continue
		}
		checked[name] = true
		want := map[string]checker.Verdict{"true": checker.OK, "false": checker.FAIL}[m[4]]
		text, err := os.ReadFile(filepath.Join(root, "test_data", name))
		require.NoError(t, err)
		engines := []checker.Engine{checker.Auto}
		if len(checked)%testutil.Size(5, 1) == 0 { // short mode runs the other engines on a sample
			engines = append(engines, checker.Porcupine, checker.Frontier)
		}
		for _, engine := range engines {
			f := read(t, string(text))
			require.Nil(t, f.Broken, name)
			r, err := Check(f, ModelFor(f), checker.Options{Engine: engine})
			require.NoError(t, err, name)
			if engine == checker.Frontier && r.Verdict == checker.INCONCLUSIVE {
				undecided++
				continue
			}
			require.Equal(t, want, r.Verdict, "%s, %s: %v", name, engine, r.Reasons)
		}
	}
	require.Less(t, undecided, 5)
	require.Greater(t, len(checked), 100)
}
