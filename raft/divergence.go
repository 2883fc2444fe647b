package raft

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3/raftpb"
)

// If a disk loses what it has synced, and no peer notices in time, a group can elect a leader that
// lacks committed entries, even a second one in the same term. The library would then let a follower
// that has those entries keep them, and accept all later ones, so that the two differ for good. A
// follower therefore compares its committed entries with the leader's, wherever an append reveals
// those.

// checkCommitted reports whether an append agrees with the committed entries. If it does not, it calls
// Config.Diverged.
func (g *Group) checkCommitted(m *raftpb.Message) bool {
	overlaps := m.GetIndex() < g.CommitIndex() || len(m.GetContext()) > 0
	if g.cfg.Diverged == nil || !overlaps || m.GetTerm() < g.rn.BasicStatus().HardState.GetTerm() {
		return true
	}
	index, differs := g.findDifference(m)
	if differs {
		g.cfg.Diverged(m.GetFrom(), fmt.Errorf("the leader of term %d has another entry at the committed index %d",
			m.GetTerm(), index))
	}
	return !differs
}

// findDifference returns a committed index at which the sender of an append has another entry.
func (g *Group) findDifference(m *raftpb.Message) (index uint64, differs bool) {
	if g.contradicts(m.GetIndex(), m.GetLogTerm(), m.GetContext()) {
		return m.GetIndex(), true
	}
	for _, e := range m.GetEntries() {
		if e.GetIndex() > g.CommitIndex() {
			break
		}
		if g.contradicts(e.GetIndex(), e.GetTerm(), checksumOf(e)) {
			return e.GetIndex(), true
		}
	}
	return 0, false
}

// contradicts reports whether another entry than the described one was committed at an index. The
// checksum may be unknown.
func (g *Group) contradicts(index, term uint64, checksum []byte) bool {
	if index > g.CommitIndex() {
		return false
	}
	own, err := g.log.Term(index)
	if err != nil {
		return term > g.log.truncated.Term // the entry was compacted, but terms never decrease in a log
	}
	if own != term {
		return true
	}
	e := g.entryAt(index)
	return e != nil && len(checksum) > 0 && !bytes.Equal(checksumOf(e), checksum)
}

// addChecksum lets an append that follows an entry of an earlier term describe that entry, since two
// leaders of that term may have written it. The library ignores the context of an append.
func (g *Group) addChecksum(m *raftpb.Message) {
	if g.cfg.Diverged == nil || m.GetType() != raftpb.MsgApp || m.GetLogTerm() == m.GetTerm() {
		return
	}
	if e := g.entryAt(m.GetIndex()); e != nil && e.GetTerm() == m.GetLogTerm() {
		m.Context = checksumOf(e)
	}
}

// admitAck reports whether a leader may count the response to an append. A follower that acknowledges
// more than the leader has written has had another leader in this term. The leader then appends an empty
// entry, so that its log grows until the follower sees the difference.
func (g *Group) admitAck(m *raftpb.Message) bool {
	if m.GetReject() || m.GetIndex() <= g.log.lastIndex() || !g.StillLeads() || m.GetTerm() != g.term {
		return true
	}
	_ = g.rn.Propose(nil) // the follower's next response retries
	return false
}

// entryAt returns an entry of the log, or nil if the log does not hold it.
func (g *Group) entryAt(index uint64) *raftpb.Entry {
	entries, err := g.log.Entries(index, index+1, math.MaxUint64)
	if err != nil {
		return nil
	}
	return entries[0]
}

// checksumOf returns the checksum of an entry's data.
func checksumOf(e *raftpb.Entry) []byte {
	return binary.BigEndian.AppendUint64(nil, xxhash.Sum64(e.GetData()))
}
