package main

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// containerTimeout is the timeout for a container. It allows for a busy machine.
const containerTimeout = 2 * time.Minute

// docker runs the Docker client and returns its exit code and output.
func docker(t *testing.T, args ...string) (int, string) {
	cmd := exec.Command("docker", args...)
	out, err := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, "%v", err)
	return cmd.ProcessState.ExitCode(), string(out)
}

// buildImage builds the image of examples/deploy/Containerfile, or skips the test without Docker.
func buildImage(t *testing.T) (name string) {
	info, err := exec.Command("docker", "info", "--format={{.OSType}}").Output()
	if err != nil || runtime.GOOS != "linux" {
		t.Skipf("this test needs Linux and a Docker daemon: %v %s", err, info)
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(deploy)))
	build := exec.Command("go", "build", "-buildvcs=false", "-trimpath", "-o", filepath.Join(dir, "ordeal"), ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)
	name = "ordeal-test-" + strings.ToLower(rand.Text())
	code, out := docker(t, "build", "-f", filepath.Join(dir, "Containerfile"), "-t", name, dir)
	require.Zero(t, code, out)
	t.Cleanup(func() { docker(t, "rmi", "-f", name) })
	return name
}

// deployment runs containers of the image on a shared volume, with the same restrictions as the
// manifests.
type deployment struct {
	t      *testing.T
	image  string
	volume string
}

func newDeployment(t *testing.T, image string) deployment {
	d := deployment{t: t, image: image, volume: image + "-" + rand.Text()}
	t.Cleanup(func() { docker(t, "volume", "rm", "-f", d.volume) })
	return d
}

// start starts a container and returns its name.
func (d deployment) start(args string) string {
	name := d.image + "-" + rand.Text()
	d.t.Cleanup(func() { docker(d.t, "rm", "-f", name) })
	run := []string{
		"run", "-d", "--name", name, "--network=none", "--read-only", "--cap-drop=ALL",
		"-e", "GOMAXPROCS=1", "-v", d.volume + ":/data", d.image,
	}
	code, out := docker(d.t, append(run, strings.Fields(args)...)...)
	require.Zero(d.t, code, out)
	return name
}

// wait waits for a container to exit with the code want, and returns its output.
func (d deployment) wait(name string, want int) string {
	d.t.Helper()
	_, code := docker(d.t, "wait", name)
	_, logs := docker(d.t, "logs", name)
	require.Equal(d.t, fmt.Sprint(want), strings.TrimSpace(code), logs)
	return logs
}

// read returns the contents of a file on the volume, or "" if it does not exist.
func (d deployment) read(container, file string) string {
	out, _ := exec.Command("docker", "cp", container+":/data/"+file, "-").Output()
	archive := tar.NewReader(bytes.NewReader(out))
	_, _ = archive.Next()
	text, _ := io.ReadAll(archive)
	return string(text)
}

// TestImage checks that the container image is self-contained, and that nightly shards in separate
// containers can be killed, resumed and merged.
func TestImage(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	image := buildImage(t)
	t.Run("runs and replays without Go or sources", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, image)
		out := d.wait(d.start("run -v -workload=register -seeds=1 -nemesis=crash/at -duration=10s"), cli.ExitOK)
		require.Regexp(t, `(?m)^crash/at +[1-9]`, out, "a failpoint has fired")
		require.Contains(t, d.wait(d.start("replay out/register-1"), cli.ExitOK), "the traces agree")
		out = d.wait(d.start("run -bug=stale-read"), cli.ExitUsage)
		require.Contains(t, out, "requires Go")
	})
	t.Run("three shards give one result", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, image)
		shard := func(i int, more string) string {
			const flags = "-seed=1 -workload=register -nemesis=none -duration=100ms"
			return d.start(fmt.Sprintf("nightly -out=nightly -shard=%d/3 %s %s", i, flags, more))
		}
		victim := shard(1, "")
		first := shard(0, "-seeds=1")
		last := shard(2, "-seeds=1")
		d.wait(first, cli.ExitOK)
		d.wait(last, cli.ExitOK)
		started := func() bool { return d.read(victim, "nightly/shard-1/nightly.json") != "" }
		require.Eventually(t, started, containerTimeout, 100*time.Millisecond)
		require.Contains(t, d.wait(shard(1, ""), cli.ExitUsage), "shard 1 is already running")

		code, out := docker(t, "kill", victim)
		require.Zero(t, code, out)
		d.wait(victim, 128+9) // the exit code after SIGKILL
		out = d.wait(d.start("nightly -merge -out=nightly"), cli.ExitInconclusive)
		require.Contains(t, out, "2 of 3 shards finished; shard 1: died")
		require.Contains(t, d.read(victim, "nightly/index.html"), "Incomplete: shard 1 (died).")

		d.wait(shard(1, "-seeds=1"), cli.ExitOK)
		out = d.wait(d.start("nightly -merge -out=nightly"), cli.ExitOK)
		require.Regexp(t, `nightly run 1: \d+ runs; 3 of 3 shards finished`, out)
		page := d.read(victim, "nightly/index.html")
		require.Contains(t, page, `<span class="badge ok">OK</span> Nightly run 1`)
		require.Equal(t, 3, strings.Count(page, "<td>finished</td>"))
		require.Contains(t, d.read(victim, "nightly/junit.xml"), `tests="3" failures="0" errors="0" skipped="0"`)
	})
}
