package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// tinyServer is a workspace with a durable key-value server of one node. It compiles only if go.work,
// the replace directive, the build tag and cgo all apply, and starts only with an intact file.
var tinyServer = map[string]string{
	"ordeal.yaml": `
build: {dir: server, tags: [tiny], cgo: true}
nodes: 1
start: $BIN $HOST:8080
files: {conf/name: $NAME}
client: {protocol: http, port: 8080, get: {path: /$KEY}, put: {path: /$KEY, body: $VALUE}, delete: {path: /$KEY}}
election: 200ms
`,
	"go.work":         "go 1.26\nuse (\n./server\n./used\n)",
	"used/go.mod":     "module used",
	"used/a.go":       "package used",
	"replaced/go.mod": "module replaced",
	"replaced/a.go":   "package replaced",
	"server/go.mod":   "module tiny\ngo 1.26\nrequire replaced v0.0.0\nreplace replaced => ../replaced",
	"server/main.go": `//go:build tiny && cgo
package main

import ("io"; "log"; "net/http"; "os"; "sync"; _ "replaced"; _ "used")

func main() {
	if name, err := os.ReadFile("conf/name"); string(name) != "n1" && string(name) != "n2" {
		log.Fatalf("damaged file: %q, %v", name, err)
	}
	var mu sync.Mutex
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		if key := "key-" + r.URL.Path[1:]; err != nil {
			w.WriteHeader(400)
		} else if r.Method != "GET" {
			must(os.WriteFile("new", value, 0o644))
			syncFile("new")
			must(os.Rename("new", key))
			syncFile(".")
		} else if value, _ := os.ReadFile(key); len(value) == 0 {
			w.WriteHeader(404)
		} else {
			syncFile(".")
			w.Write(value)
		}
	})))
}

func syncFile(name string) {
	f, err := os.Open(name)
	must(err)
	must(f.Sync())
	f.Close()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
`,
}

// writeTinyServer writes tinyServer to a new directory named tiny, with replacements that are given
// as pairs of old and new text.
func writeTinyServer(t *testing.T, replacements ...string) (dir string) {
	if _, err := exec.LookPath("cc"); err != nil {
		t.Skip("cgo needs a C compiler")
	}
	dir = filepath.Join(t.TempDir(), "tiny")
	for name, text := range tinyServer {
		text = strings.NewReplacer(replacements...).Replace(text)
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return dir
}

// TestFile tests a server from its ordeal.yaml in real time, directly and in a nightly run.
func TestFile(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := writeTinyServer(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "faults.txt"), []byte("+0.100s for 0.100s kill all\n"), 0o644))
	for _, args := range [][]string{
		{"test", "-net=proxies", "-schedule=faults.txt"},
		{"nightly", ".", "-simulated=false", "-nemesis=none", "-for=1s"},
	} {
		code, stdout, stderr := ordeal(t, dir, append(args, "-duration=500ms", "-rate=100", "-clients=2")...)
		require.Equal(t, cli.ExitOK, code, "%v: %s%s", args, stdout, stderr)
	}
	code, _, stderr := ordeal(t, dir, "test", "-read-mode=stale")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "only one read mode")
}

// TestRepeatedWriteFails checks that an append or an increment in the file is used even by a single
// seed, and reveals a server that applies it twice.
func TestRepeatedWriteFails(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	for defect, verdict := range map[string]string{"none": "OK", "repeats": "FAIL"} {
		_, stdout, stderr := ordeal(t, paxoskvDir, "test", "-set=defect="+defect, "-v", "-check=false",
			"-nemesis=none", "-shrink=0", "-duration=1s", "-out="+t.TempDir())
		require.Contains(t, stdout+stderr, "register seed 1: OK")
		require.Contains(t, stdout+stderr, "append seed 1: "+verdict)
		require.Contains(t, stdout+stderr, "counter seed 1: "+verdict)
	}
}
