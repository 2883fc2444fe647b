package raft

import (
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// TestDropReadsKeepsReplicaReads drops the leader-only reads of a round that awaits confirmation.
// The round must still confirm its read that any replica may serve.
func TestDropReadsKeepsReplicaReads(t *testing.T) {
	t.Parallel()
	s := &script{isolated: map[uint64]bool{}}
	for _, line := range []string{"group voters=(1,2,3)", "campaign 1"} {
		cmd, args, err := datadriven.ParseLine(line)
		require.NoError(t, err)
		s.run(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args})
	}
	g := s.byID(1).g
	require.NoError(t, g.Read(1, false /* anyReplica */))
	require.NoError(t, g.Read(2, true /* anyReplica */))
	require.True(t, g.HasReady()) // starts the round

	require.Equal(t, []uint64{1}, g.DropReads(false /* all */))
	s.out.Reset()
	s.settle()
	require.Equal(t, "1 confirmed read 2 at 6\n", s.out.String())
}

// TestDropReadsResetsTheTimeout drops a read that has almost expired. The next read must get a whole timeout.
func TestDropReadsResetsTheTimeout(t *testing.T) {
	t.Parallel()
	s := &script{isolated: map[uint64]bool{}}
	cmd, args, err := datadriven.ParseLine("group voters=(1,2,3)")
	require.NoError(t, err)
	s.run(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args})
	g := s.byID(1).g
	require.NoError(t, g.Read(1, true /* anyReplica */))
	for range readExpireElections*g.cfg.ElectionTicks - 1 {
		g.Tick()
	}
	require.Equal(t, []uint64{1}, g.DropReads(true /* all */))

	require.NoError(t, g.Read(2, true /* anyReplica */))
	g.Tick()
	require.Equal(t, 1, g.WaitingReads())
}
