package raft

import "go.etcd.io/raft/v3/raftpb"

// MockFollower imitates a follower without storing a log, so that a test can give a real peer many
// followers at almost no cost. It grants every vote and never sees a conflict, so the real peer
// must be the only one that ever leads, and must never lose entries.
type MockFollower struct {
	// ID is the follower's peer ID.
	ID uint64
	// LastIndex is the end of the follower's log.
	LastIndex uint64
	// term is the term of the last message, other than a pre-vote request.
	term uint64
}

// Respond returns the response to m, or nil if m needs none.
func (f *MockFollower) Respond(m *Message) *Message {
	resp := &Message{From: new(f.ID), To: m.From, Term: m.Term}
	switch m.GetType() {
	case raftpb.MsgPreVote:
		resp.Type = raftpb.MsgPreVoteResp.Enum()
		return resp
	case raftpb.MsgVote:
		resp.Type = raftpb.MsgVoteResp.Enum()
	case raftpb.MsgHeartbeat:
		resp.Type = raftpb.MsgHeartbeatResp.Enum()
		resp.Context = m.GetContext()
	case raftpb.MsgSnap:
		f.acknowledge(resp, m.GetSnapshot().GetMetadata().GetIndex())
	case raftpb.MsgApp:
		if m.GetIndex() <= f.LastIndex {
			f.acknowledge(resp, m.GetIndex()+uint64(len(m.GetEntries())))
			break
		}
		resp.Type = raftpb.MsgAppResp.Enum()
		resp.Index = m.Index
		resp.Reject = new(true)
		resp.RejectHint = new(f.LastIndex)
	default:
		return nil
	}
	f.term = m.GetTerm()
	return resp
}

// acknowledge extends the log to index, and makes resp the acknowledgment.
func (f *MockFollower) acknowledge(resp *Message, index uint64) {
	f.LastIndex = max(f.LastIndex, index)
	resp.Type = raftpb.MsgAppResp.Enum()
	resp.Index = new(index)
}

// PreVote returns the request that the follower sends to a peer when its election timeout expires.
// The request describes an empty log, so no peer with entries grants it.
func (f *MockFollower) PreVote(to uint64) *Message {
	return &Message{Type: raftpb.MsgPreVote.Enum(), From: new(f.ID), To: new(to), Term: new(f.term + 1)}
}
