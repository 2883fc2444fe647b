package sandbox

import (
	"bufio"
	"io"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFamilyEndsOrphans checks that End kills an orphan in its own session and spares another
// family.
//
// The test is not parallel: StartFamily briefly marks the whole process, so the children of other
// tests would join the family and be killed with it.
func TestFamilyEndsOrphans(t *testing.T) {
	if _, err := exec.LookPath("setsid"); err != nil || isForeignProcfs() {
		t.Skip("requires setsid and a /proc for this PID namespace")
	}
	start := func() (Family, io.Reader) {
		cmd := exec.Command("/bin/sh", "-c", `setsid sh -c 'echo detached; exec sleep 600' &`)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		f, err := StartFamily(cmd, cmd.Start)
		require.NoError(t, err)
		t.Cleanup(f.End)
		_, err = bufio.NewReader(out).ReadString('\n')
		require.NoError(t, err)
		_, err = cmd.Process.Wait()
		require.NoError(t, err)
		return f, out
	}
	ended, out := start()
	other, _ := start()
	require.Len(t, ended.Members(), 1)
	ended.End()
	_, err := io.ReadAll(out) // returns once the orphan has exited
	require.NoError(t, err)
	require.Len(t, other.Members(), 1)
}

// TestAwaitStopped is not parallel, for the same reason.
func TestAwaitStopped(t *testing.T) {
	if isForeignProcfs() {
		t.Skip("requires a /proc for this PID namespace")
	}
	cmd := exec.Command("sleep", "600")
	f, err := StartFamily(cmd, cmd.Start)
	require.NoError(t, err)
	t.Cleanup(func() {
		f.End()
		_ = cmd.Wait() // reports the kill
	})
	require.False(t, isStopped(cmd.Process.Pid))

	f.Signal(syscall.SIGSTOP)
	f.AwaitStopped()
	require.True(t, isStopped(cmd.Process.Pid))
}
