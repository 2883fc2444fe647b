package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/internal/testutil"
)

// workstation is a copy of a project, with the environment of its user.
type workstation struct {
	checkout, umask string
	env             []string
}

// newWorkstations returns two workstations that have a directory of testdata. They share only the
// caches of Go, which saves time, and the second one reaches Go's files by other paths.
func newWorkstations(t *testing.T, project string) (ci, laptop workstation) {
	testutil.OnlyLinux(t)
	goEnv := func(name string) string {
		value, err := exec.Command("go", "env", name).Output()
		require.NoError(t, err)
		return strings.TrimSpace(string(value))
	}
	home := filepath.Join(t.TempDir(), strings.Repeat("long name ", 12)) // too long for a Unix socket
	ci = workstation{checkout: filepath.Join(t.TempDir(), "ci"), umask: "022"}
	laptop = workstation{
		checkout: filepath.Join(home, "another-name-for-the-checkout"),
		umask:    "077",
		env:      []string{"XDG_CACHE_HOME=" + home, "TMPDIR=" + t.TempDir(), "GOCACHE=" + goEnv("GOCACHE")},
	}
	for _, w := range []workstation{ci, laptop} {
		require.NoError(t, os.CopyFS(w.checkout, os.DirFS(filepath.Join("testdata", project))))
	}
	for _, name := range []string{"GOROOT", "GOMODCACHE"} {
		link := filepath.Join(home, name)
		require.NoError(t, os.Symlink(goEnv(name), link))
		laptop.env = append(laptop.env, name+"="+link)
	}
	return ci, laptop
}

// ordeal runs the command in the checkout, and returns all of its output.
func (w workstation) ordeal(args ...string) string {
	cmd := exec.Command("sh", append([]string{"-c", "umask " + w.umask + `; exec "$0" "$@"`, binary}, args...)...)
	cmd.Dir = w.checkout
	cmd.Env = append(cmd.Environ(), w.env...)
	out, _ := cmd.CombinedOutput() // the exit code is the verdict
	return string(out)
}

// requireExactReplay moves the only run of ci to laptop, and checks that its replay has the same build,
// trace and log.
func requireExactReplay(t *testing.T, ci, laptop workstation, log string, replayArgs ...string) {
	logs, err := filepath.Glob(filepath.Join(ci.checkout, "out", "*", log))
	require.NoError(t, err)
	require.Len(t, logs, 1)
	run := filepath.Join(t.TempDir(), "downloaded")
	require.NoError(t, os.Rename(filepath.Dir(logs[0]), run))
	require.NoError(t, os.RemoveAll(ci.checkout))

	out := laptop.ordeal(append([]string{"replay", run}, replayArgs...)...)
	read := func(dir string) (runs.Build, string) {
		summary, err := runs.ReadSummary(dir)
		require.NoError(t, err, out)
		text, err := os.ReadFile(filepath.Join(dir, log))
		require.NoError(t, err)
		return summary.Build, string(text)
	}
	recordedBuild, recordedLog := read(run)
	replayedBuild, replayedLog := read(filepath.Join(run, runs.ReplayDir))
	require.Equal(t, recordedLog, replayedLog)
	require.True(t, recordedBuild.SameAs(replayedBuild), "%v\n%v", recordedBuild.Files, replayedBuild.Files)
	require.Contains(t, out, "the traces agree")
}

func TestGoTestReplaysElsewhere(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	ci, laptop := newWorkstations(t, "curious")
	require.Contains(t, ci.ordeal("stress", "./inner", "-seed=1", "-out=out"), "all is logged")
	requireExactReplay(t, ci, laptop, runs.TestLogFile)
}

func TestServerReplaysElsewhere(t *testing.T) {
	testutil.OnlyLong(t) // it links the guest again
	t.Parallel()
	ci, laptop := newWorkstations(t, "racy")
	for _, w := range []workstation{ci, laptop} {
		require.NoError(t, editFile(filepath.Join(w.checkout, "ordeal.yaml"), ":8080", ":8080 $DIR $SRC"))
		const forgets = `os.Remove("journal"); log.SetFlags(log.Llongfile); log.Print(os.Args, os.Environ()); load()`
		require.NoError(t, editFile(filepath.Join(w.checkout, "main.go"), "load()", forgets))
	}
	require.NoError(t, os.WriteFile(filepath.Join(ci.checkout, "plan"), []byte("+0.5s for 0.2s kill all\n"), 0o644))
	out := ci.ordeal("test", "-simulated", "-schedule=plan", "-workload=register", "-duration=1s", "-seed=1",
		"-check=false", "-shrink=0")
	require.Contains(t, out, "FAIL")
	requireExactReplay(t, ci, laptop, "n1.log", ".")
}
