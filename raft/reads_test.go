package raft

import (
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// TestReadIndexResponseFromBeforeRestart checks that a delayed response to a ReadIndex request from before a
// restart does not confirm a later read, for which its index is stale.
func TestReadIndexResponseFromBeforeRestart(t *testing.T) {
	t.Parallel()
	s := &script{isolated: map[uint64]bool{}}
	do := func(line string) {
		t.Helper()
		cmd, args, err := datadriven.ParseLine(line)
		require.NoError(t, err)
		s.run(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args})
	}
	for _, line := range []string{"group voters=(1,2,3)", "campaign 1", "propose 1 a"} {
		do(line)
	}
	p := s.byID(2)
	requestRead := func(token uint64) (context []byte) {
		t.Helper()
		require.NoError(t, p.g.Read(token, true))
		require.True(t, p.g.HasReady())
		p.g.Ready(p.eng.NewBatch())
		return p.g.readContext(p.g.reads.seq)
	}
	respond := func(index uint64, context []byte) []ConfirmedRead {
		t.Helper()
		p.g.Step(&Message{
			Type:    raftpb.MsgReadIndexResp.Enum(),
			From:    new(uint64(1)),
			To:      new(uint64(2)),
			Term:    new(p.g.Term()),
			Index:   new(index),
			Entries: []*Entry{{Data: context}},
		})
		if !p.g.HasReady() {
			return nil
		}
		rd := p.g.Ready(p.eng.NewBatch())
		return rd.Reads
	}
	early := requestRead(71)
	for _, line := range []string{"propose 1 b", "crash 2", "propose 1 c", "restart 2", "tick 1"} {
		do(line)
	}
	late := requestRead(72)
	require.Equal(t, early[16:], late[16:], "both incarnations start at sequence number 1")
	require.Empty(t, respond(7, early))
	require.Equal(t, []ConfirmedRead{{Token: 72, Index: 9}}, respond(9, late))
}

// TestNewLeaderKeepsTheReadsOfEachFollower lets more reads wait for a leader's first commit than one peer
// may have.
func TestNewLeaderKeepsTheReadsOfEachFollower(t *testing.T) {
	t.Parallel()
	s := &script{isolated: map[uint64]bool{}}
	do := func(lines ...string) {
		for _, line := range lines {
			cmd, args, err := datadriven.ParseLine(line)
			require.NoError(t, err)
			s.run(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args})
		}
	}
	do("group voters=(1,2,3)", "hold 1", "campaign 1")
	s.byID(1).g.cfg.Bounds.WaitingReads = 1
	for _, follower := range []uint64{2, 3} {
		require.NoError(t, s.byID(follower).g.Read(follower, true))
	}
	s.settle()
	require.Equal(t, 1, s.byID(3).g.WaitingReads(), "the leader has applied no entry of its term")
	do("release 1")
	require.Zero(t, s.byID(2).g.WaitingReads())
	require.Zero(t, s.byID(3).g.WaitingReads())
}
