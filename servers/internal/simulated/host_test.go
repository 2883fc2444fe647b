package simulated

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers/internal/network"
	"ordeal/simproc"
)

func TestOnlyHangAtStartEndsSimulation(t *testing.T) {
	t.Parallel()
	starting := &Host{dump: "goroutine 7 [running]:\nmain.poll()\n\t/src/main.go:12 +0x1\n"}
	ready := &Host{ready: true}
	starting.noteExit("/bin/db", "exit status 1")
	require.NoError(t, starting.hung)
	starting.noteExit("/bin/db", simproc.HungStatus)
	require.Regexp(t, `db hung in .*poll`, starting.hung.Error())
	ready.noteExit("/bin/db", simproc.HungStatus)
	require.NoError(t, ready.hung, "a later hang may be a bug of the server")
	ready.cfg.WindowMax = 1
	ready.noteExit("/bin/db", simproc.HungStatus)
	require.Error(t, ready.hung, "the setup check ends at any hang")
}

func TestClientProcessNeverGetsTheNodeOfTheHarness(t *testing.T) {
	t.Parallel()
	const nodes = 3
	s := &Conn{running: map[int]*simulatedProgram{}}
	for range simulatedClientsMax / 2 {
		id := s.idleClientNode(nodes)
		require.NotEqual(t, network.Clients, id)
		s.running[id] = new(simulatedProgram)
	}
}
