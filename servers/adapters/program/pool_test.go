package program

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/servers"
)

func TestPoolForgetsEndedRuns(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	var pool Pool
	for range 3 {
		n := servers.NodeFor(servers.Node{}, nil)
		c := pool.Client(n, func() *exec.Cmd { return exec.Command("cat") }).(*client)
		require.NoError(t, c.prepare(t.Context()))
		require.Empty(t, pool.idle)
		w := c.worker
		c.Close()
		w.Stop() // as the end of a run does
		<-w.responses
	}
}
