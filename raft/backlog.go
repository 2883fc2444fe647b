package raft

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// A new leader serves nothing until it has applied its log, but the library knows only what a
// follower has stored. A peer has a backlog if an entry that is committed and durable has waited a
// whole tick for its application. A count of entries would instead mistake a busy follower for a slow
// one.
//
// Such a follower sets the field Commit of its responses to that entry's index. The library does not
// use that field, so an older leader ignores it, and an older follower appears to have no backlog.
// The leader refuses a transfer to such a follower, and the follower postpones any campaign that a
// transfer still requests.

// backlog tracks the entries that this peer and its followers are slow to apply.
type backlog struct {
	// due is the last entry that could be applied at the latest tick. overdue is the same for the
	// tick before.
	due, overdue uint64
	// followers lists those whose latest response to this leader has reported a backlog.
	followers []uint64
}

// tickBacklog records the entries that can be applied now.
func (g *Group) tickBacklog() {
	g.backlog.overdue, g.backlog.due = g.backlog.due, min(g.CommitIndex(), g.DurableIndex())
}

// hasBacklog reports whether this peer has a backlog.
func (g *Group) hasBacklog() bool { return g.applied.Index < g.backlog.overdue }

// addBacklog adds the report of a backlog to an outgoing message that needs one.
func (g *Group) addBacklog(m *raftpb.Message) {
	if g.hasBacklog() && isFollowerResponse(m) {
		m.Commit = new(g.backlog.overdue)
	}
}

// takeBacklog records whether the sender of an incoming message has a backlog.
func (g *Group) takeBacklog(m *raftpb.Message) {
	if !isFollowerResponse(m) || m.GetTerm() != g.term {
		return
	}
	b := &g.backlog
	b.followers = slices.DeleteFunc(b.followers, func(id uint64) bool { return id == m.GetFrom() })
	if ReportsBacklog(m) {
		b.followers = append(b.followers, m.GetFrom())
	}
}

// ReportsBacklog reports whether m shows that its sender is slow to apply committed entries.
func ReportsBacklog(m *Message) bool { return isFollowerResponse(m) && m.GetCommit() != 0 }

// isFollowerResponse reports whether m responds to an append or a heartbeat.
func isFollowerResponse(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp || m.GetType() == raftpb.MsgHeartbeatResp
}
