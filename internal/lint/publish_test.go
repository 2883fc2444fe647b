package lint_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	gomodule "golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"ordeal/internal/testutil"
)

// published is the module as the test publishes it. The domain is reserved for examples.
var published = gomodule.Version{Path: "example.com/published/ordeal", Version: "v0.1.0"}

// TestPublishedModule renames a copy of the module, serves it from a directory as a module proxy,
// and uses it as a stranger would. The short form lets `go install` load all packages, but leaves
// their compilation, which takes minutes, to the long form.
func TestPublishedModule(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	clone := testutil.CopyRepository(t, ".")
	runIn(t, clone, nil, "bash", "tools/rename-module.sh", published.Path)
	bin := t.TempDir()
	env := append(serveModule(t, clone), "GOBIN="+bin)

	user := t.TempDir()
	for _, name := range []string{"own_test.go", "store_test.go"} {
		require.NoError(t, os.Rename(filepath.Join(clone, "examples/checker", name), filepath.Join(user, name)))
	}
	require.NoError(t, os.RemoveAll(clone))
	runIn(t, user, env, "go", "mod", "init", "user")
	runIn(t, user, env, "go", "get", published.Path+"/checker/lincheck@"+published.Version)
	runIn(t, user, env, "go", "test", "-vet=off", ".")

	command := published.Path + "/cmd/ordeal@" + published.Version
	runIn(t, bin, env, "go", "install", command)
	require.Contains(t, runIn(t, bin, env, "./ordeal", "-version"), "ordeal "+published.Version)
	// The bug is planted in the source that the executable contains.
	out := runIn(t, bin, env, "./ordeal", "run", "-bug=stale-read", "-workload=register", "-seeds=10", "-known=.")
	require.Contains(t, out, "known failure: .: first in")
}

// serveModule writes the module in dir to a proxy in a temporary directory. It returns an
// environment that uses the proxy with an empty module cache, so that the user's cache never holds
// the made-up version. Dependencies come from the user's cache if they are there.
func serveModule(t *testing.T, dir string) []string {
	var archive bytes.Buffer
	require.NoError(t, zip.CreateFromDir(&archive, published, dir))
	goMod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	require.NoError(t, err)
	versions := published.Path + "/@v/"
	proxy := t.TempDir()
	require.NoError(t, os.CopyFS(proxy, fstest.MapFS{
		versions + "list":                      {Data: []byte(published.Version)},
		versions + published.Version + ".info": {Data: fmt.Appendf(nil, `{"Version":%q}`, published.Version)},
		versions + published.Version + ".mod":  {Data: goMod},
		versions + published.Version + ".zip":  {Data: archive.Bytes()},
	}))

	setting := func(name string) string { return strings.TrimSpace(runIn(t, proxy, nil, "go", "env", name)) }
	return []string{
		fmt.Sprintf("GOPROXY=file://%s,file://%s/cache/download,%s", proxy, setting("GOMODCACHE"), setting("GOPROXY")),
		"GOMODCACHE=" + t.TempDir(),
		"GOCACHE=" + setting("GOCACHE"),
		"XDG_CACHE_HOME=" + t.TempDir(),
		"GONOSUMDB=example.com",
		"GOFLAGS=-modcacherw " + setting("GOFLAGS"),
	}
}

// runIn runs a command that must succeed with additional environment variables, and returns its
// output.
func runIn(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", cmd, out)
	return string(out)
}
