package simulated

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/simproc"
)

func TestOnlyHangAtStartEndsSimulation(t *testing.T) {
	t.Parallel()
	starting := new(Host)
	ready := &Host{ready: true}
	starting.noteExit("/bin/db", "exit status 1")
	require.NoError(t, starting.hung)
	starting.noteExit("/bin/db", simproc.HungStatus)
	require.ErrorContains(t, starting.hung, "db hung at its start")
	ready.noteExit("/bin/db", simproc.HungStatus)
	require.NoError(t, ready.hung, "a later hang may be a bug of the server")
}
