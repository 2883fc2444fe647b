package simproc

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestForwardedOutputIsDiscarded checks that the file of a node's output takes bounded space.
func TestForwardedOutputIsDiscarded(t *testing.T) {
	t.Parallel()
	out, err := os.OpenFile(filepath.Join(t.TempDir(), "n1.out"), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	require.NoError(t, err)
	defer out.Close()
	n := &Node{w: new(World), out: out, command: Command{Output: io.Discard}}
	chunk := make([]byte, outputKeptBytes)
	for range 3 {
		_, err := out.Write(chunk)
		require.NoError(t, err)
		n.forwardOutput()
	}
	require.EqualValues(t, 3*outputKeptBytes, n.outputOffset)
	info, err := out.Stat()
	require.NoError(t, err)
	require.Less(t, info.Sys().(*syscall.Stat_t).Blocks*512, int64(2*outputKeptBytes))
}
