package sandbox

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// markVariable is an environment variable that all processes of one sandbox inherit, so that the
// test can find them.
const markVariable = "CELL_TEST_MARK"

func TestMain(m *testing.M) {
	Child()
	if os.Getenv(markVariable) != "" {
		os.Exit(workerMain())
	}
	os.Exit(m.Run())
}

// workerMain imitates a command. In the sandbox it creates a data directory, a child process and a
// detached orphan.
func workerMain() int {
	box, code, err := Enter()
	if box == nil {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		return code
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	dir, err := box.MkdirTemp(os.Getenv("CELL_TEST_PARENT"))
	if err != nil {
		panic(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "data"), make([]byte, 1<<20), 0o600); err != nil {
		panic(err)
	}
	node := exec.Command("sh", "-c", "(setsid sleep 1000 &); sleep 1000")
	if err := node.Start(); err != nil {
		panic(err)
	}
	fmt.Printf("runs; allows %s\n", box.Features)
	switch os.Getenv("CELL_TEST_END") {
	case "code":
		return 7
	case "panic":
		panic("requested by the test")
	case "deaf":
		time.Sleep(time.Hour)
	}
	<-interrupted
	fmt.Println("shutting down gracefully")
	return 3
}

// cleanupTimeout is a generous cleanup timeout for busy machines.
const cleanupTimeout = 20 * time.Second

// testSandbox is a sandbox that runs in a subprocess of the test binary.
type testSandbox struct {
	t      *testing.T
	front  *exec.Cmd
	mark   string
	parent string
	out    *bytes.Buffer
}

// prepare returns a sandbox that has not been started. more holds additional environment variables.
func prepare(t *testing.T, end string, more ...string) *testSandbox {
	r := &testSandbox{t: t, mark: rand.Text(), parent: t.TempDir(), out: new(bytes.Buffer)}
	r.front = exec.Command("/proc/self/exe")
	r.front.Env = append(os.Environ(), markVariable+"="+r.mark, "CELL_TEST_PARENT="+r.parent, "CELL_TEST_END="+end)
	r.front.Env = append(append(r.front.Env, "XDG_CACHE_HOME="+t.TempDir()), more...)
	return r
}

// start starts a sandbox and waits until its worker is running.
func start(t *testing.T, end string, more ...string) *testSandbox {
	t.Helper()
	r := prepare(t, end, more...)
	read, write, err := os.Pipe()
	require.NoError(t, err)
	r.front.Stdout = write
	r.front.Stderr = write
	require.NoError(t, r.front.Start())
	write.Close()
	buffer := make([]byte, 4096)
	n, err := read.Read(buffer)
	require.NoError(t, err, "the worker did not start")
	r.out.Write(buffer[:n])
	require.Contains(t, r.out.String(), "runs", "the worker did not start")
	t.Cleanup(func() { read.Close() })
	t.Log(strings.TrimSpace(r.out.String()))
	return r
}

// processes returns the PIDs of all processes of the sandbox.
func (s *testSandbox) processes() []int {
	paths, err := filepath.Glob("/proc/[0-9]*/environ")
	require.NoError(s.t, err)
	var pids []int
	for _, path := range paths {
		if text, err := os.ReadFile(path); err == nil && bytes.Contains(text, []byte(s.mark)) {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			require.NoError(s.t, err)
			pids = append(pids, pid)
		}
	}
	return pids
}

// mainPIDs returns the PIDs of the front process, the supervisor and the worker, if they have
// started.
func (s *testSandbox) mainPIDs() []int {
	parts := []int{s.front.Process.Pid}
	all := s.processes()
	tree := ReadProcessTree()
	for range 2 {
		child := slices.IndexFunc(all, func(pid int) bool { return slices.Contains(tree[parts[len(parts)-1]], pid) })
		if child >= 0 {
			parts = append(parts, all[child])
		}
	}
	return parts
}

func (s *testSandbox) requireNothingLeft() {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		entries, err := os.ReadDir(s.parent)
		return err == nil && len(entries) == 0 && len(s.processes()) == 0
	}, cleanupTimeout, 5*time.Millisecond, "cleanup is incomplete: processes %v, directory %s", s.processes(), s.parent)
}

