//go:build long

package ordealtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestModuleWorksFromAGitMirror follows the manual, with a local repository in place of the team's Git server.
func TestModuleWorksFromAGitMirror(t *testing.T) {
	source, err := filepath.Abs("../..")
	require.NoError(t, err)
	manual, err := os.ReadFile(filepath.Join(source, "docs/guides/ci.md"))
	require.NoError(t, err)
	edit := regexp.MustCompile(`go mod edit .*`).Find(manual)
	require.NotEmpty(t, edit)

	t.Chdir(t.TempDir())
	run := func(command string) string {
		out, err := exec.Command("sh", "-ec", command).CombinedOutput()
		require.NoError(t, err, "%s\n%s", command, out)
		return strings.TrimSpace(string(out))
	}
	mirror := filepath.Join(t.TempDir(), "ordeal")
	t.Setenv("SOURCE", source)
	t.Setenv("MIRROR", mirror)
	run(`git clone -q "$SOURCE" "$MIRROR"; git -C "$MIRROR" tag -f v0.1.0`)
	t.Setenv("GIT_CONFIG_COUNT", "1")
	t.Setenv("GIT_CONFIG_KEY_0", "url.file://"+mirror+".insteadOf")
	t.Setenv("GIT_CONFIG_VALUE_0", "https://git.example.com/team/ordeal")
	t.Setenv("GIT_ALLOW_PROTOCOL", "file:https") // Go asks for https, which Git rewrites
	t.Setenv("GOPRIVATE", "git.example.com")
	t.Setenv("GOPROXY", run(`echo "file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"`))
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOFLAGS", "-modcacherw")
	t.Setenv(BinVariable, "true")

	test := `package team
import ("testing"; "` + reflect.TypeFor[series]().PkgPath() + `")
func TestFaults(t *testing.T) { ordealtest.Run(t, "ordeal.yaml", 1) }`
	require.NoError(t, os.WriteFile("team_test.go", []byte(test), 0o600))
	run("go mod init team; " + string(edit) + "; go mod tidy")

	t.Setenv("GOMODCACHE", t.TempDir()) // a colleague has only the team's files
	require.Contains(t, run("go test -v ."), "--- PASS: TestFaults/seed=1")
}
