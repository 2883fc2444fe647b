package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// secretVariables is the environment of testdata/indiscreet. COMMON is also the name of the workload.
var secretVariables = []string{
	`ODD=FROM-ENV "$KEY" & <it's> FROM-ENV`, "PLAIN=FROM-ENV$1", "ARG=FROM-ENV arg", "SET=FROM-ENV,set", "COMMON=register",
}

var (
	// anyMarker matches a secret of that server, with its surroundings. A shorter start may remain
	// where a quotation was cut off.
	anyMarker = regexp.MustCompile(`(LITERAL-|FROM-E).{0,60}`)
	// encodedData matches the data of a report, or the credentials of basic authentication.
	encodedData = regexp.MustCompile(`H4sI[\w-]+|Basic [\w-]+`)
)

// TestSecretsStayAtHome plants secrets in each place that can have one, lets a server echo them, and
// searches all output.
func TestSecretsStayAtHome(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/indiscreet")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module indiscreet\ngo 1.27"), 0o644))
	plan := []byte("+0.010s admin-command snapshot all\n")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "plan.txt"), plan, 0o644))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // it may have to build the simulation
	defer cancel()
	fail := func(args ...string) string {
		cmd := exec.CommandContext(ctx, binary, args...)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), secretVariables...)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, cli.ExitFail, cmd.ProcessState.ExitCode(), "%v: %s", args, out)
		assert.Empty(t, string(anyMarker.Find(out)), args)
		return string(out)
	}
	const args = "-args=--one=LITERAL-ARGS --two=${env ARG}"
	search := func(own ...string) {
		fail(append(own, args, "-set=label=${env SET}", "-check=false", "-workload=register", "-schedule=plan.txt",
			"-duration=300ms", "-rate=100", "-clients=2")...)
	}
	search("test", "-simulated", "-shrink=300ms", "-junit=out/junit.xml")
	search("test", "-net=plain", "-without=disk", "-shrink=0", "-json", "-out=out/real")
	if testutil.Long { // it spends a fixed budget on a case
		search("nightly", ".", "-shrink=0", "-for=1m", "-until-fail", "-out=out/nightly")
	}

	const run = "out/register-1"
	require.Contains(t, fail("replay", run, "-v"), "the traces agree")
	require.Contains(t, fail("replay", run+"/"+runs.ShrunkDir), "the traces agree")
	require.NotContains(t, fail("replay", run+"/"+runs.CaseFile), "left out")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "out/posted"), 0o755))
	require.NoError(t, os.Link(filepath.Join(dir, run, runs.SummaryFile), filepath.Join(dir, "out/posted/summary.json")))
	require.Contains(t, fail("replay", "out/posted", "./ordeal.yaml"), "--one=*** --two=${env ARG}")
	require.Contains(t, fail("replay", "out/posted", "./ordeal.yaml", args), "the traces agree")
	code, _, stderr := ordeal(t, dir, "replay", run)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "export ODD=")

	files := readDecoded(t, filepath.Join(dir, "out"))
	for name, text := range files {
		if filepath.Base(name) == runs.PrivateFile {
			assert.Contains(t, text, "LITERAL-ARGS", name)
			assert.NotContains(t, text, "FROM-ENV", name)
		} else {
			assert.Empty(t, anyMarker.FindString(text), name)
		}
	}
	// The control: the server has received the values, and its echo has reached these files.
	for _, name := range []string{"register-1/n1.log", "register-1/report.html", "real/register-1/history.jsonl"} {
		for _, mask := range []string{"${ODD}", "${PLAIN}", "${ARG}", "${SET}", "--password=***"} {
			assert.True(t, bytes.Contains([]byte(files[name]), []byte(mask)), "%s lacks %s", name, mask)
		}
	}
	info, err := os.Stat(filepath.Join(dir, run, runs.PrivateFile))
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o600), info.Mode())
}

// readDecoded returns the files below dir by their relative paths, each followed by the data that is
// encoded in it.
func readDecoded(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	for name, content := range harness.FilesBelow(dir) {
		text, err := io.ReadAll(content)
		require.NoError(t, err)
		files[name] = string(text)
		for _, encoded := range encodedData.FindAll(text, -1) {
			// A masked header may end within a group, and still yields its start.
			data, _ := base64.RawURLEncoding.AppendDecode(nil, bytes.TrimPrefix(encoded, []byte("Basic ")))
			if zip, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
				data, err = io.ReadAll(zip)
				require.NoError(t, err, name)
			}
			files[name] += string(data)
		}
		if filepath.Base(name) == runs.ReportFile {
			require.Contains(t, files[name][len(text):], `"logs"`, "the data of %s was not decoded", name)
		}
	}
	return files
}
