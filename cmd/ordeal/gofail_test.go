package main

import (
	"net"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestGofailVariablesHaveNoEffect passes values that gofail would reject, such as an address that is
// in use. It thus detects even a listener that would be closed at once.
func TestGofailVariablesHaveNoEffect(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	for name, value := range map[string]string{"GOFAIL_HTTP": taken.Addr().String(), "GOFAIL_FAILPOINTS": "invalid"} {
		cmd := exec.Command(binary, "store", "-help")
		cmd.Env = append(cmd.Environ(), name+"="+value)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "ignoring "+name)
	}
}
