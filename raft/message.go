package raft

import "go.etcd.io/raft/v3/raftpb"

// Kind classifies a message for the owner.
type Kind uint8

// The message kinds that an owner handles differently.
const (
	KindOther Kind = iota
	// KindVote is a vote or pre-vote request.
	KindVote
	// KindHeartbeat is a leader's heartbeat.
	KindHeartbeat
	// KindSnapshot carries a snapshot.
	KindSnapshot
	// KindAppend carries entries and the commit index.
	KindAppend
	// KindCommit carries only the commit index.
	KindCommit
	// KindReadIndex is a request for a read index.
	KindReadIndex
)

// KindOf returns the kind of m.
func KindOf(m *Message) Kind {
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return KindVote
	case raftpb.MsgHeartbeat:
		return KindHeartbeat
	case raftpb.MsgReadIndex:
		return KindReadIndex
	case raftpb.MsgSnap:
		return KindSnapshot
	case raftpb.MsgApp:
		if len(m.GetEntries()) == 0 {
			return KindCommit
		}
		return KindAppend
	}
	return KindOther
}

// PositionQuery returns an empty append from the sender of snapshot, in the same term. It starts
// before any commit index, so a follower responds with its own, as it does to a delayed append.
func PositionQuery(snapshot *Message) *Message {
	return &Message{Type: raftpb.MsgApp.Enum(), From: snapshot.From, To: snapshot.To, Term: snapshot.Term}
}

// IsVoteGranted reports whether m grants a vote (not a pre-vote).
func IsVoteGranted(m *Message) bool { return m.GetType() == raftpb.MsgVoteResp && !m.GetReject() }

// IsPreVote reports whether m requests a pre-vote.
func IsPreVote(m *Message) bool { return m.GetType() == raftpb.MsgPreVote }

// IsPreVoteGranted reports whether m grants a pre-vote.
func IsPreVoteGranted(m *Message) bool {
	return m.GetType() == raftpb.MsgPreVoteResp && !m.GetReject()
}

// IsReadRoundAck reports whether m acknowledges a heartbeat that confirms reads or renews a lease.
func IsReadRoundAck(m *Message) bool {
	return m.GetType() == raftpb.MsgHeartbeatResp && len(m.GetContext()) > 0
}

// IsAppendAck reports whether m acknowledges appended entries.
func IsAppendAck(m *Message) bool { return m.GetType() == raftpb.MsgAppResp && !m.GetReject() }

// IsReadIndexResp reports whether m is a ReadIndex response.
func IsReadIndexResp(m *Message) bool { return m.GetType() == raftpb.MsgReadIndexResp }

// isVoteRequest reports whether m requests a vote or a pre-vote.
func isVoteRequest(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgVote || m.GetType() == raftpb.MsgPreVote
}

// IsVoteRefusal reports whether m refuses a vote or a pre-vote.
func IsVoteRefusal(m *Message) bool {
	return m.GetReject() && (m.GetType() == raftpb.MsgVoteResp || m.GetType() == raftpb.MsgPreVoteResp)
}
