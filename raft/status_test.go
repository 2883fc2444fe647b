package raft

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/wire"
)

// TestSummarize compares the summaries of random messages with their fields.
func TestSummarize(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range 300 {
		m := &Message{}
		apigen.New(apigen.Swarm(i)).Fill(rng, m)
		commit := m.GetCommit()
		if i%2 == 0 || m.GetType() == raftpb.MsgSnap {
			m.Type = raftpb.MsgSnap.Enum()
			commit = m.GetSnapshot().GetMetadata().GetIndex()
		}
		require.Equal(t, Summary{
			Type:   m.GetType(),
			From:   m.GetFrom(),
			To:     m.GetTo(),
			Term:   m.GetTerm(),
			Index:  m.GetIndex(),
			Commit: commit,
			Reject: m.GetReject(),
		}, Summarize(wire.Marshal(m)))
	}
}
