package raft

import "go.etcd.io/raft/v3/raftpb"

// appendCoalesced appends m to the messages of one Ready, or merges it into one of them. A leader
// that advances its commit index and then appends sends two messages where one would do, and the
// follower responds to both although the second response subsumes the first. Raft tolerates message
// loss, so dropping the redundant message is safe.
func appendCoalesced(messages []*raftpb.Message, m *raftpb.Message) []*raftpb.Message {
	for i := len(messages) - 1; i >= 0; i-- {
		before := messages[i]
		if before.GetTo() != m.GetTo() {
			continue
		}
		if before.GetType() == m.GetType() && before.GetTerm() == m.GetTerm() {
			switch {
			case supersedes(before, m):
				messages[i] = m
				return messages
			case isCommitOnly(before, m):
				before.Commit = m.Commit
				return messages
			}
		}
		// Do not reorder m ahead of another message to the same peer.
		break
	}
	return append(messages, m)
}

// supersedes reports whether m makes an earlier message redundant.
func supersedes(earlier, m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgApp:
		sameStart := earlier.GetIndex() == m.GetIndex() && earlier.GetLogTerm() == m.GetLogTerm()
		return sameStart && len(earlier.GetEntries()) == 0 && earlier.GetCommit() <= m.GetCommit()
	case raftpb.MsgAppResp:
		return !earlier.GetReject() && !m.GetReject() && earlier.GetIndex() <= m.GetIndex()
	}
	return false
}

// isCommitOnly reports whether m adds only a commit index to an earlier append.
func isCommitOnly(earlier, m *raftpb.Message) bool {
	if KindOf(m) != KindCommit {
		return false
	}
	lastSent := earlier.GetIndex() + uint64(len(earlier.GetEntries()))
	return m.GetIndex() == lastSent && earlier.GetCommit() <= m.GetCommit()
}