func TestExitCodeIsPropagated(t *testing.T) {
	t.Parallel()
	r := start(t, "code")
	r.front.Wait()
	require.Equal(t, 7, r.front.ProcessState.ExitCode())
	require.Empty(t, r.processes(), "cleanup completes before the front process exits")
	r.requireNothingLeft()
}

func TestPanicLeavesNothing(t *testing.T) {
	t.Parallel()
	r := start(t, "panic")
	r.front.Wait()
	require.Equal(t, 2, r.front.ProcessState.ExitCode())
	r.requireNothingLeft()
}

func TestInterruptShutsDownGracefully(t *testing.T) {
	t.Parallel()
	r := start(t, "")
	require.NoError(t, r.front.Process.Signal(os.Interrupt))
	r.front.Wait()
	require.Equal(t, 3, r.front.ProcessState.ExitCode())
	r.requireNothingLeft()
}

func TestSecondInterruptKills(t *testing.T) {
	t.Parallel()
	r := start(t, "deaf")
	require.NoError(t, r.front.Process.Signal(os.Interrupt))
	require.NotEmpty(t, r.processes(), "the first interrupt only reaches the worker")
	require.NoError(t, r.front.Process.Signal(syscall.SIGTERM))
	r.front.Wait()
	r.requireNothingLeft()
}

// TestKillOfAnyProcessLeavesNothing kills the front process, the supervisor and the worker in turn.
func TestKillOfAnyProcessLeavesNothing(t *testing.T) {
	t.Parallel()
	for i := range 3 {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			r := start(t, "deaf")
			require.NoError(t, syscall.Kill(r.mainPIDs()[i], syscall.SIGKILL))
			go r.front.Wait()
			r.requireNothingLeft()
		})
	}
}

// TestKillAtAnyMomentLeavesNothing kills a random process, sometimes while the sandbox is still
// being set up.
func TestKillAtAnyMomentLeavesNothing(t *testing.T) {
	t.Parallel()
	for i := range 10 {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			r := prepare(t, "deaf")
			require.NoError(t, r.front.Start())
			var all []int
			require.Eventually(t, func() bool {
				all = r.processes()
				return len(all) > i/2
			}, cleanupTimeout, time.Millisecond)
			parts := r.mainPIDs()
			victim := mathrand.IntN(len(all))
			t.Logf("killing process %d of %d", victim+1, len(all))
			err := syscall.Kill(all[victim], syscall.SIGKILL)
			gone := errors.Is(err, syscall.ESRCH) // startup helpers exit by themselves
			require.True(t, err == nil || gone, "%v", err)
			killed := time.Now()
			if gone || !slices.Contains(parts, all[victim]) {
				// the worker survives the exit of a node
				require.NoError(t, r.front.Process.Kill())
			}
			r.front.Wait()
			r.requireNothingLeft()
			t.Logf("cleanup took %v", time.Since(killed))
		})
	}
}

// TestStaleSandboxIsCleanedUp checks that if all processes are killed at once, as in a
// power loss, the next sandbox removes their directories.
func TestStaleSandboxIsCleanedUp(t *testing.T) {
	t.Parallel()
	cache := "XDG_CACHE_HOME=" + t.TempDir()
	dead := start(t, "deaf", cache)
	live := start(t, "", cache)
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		for _, pid := range dead.processes() {
			syscall.Kill(pid, signal)
		}
	}
	dead.front.Wait()
	entries, err := os.ReadDir(dead.parent)
	require.NoError(t, err)
	require.Len(t, entries, 1, "no process survived to remove the directory")

	next := start(t, "code", cache)
	next.front.Wait()
	dead.requireNothingLeft()
	next.requireNothingLeft()
	entries, err = os.ReadDir(live.parent)
	require.NoError(t, err)
	require.Len(t, entries, 1, "a running sandbox keeps its directory")
	require.NoError(t, live.front.Process.Signal(os.Interrupt))
	live.front.Wait()
	live.requireNothingLeft()
}
