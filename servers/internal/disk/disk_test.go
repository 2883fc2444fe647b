//go:build linux && (amd64 || arm64)

package disk

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// programVariable is the environment variable that makes the test binary run a test program instead
// of the tests.
const programVariable = "ORDEAL_TEST_VICTIM"

// testPrograms holds the test programs by name. They run in the data directory, print their
// progress, and must keep running until they are killed.
var testPrograms = map[string]func(){}

func TestMain(m *testing.M) {
	Child()
	if name := os.Getenv(programVariable); name != "" {
		testPrograms[name]()
		io.Copy(io.Discard, os.Stdin) // block until the test exits
		return
	}
	os.Exit(m.Run())
}

// process is a child process that runs on a Disk.
type process struct {
	t      testing.TB
	disk   *Disk
	cmd    *exec.Cmd
	in     io.Writer
	lines  *bufio.Scanner
	killed bool
}

func newDisk(t *testing.T) (d *Disk, dir string) {
	t.Helper()
	dir = t.TempDir()
	d, err := New(dir, false /* strict */)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d, dir
}

// startOnDisk starts a process on d; see newProcess.
func startOnDisk(t testing.TB, d *Disk, command ...string) *process {
	t.Helper()
	p := newProcess(t, d.dir, command...)
	p.disk = d
	started, err := d.Wrap(p.cmd)
	require.NoError(t, err)
	p.start()
	require.NoError(t, started())
	return p
}

// newProcess prepares a test program to run in dir, or an executable if no test program has that
// name.
func newProcess(t testing.TB, dir string, command ...string) *process {
	t.Helper()
	c := exec.Command(command[0], command[1:]...)
	if testPrograms[command[0]] != nil {
		self, err := os.Executable()
		require.NoError(t, err)
		c = exec.Command(self, command[1:]...)
		c.Env = append(os.Environ(), programVariable+"="+command[0])
	}
	c.Dir = dir
	c.Stderr = os.Stderr
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	in, err := c.StdinPipe()
	require.NoError(t, err)
	return &process{t: t, cmd: c, in: in, lines: bufio.NewScanner(out)}
}

func (p *process) start() {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Start())
	p.t.Cleanup(p.kill)
}

// awaitLine reads the process's output up to the given line.
func (p *process) awaitLine(line string) {
	p.t.Helper()
	for p.lines.Scan() {
		if p.lines.Text() == line {
			return
		}
		p.t.Log(p.lines.Text())
	}
	p.t.Fatalf("process exited before printing %q", line)
}

func (p *process) kill() {
	if !p.killed {
		p.killed = true
		syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		p.cmd.Wait()
	}
}

// losePower cuts the power, kills the process and returns the loss.
func (p *process) losePower() Loss {
	p.t.Helper()
	p.disk.CutPower()
	p.kill()
	l, err := p.disk.Settle()
	require.NoError(p.t, err)
	return l
}

// must aborts a test program if err is not nil.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func printLine(line string) { os.Stdout.WriteString(line + "\n") }

func TestFailedReadAfterTheListenerIsAnError(t *testing.T) {
	t.Parallel()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	defer syscall.Close(pair[0])
	defer syscall.Close(pair[1])
	require.NoError(t, syscall.SetNonblock(pair[0], true)) // so that the second read fails
	require.NoError(t, syscall.Sendmsg(pair[1], make([]byte, 8), syscall.UnixRights(syscall.Stderr), nil, 0))
	_, _, err = receiveListener(pair[0])
	require.ErrorIs(t, err, syscall.EAGAIN)
}
