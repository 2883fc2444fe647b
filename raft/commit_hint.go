package raft

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// A peer that is no voter never campaigns, but still refuses its vote to a candidate with a shorter
// log. If the candidate counts that peer as a voter, the group may never have a leader again. The
// two then disagree about a membership change that only one of them knows to be committed, and
// commit indexes normally come only from a leader.
//
// Vote requests, and the refusals of such a peer, therefore carry a commit hint, as in TiKV's
// raft-rs: the position of the sender's last applied entry. Its index is in the field Commit, and
// its term in RejectHint. The library uses neither in these messages, so a build without hints
// ignores them.
//
// A learner can have the longest log after a crash, because a leader sends entries before it has
// synced them. Syncing the commit index would not replace the hint, because the learner may never
// have received that index.

// isVoter reports whether the peer votes in the configuration that it has applied.
func (g *Group) isVoter() bool {
	conf, self := g.log.conf, g.cfg.Peer
	return slices.Contains(conf.GetVoters(), self) || slices.Contains(conf.GetVotersOutgoing(), self)
}

// addCommitHint adds the hint to an outgoing message that needs one.
func (g *Group) addCommitHint(m *raftpb.Message) {
	if isVoteRequest(m) || (IsVoteRefusal(m) && !g.isVoter()) {
		m.Commit, m.RejectHint = new(g.applied.Index), new(g.applied.Term)
	}
}

// takeCommitHint commits the entry that an incoming message names, if the log has it. Logs that
// share an entry also share all earlier ones.
func (g *Group) takeCommitHint(m *raftpb.Message) {
	isBlocking := isVoteRequest(m) && !g.isVoter()
	isBlocked := IsVoteRefusal(m) && g.IsCandidate()
	needsHint := isBlocking || isBlocked
	if !needsHint || m.GetCommit() <= g.CommitIndex() {
		return
	}
	if g.rn.HasReady() {
		return // pending work may replace the entry; the candidate will campaign again
	}
	if term, err := g.log.Term(m.GetCommit()); err != nil || term != m.GetRejectHint() {
		return
	}
	// Only a leader can advance the library's commit index. This heartbeat changes neither the
	// term, the vote nor the known leader, and confirms no read. If there is no leader, takeReady
	// drops the response.
	_ = g.rn.Step(&raftpb.Message{
		Type:   raftpb.MsgHeartbeat.Enum(),
		From:   new(g.lead),
		To:     new(g.cfg.Peer),
		Term:   new(g.term),
		Commit: m.Commit,
	})
}
