package stress

import (
	"archive/zip"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/simproc/toolchain"
)

// goEnv returns a setting of the go command.
func goEnv(t *testing.T, name string) string {
	text, err := toolchain.Go(t.Context(), "", "env", name)
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}

func TestEnvironmentIsInheritedButNotPosted(t *testing.T) {
	p := newProject(t)
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "profile"), nil, 0o644))
	for name, value := range map[string]string{
		"INTEGRATION": "1", "MODE": "Strict-7", "API_TOKEN": "Token-123", "UNREAD": "Unread-7", "TZ": "Asia/Tokyo",
		"GOFLAGS": goEnv(t, "GOFLAGS") + ` -short "-ldflags=-s -X 'example.com/project/inheriting.linked=a b'"`,
		"HOME":    p.dir, "XDG_CACHE_HOME": cache, "GOCACHE": goEnv(t, "GOCACHE"), "GOMODCACHE": goEnv(t, "GOMODCACHE"),
	} {
		t.Setenv(name, value)
	}
	text := p.stress(cli.ExitFail, "./inheriting", "-seeds=1")
	require.Contains(t, text, "2 tests: 1 passed, 1 failed")
	require.Contains(t, text, "TestFailsIfEnabled/${MODE}: refused ${API_TOKEN}")
	files, err := filepath.Glob(filepath.Join(p.dir, "out", "*", "*.*"))
	require.NoError(t, err)
	for _, file := range append(files, filepath.Join(p.dir, "out", "runs.html")) {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, filepath.Base(file) == runs.PrivateFile, bytes.Contains(content, []byte("Strict-7")), file)
		require.NotContains(t, string(content), "Token-123", file)
	}

	run := runIn(text)
	for name, value := range map[string]string{"INTEGRATION": "", "MODE": "", "API_TOKEN": "", "DISABLED": "1"} {
		t.Setenv(name, value)
	}
	require.Contains(t, p.replay(cli.ExitFail, run), "the traces agree")
	require.NoError(t, os.Remove(filepath.Join(run, runs.PrivateFile)))
	require.Contains(t, p.replay(cli.ExitInconclusive, run), "the value of MODE may be secret")
}

func TestDownloadedModulesArePreempted(t *testing.T) {
	p := newProject(t)
	const goMod = "module example.com/owners\n"
	source, err := os.ReadFile("testdata/owners/owners.go")
	require.NoError(t, err)
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	file, err := w.Create("example.com/owners@v1.0.0/owners.go")
	require.NoError(t, err)
	_, err = file.Write(source)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, os.CopyFS(p.dir, fstest.MapFS{
		"proxy/example.com/owners/@v/v1.0.0.zip":  {Data: archive.Bytes()},
		"proxy/example.com/owners/@v/v1.0.0.mod":  {Data: []byte(goMod)},
		"proxy/example.com/owners/@v/v1.0.0.info": {Data: []byte(`{"Version": "v1.0.0"}`)},
		"user/user_test.go": {Data: []byte(`package user
			import ("testing"; "example.com/owners")
			func TestOwners(t *testing.T) { if owners.Count() != 1 { t.Fatal("several owners") } }`)},
	}))
	p.edit("go.mod", "\ngo ", "\nrequire example.com/owners v1.0.0\ngo ")
	t.Setenv("GOFLAGS", goEnv(t, "GOFLAGS")+" -mod=mod -modcacherw")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOPROXY", "file://"+filepath.Join(p.dir, "proxy"))
	t.Setenv("GOSUMDB", "off")
	require.Contains(t, p.stress(cli.ExitFail, "./user", "-stall=0", "-until-fail", "-seeds=500"), "several owners")
}
