//go:build linux

package sandbox

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProcPath(t *testing.T) {
	t.Parallel()
	comm, err := os.ReadFile(ProcPath(os.Getpid(), "comm"))
	require.NoError(t, err)
	require.Equal(t, "sandbox.test", strings.TrimSpace(string(comm)))
}

func TestTranslate(t *testing.T) {
	t.Parallel()
	require.Zero(t, translatePID(1<<30), "no such process")
	if n := translatePID(os.Getpid()); !isForeignProcfs() && n != 0 { // 0 if pidfds are not permitted
		require.Equal(t, os.Getpid(), n)
	}
	require.Equal(t, 12, parsePID([]byte("pos:\t0\nPid:\t12\nNSpid:\t12\t1\n")))
}
