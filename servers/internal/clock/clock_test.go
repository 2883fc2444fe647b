package clock

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
)

// clockVariable makes the test binary print its clocks instead of running the tests.
const clockVariable = "CLOCK_TEST_PRINT"

func TestMain(m *testing.M) {
	if os.Getenv(clockVariable) != "" {
		printClocks()
		return
	}
	os.Exit(m.Run())
}

// printClocks prints the wall clock and the elapsed monotonic time for each line of input.
func printClocks() {
	begin := time.Now()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		fmt.Println(time.Now().UnixNano(), int64(time.Since(begin)))
	}
}

// clockProcess is a child process that prints its clocks on request.
type clockProcess struct {
	t     *testing.T
	in    io.Writer
	lines *bufio.Scanner
}

// startClockProcess starts c with a controllable wall clock. It skips the test if the machine does
// not support that.
func startClockProcess(t *testing.T, c *exec.Cmd, execs int) (*clockProcess, *Wall) {
	t.Helper()
	in, err := c.StdinPipe()
	require.NoError(t, err)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	c.Stderr = os.Stderr
	k, err := Start(c, execs)
	if errors.Is(err, syscall.EPERM) && c.Process == nil {
		t.Skip("tracing is not permitted")
	} else if errors.Is(err, errors.ErrUnsupported) {
		c.Process.Kill()
		c.Wait()
		t.Skip(err)
	}
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Process.Kill()
		k.AwaitUntraced()
		c.Wait()
		k.Close()
	})
	return &clockProcess{t, in, bufio.NewScanner(out)}, k
}

func testExecutable(t *testing.T) string {
	path, err := os.Executable()
	require.NoError(t, err)
	return path
}

// readClocks returns the offset of the process's wall clock and its elapsed monotonic time.
func (p *clockProcess) readClocks() (ahead, passed time.Duration) {
	p.t.Helper()
	fmt.Fprintln(p.in)
	require.True(p.t, p.lines.Scan(), "process exited")
	var wall int64
	_, err := fmt.Sscan(p.lines.Text(), &wall, &passed)
	require.NoError(p.t, err)
	return time.Duration(wall - time.Now().UnixNano()), passed
}

// clockTolerance is the tolerance for response time on a busy machine.
const clockTolerance = float64(5 * time.Second)

func TestWallClockMoves(t *testing.T) {
	t.Parallel()
	c := exec.Command(testExecutable(t))
	c.Env = append(os.Environ(), clockVariable+"=1")
	a, k := startClockProcess(t, c, 0)
	for _, want := range []time.Duration{0, time.Hour, -24 * time.Hour, 0} {
		require.NoError(t, k.Set(want))
		got, passed := a.readClocks()
		require.InDelta(t, want, got, clockTolerance)
		require.Less(t, passed, time.Minute, "only the wall clock moves")
	}
	require.Error(t, k.Set(-100*365*24*time.Hour))
}

// TestClockThroughShell checks a script that runs other programs, receives signals, is paused and
// execs another shell before it execs its server. The server starts with the offset that was set in
// the meantime.
func TestClockThroughShell(t *testing.T) {
	t.Parallel()
	c := exec.Command("sh", "-c",
		`trap 'echo trapped' USR1; kill -USR1 $$; read go; env true; exec sh -c 'exec "$0"' "$0"`, testExecutable(t))
	c.Env = append(os.Environ(), clockVariable+"=1")
	a, k := startClockProcess(t, c, 0)
	require.True(t, a.lines.Scan())
	require.ErrorIs(t, k.Set(time.Hour), target.ErrClockUnreachable)
	require.NoError(t, c.Process.Signal(syscall.SIGSTOP))
	fmt.Fprintln(a.in)
	require.NoError(t, c.Process.Signal(syscall.SIGCONT))
	got, _ := a.readClocks()
	require.InDelta(t, time.Hour, got, clockTolerance)
	require.NoError(t, k.Set(-time.Hour))
	got, _ = a.readClocks()
	require.InDelta(t, -time.Hour, got, clockTolerance)
}

// TestClockInCPrograms checks all three libc time functions, and that a forked child, such as a
// PostgreSQL backend, sees later jumps.
func TestClockInCPrograms(t *testing.T) {
	t.Parallel()
	compiler, err := exec.LookPath("cc")
	if err != nil {
		t.Skip("no C compiler")
	}
	dir := t.TempDir()
	source := filepath.Join(dir, "tell.c")
	require.NoError(t, os.WriteFile(source, []byte(`
#include <stdio.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>
int main() {
	int child = fork();
	if (child) {
		printf("%d\n", child);
		fflush(stdout);
		return pause();
	}
	while (getchar() != EOF) {
		struct timespec ts, coarse;
		struct timeval tv;
		time_t t;
		clock_gettime(CLOCK_REALTIME, &ts);
		clock_gettime(CLOCK_REALTIME_COARSE, &coarse);
		gettimeofday(&tv, 0);
		time(&t);
		printf("%ld %ld %ld %ld %ld\n", ts.tv_sec, coarse.tv_sec, tv.tv_sec, t, time(0));
		fflush(stdout);
	}
}`), 0o600))
	for _, kind := range []string{"-static", "-pie"} {
		program := filepath.Join(dir, "tell"+kind)
		out, err := exec.Command(compiler, kind, "-o", program, source).CombinedOutput()
		require.NoError(t, err, string(out))
		a, k := startClockProcess(t, exec.Command("sh", "-c", "exec "+program), 1)
		require.True(t, a.lines.Scan())
		child, err := strconv.Atoi(a.lines.Text())
		require.NoError(t, err)
		require.NoError(t, k.Set(48*time.Hour, child))
		fmt.Fprintln(a.in)
		require.True(t, a.lines.Scan())
		var times [5]int64
		_, err = fmt.Sscan(a.lines.Text(), &times[0], &times[1], &times[2], &times[3], &times[4])
		require.NoError(t, err)
		for i, got := range times {
			require.InDelta(t, time.Now().Add(48*time.Hour).Unix(), got, 5, strconv.Itoa(i))
		}
	}
}

func TestClockOfMissingProgram(t *testing.T) {
	t.Parallel()
	_, err := Start(exec.Command("/not/there"), 0)
	require.Error(t, err)
	require.NotErrorIs(t, err, errors.ErrUnsupported)
	c := exec.Command("true")
	_, err = Start(c, 1)
	if errors.Is(err, syscall.EPERM) {
		t.Skip("tracing is not permitted")
	}
	require.Error(t, err, "the program never calls exec")
	require.NoError(t, c.Wait())
}

func TestClockBinaryMatchesSource(t *testing.T) {
	t.Parallel()
	if runtime.GOARCH != "amd64" {
		t.Skip("the source is for amd64")
	}
	for _, tool := range []string{"as", "objcopy"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	object := filepath.Join(t.TempDir(), "clock.o")
	binary := filepath.Join(t.TempDir(), "clock.bin")
	out, err := exec.Command("as", "-o", object, "clock.asm").CombinedOutput()
	require.NoError(t, err, string(out))
	out, err = exec.Command("objcopy", "-O", "binary", "-j", ".text", object, binary).CombinedOutput()
	require.NoError(t, err, string(out))
	want, err := os.ReadFile(binary)
	require.NoError(t, err)
	got, err := os.ReadFile("clock.bin")
	require.NoError(t, err)
	require.Equal(t, want, got, "reassemble clock.asm as described in its header")
}
