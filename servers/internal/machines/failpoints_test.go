package machines

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/build"
	"ordeal/servers/internal/network"
	"ordeal/world"
)

const (
	toyCommit  = "0123456789ab"
	toyVersion = "v0.0.0-20240102030405-" + toyCommit
	toyMain    = `package main

import (
	"time"

	"toy.test/lib"
)

const text = ` + "`\n\t// gofail: var inString struct{}\n`" + `

func main() {
	println("started")
	// gofail: var atStart string
	// panic(atStart)
	for range time.Tick(time.Millisecond) {
		go lib.Step()
	}
}
`
	toyLibrary = `package lib

var os, time = 1, 2 // the hook's imports must not collide with these

func Step() {
	// gofail: var step struct{}
	println("passed")
}
`
)

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
}

// serveToyModules makes the go command see two modules of one repository, which exist only at one
// commit. The server requires a version of the library that does not exist.
func serveToyModules(t *testing.T) {
	t.Helper()
	proxy := t.TempDir()
	for module, files := range map[string]map[string]string{
		"toy.test/server": {
			"main.go": toyMain,
			"go.mod": "module toy.test/server\ngo 1.16\nrequire toy.test/lib v1.0.0\n" +
				"replace toy.test/lib => ../lib\nreplace toy.test/unused => ./forbidden\n",
		},
		"toy.test/lib": {"lib.go": toyLibrary, "go.mod": "module toy.test/lib\ngo 1.12\n"},
	} {
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		for name, text := range files {
			f, err := w.Create(module + "@" + toyVersion + "/" + name)
			require.NoError(t, err)
			fmt.Fprint(f, text)
		}
		require.NoError(t, w.Close())
		info := `{"Version": "` + toyVersion + `"}`
		writeFiles(t, filepath.Join(proxy, module, "@v"), map[string]string{
			"list":               "",
			"main.info":          info,
			toyCommit + ".info":  info,
			toyVersion + ".info": info,
			toyVersion + ".mod":  files["go.mod"],
			toyVersion + ".zip":  archive.String(),
		})
	}
	cache, err := exec.Command("go", "env", "GOCACHE").Output()
	require.NoError(t, err)
	for name, value := range map[string]string{
		"GOCACHE":        strings.TrimSpace(string(cache)),
		"XDG_CACHE_HOME": t.TempDir(),
		"GOMODCACHE":     t.TempDir(),
		"GOPROXY":        "file://" + proxy,
		"GOSUMDB":        "off",
	} {
		t.Setenv(name, value)
	}
	// The files of the module cache are read-only.
	t.Cleanup(func() { require.NoError(t, exec.Command("go", "clean", "-modcache").Run()) })
}

// toyAdapter starts the module toy.test/server. It has no client.
type toyAdapter struct{}

func (toyAdapter) Command(n *servers.Node) (*exec.Cmd, error) {
	return exec.Command(n.Settings.Bin), nil
}
func (toyAdapter) Dial(context.Context, *servers.Node) (servers.Client, error) {
	return nil, errors.ErrUnsupported
}

// TestFailpointsOfBranch builds a branch of a repository with two modules, and then delays and
// crashes the result at a failpoint in its dependency.
func TestFailpointsOfBranch(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	serveToyModules(t)
	toy, err := build.Pin(servers.GoProgram{Name: "toy", Module: "toy.test/server", Version: "main"}, io.Discard)
	require.NoError(t, err)
	require.Equal(t, toyVersion, toy.Version)
	bin, err := build.Cached(toy, false /* forSimulation */, io.Discard)
	require.NoError(t, err)
	settings := servers.Settings{Bin: bin, Failpoints: build.Failpoints(bin)}
	require.Equal(t, []string{"atStart", "step"}, settings.Failpoints)

	s := prepare(t, Config{Adapter: toyAdapter{}, Nodes: 1, Settings: settings, Network: network.NewPlain}, stoppedAt(0))
	m := s.nodes[0]
	awaitLines := func(want ...string) {
		t.Helper()
		require.Eventually(t, func() bool {
			rest := want
			for _, line := range m.log.Since(0) {
				if len(rest) > 0 && strings.HasSuffix(line.Text, rest[0]) {
					rest = rest[1:]
				}
			}
			return len(rest) == 0
		}, time.Minute, time.Millisecond, "%q", want)
	}
	arm := func(point string, n world.NodeID, act target.Act) func() []string {
		disarm, err := s.failpoints.Arm([]string{point}, n, act)
		require.NoError(t, err)
		return disarm
	}
	arm("step", 1, target.Act{Kind: target.ActDelay, By: time.Hour, Skip: 2})
	require.NoError(t, m.Start())
	awaitLines("delay of 1h0m0s at failpoint step", "passed", "passed", "passed") // later goroutines overtake
	disarmStart := arm("atStart", target.AnyNode, target.Act{Process: true})
	disarmStep := arm("step", 1, target.Act{Process: true})
	awaitLines("crash at failpoint step", "started", "crash at failpoint atStart", "started")
	require.Equal(t, []string{"atStart"}, disarmStart())
	require.Equal(t, []string{"step"}, disarmStep())
	require.Empty(t, m.UnexpectedExit())
	require.Positive(t, s.failpoints.countReached()["failpoint step"])
}

// TestFailpointsOfDirectory checks that a directory is compiled with the failpoints of its
// workspace and its dependencies, and that none of its files change.
func TestFailpointsOfDirectory(t *testing.T) {
	testutil.OnlySlow(t)
	serveToyModules(t)
	dir := t.TempDir()
	files := map[string]string{
		"go.work":        "go 1.21\nuse ./server\n",
		"server/main.go": toyMain,
		"server/go.mod":  "module mine\ngo 1.21\nrequire toy.test/lib " + toyVersion + "\n",
	}
	writeFiles(t, dir, files)
	toy := servers.GoProgram{Name: "toy", Dir: filepath.Join(dir, "server"), Package: "."}
	bin, err := toy.Build(t.TempDir(), false, io.Discard)
	require.NoError(t, err)
	require.Equal(t, []string{"atStart", "step"}, build.Failpoints(bin))
	program, err := os.ReadFile(bin)
	require.NoError(t, err)
	require.True(t, bytes.Contains(program, []byte("toy.test/lib.ordealHit")))
	for name, want := range files {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, string(text))
	}
}
