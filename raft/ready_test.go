package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// newMsgApp returns an append in term 5 with the given number of entries after index.
func newMsgApp(to, index, commit uint64, entries int) *Message {
	m := &Message{
		Type:    raftpb.MsgApp.Enum(),
		To:      new(to),
		Term:    new(uint64(5)),
		LogTerm: new(uint64(5)),
		Index:   new(index),
		Commit:  new(commit),
	}
	for i := range entries {
		m.Entries = append(m.Entries, &Entry{Index: new(index + 1 + uint64(i)), Term: new(uint64(5))})
	}
	return m
}

func newMsgAppResp(to, index uint64, reject bool) *Message {
	m := &Message{Type: raftpb.MsgAppResp.Enum(), To: new(to), Term: new(uint64(5)), Index: new(index)}
	if reject {
		m.Reject = new(true)
	}
	return m
}

// TestCoalesceMessages checks which consecutive messages to a peer are merged: an append that only
// carries a commit index with an adjacent append, and an acknowledgment with a later one.
func TestCoalesceMessages(t *testing.T) {
	t.Parallel()
	later := newMsgApp(2, 10, 9, 1)
	later.Term = new(uint64(6))
	heartbeat := &Message{Type: raftpb.MsgHeartbeat.Enum(), To: new(uint64(2)), Term: new(uint64(5))}
	for name, c := range map[string]struct{ in, want []*Message }{
		"a commit before entries": {
			in:   []*Message{newMsgApp(2, 10, 9, 0), newMsgApp(2, 10, 9, 2)},
			want: []*Message{newMsgApp(2, 10, 9, 2)},
		},
		"a commit after entries": {
			in:   []*Message{newMsgApp(2, 10, 8, 2), newMsgApp(2, 12, 9, 0)},
			want: []*Message{newMsgApp(2, 10, 9, 2)},
		},
		"consecutive appends are not merged": {
			in:   []*Message{newMsgApp(2, 10, 8, 2), newMsgApp(2, 12, 9, 1)},
			want: []*Message{newMsgApp(2, 10, 8, 2), newMsgApp(2, 12, 9, 1)},
		},
		"a commit after unrelated entries is not merged": {
			in:   []*Message{newMsgApp(2, 10, 8, 2), newMsgApp(2, 13, 9, 0)},
			want: []*Message{newMsgApp(2, 10, 8, 2), newMsgApp(2, 13, 9, 0)},
		},
		"to different peers": {
			in:   []*Message{newMsgApp(2, 10, 9, 0), newMsgApp(3, 10, 9, 2), newMsgApp(2, 10, 9, 1)},
			want: []*Message{newMsgApp(2, 10, 9, 1), newMsgApp(3, 10, 9, 2)},
		},
		"different terms": {
			in:   []*Message{newMsgApp(2, 10, 9, 0), later},
			want: []*Message{newMsgApp(2, 10, 9, 0), later},
		},
		"messages are not reordered": {
			in:   []*Message{newMsgApp(2, 10, 9, 0), heartbeat, newMsgApp(2, 10, 9, 2)},
			want: []*Message{newMsgApp(2, 10, 9, 0), heartbeat, newMsgApp(2, 10, 9, 2)},
		},
		"answers": {
			in:   []*Message{newMsgAppResp(1, 10, false), newMsgAppResp(1, 12, false)},
			want: []*Message{newMsgAppResp(1, 12, false)},
		},
		"decreasing responses are not merged": {
			in:   []*Message{newMsgAppResp(1, 12, false), newMsgAppResp(1, 10, false)},
			want: []*Message{newMsgAppResp(1, 12, false), newMsgAppResp(1, 10, false)},
		},
		"rejections are not merged": {
			in:   []*Message{newMsgAppResp(1, 10, true), newMsgAppResp(1, 12, false), newMsgAppResp(1, 13, true)},
			want: []*Message{newMsgAppResp(1, 10, true), newMsgAppResp(1, 12, false), newMsgAppResp(1, 13, true)},
		},
	} {
		var got []*Message
		for _, m := range c.in {
			got = appendCoalesced(got, proto.CloneOf(m))
		}
		require.Len(t, got, len(c.want), name)
		for i := range got {
			require.True(t, proto.Equal(c.want[i], got[i]),
				"%s: message %d: got %v, want %v", name, i, got[i], c.want[i])
		}
	}
}
