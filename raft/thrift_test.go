package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/world"
)

func TestLeaderDelaysOnlyItsSlowerFollowers(t *testing.T) {
	t.Parallel()
	conf := &ConfState{Voters: []uint64{1, 2, 3, 4, 5}, Learners: []uint64{6}}
	g := &Group{role: etcd.StateLeader, term: 7, log: &log{conf: conf}}
	acknowledge := func(index uint64, followers ...uint64) {
		for _, from := range followers {
			g.rankResponder(&Message{Type: raftpb.MsgAppResp.Enum(), From: &from, Term: new(g.term), Index: &index})
		}
	}
	delayed := func() (followers []uint64) {
		for to := uint64(2); to <= 6; to++ {
			m := &Message{Type: raftpb.MsgApp.Enum(), To: &to, Term: new(g.term), Entries: []*Entry{{}}}
			if g.SlackOf(m) == world.FullSlack {
				followers = append(followers, to)
			}
		}
		return followers
	}

	require.Empty(t, delayed(), "no follower has responded")
	acknowledge(10, 6, 4, 2, 5, 3)
	require.Equal(t, []uint64{3, 5}, delayed(), "4 and 2 complete the majority, and a learner does not count")
	acknowledge(11, 2, 4, 3, 5)
	require.Equal(t, []uint64{3, 5}, delayed())
	acknowledge(12, 2, 5, 3)
	require.Equal(t, []uint64{3, 4}, delayed(), "4 has fallen silent")

	conf.VotersOutgoing = []uint64{1, 3, 4}
	require.Empty(t, delayed(), "a joint configuration needs two majorities")
	conf.VotersOutgoing = nil
	g.term++
	require.Empty(t, delayed(), "the ranking is from an earlier term")
	require.Equal(t, world.NoSlack, g.SlackOf(&Message{Type: raftpb.MsgTimeoutNow.Enum()}))
}
