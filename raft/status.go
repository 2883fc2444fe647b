package raft

import (
	"math"
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Leader returns the ID of the current leader, or 0 if the leader is unknown.
func (g *Group) Leader() uint64 { return g.lead }

// IsCandidate reports whether this peer is requesting pre-votes or votes.
func (g *Group) IsCandidate() bool {
	return g.role == etcd.StatePreCandidate || g.role == etcd.StateCandidate
}

// IsLeader reports whether this peer is in the leader state.
func (g *Group) IsLeader() bool { return g.role == etcd.StateLeader }

// StillLeads is like IsLeader, but returns false as soon as the peer steps down, even before the next
// Ready. From then on, Followers no longer describes the followers' logs.
func (g *Group) StillLeads() bool {
	return g.IsLeader() && g.rn.BasicStatus().RaftState == etcd.StateLeader
}

// HardState returns the term, vote and commit index. The term and vote are the last values written;
// the commit index may be higher than the value on disk.
func (g *Group) HardState() HardState { return hardStateOf(g.log.hardState) }

// Term returns the current term, as last written.
func (g *Group) Term() uint64 { return g.term }

// CommitIndex returns the highest index known to be committed. The value may not be durable.
func (g *Group) CommitIndex() uint64 { return g.log.hardState.GetCommit() }

// DurableIndex returns the index of the last entry known to be durable.
func (g *Group) DurableIndex() uint64 { return g.log.cache.stable }

// LastIndex returns the index of the last log entry.
func (g *Group) LastIndex() uint64 { return g.log.lastIndex() }

// LastTerm returns the term of the last log entry.
func (g *Group) LastTerm() uint64 {
	term, _ := g.log.Term(g.log.lastIndex()) // the last index is always in range
	return term
}

// LastEntryBeforeTerm returns the last log entry from a term before the current one. For a new
// leader, this is the end of the log with which it was elected.
func (g *Group) LastEntryBeforeTerm() ID {
	last := g.log.lastIndex()
	if n := len(g.log.terms); n > 0 && g.log.terms[n-1].Term == g.term {
		last = g.log.terms[n-1].Index - 1
	}
	term, _ := g.log.Term(last) // not compacted until long after the election
	return ID{Index: last, Term: term}
}

// LogBytes returns the encoded size of the uncompacted entries.
func (g *Group) LogBytes() uint64 { return g.log.bytes }

// LogBytesAfter returns the encoded size of the uncompacted entries that follow index. Its cost is
// proportional to the distance from index to the nearer end of the log.
func (g *Group) LogBytesAfter(index uint64) uint64 { return g.log.bytesAfter(index) }

// FirstIndexWithin returns the lowest index such that the entries after it total at most bytes.
func (g *Group) FirstIndexWithin(bytes uint64) uint64 { return g.log.firstIndexWithin(bytes) }

// CachedBytes returns the encoded size of the entries in memory.
func (g *Group) CachedBytes() uint64 { return g.log.cache.bytes }

// Truncated returns the position of the last compacted entry.
func (g *Group) Truncated() ID { return g.log.truncated }

// hasAppliedCurrentTerm reports whether this leader has applied an entry of its own term, so that
// its commit index is no older than anything that was ever acknowledged.
func (g *Group) hasAppliedCurrentTerm() bool {
	return g.applied.Term == g.term && g.role == etcd.StateLeader
}

// PeerProgress is a leader's view of a follower's replication progress.
type PeerProgress struct {
	Peer uint64
	// Match is the index of the last entry known to be durable on the peer.
	Match uint64
	// Snapshotting is set if the peer needs a snapshot and has not acknowledged one.
	Snapshotting bool
	// Snapshot is the index of the snapshot in flight.
	Snapshot uint64
	// Active is set if the peer responded within the last election timeout.
	Active bool
	// Paused is set if flow control keeps the leader from sending the peer entries or the commit index.
	Paused bool
	// HasBacklog is set if the peer has reported that it is slow to apply committed entries.
	HasBacklog bool
}

// Followers returns the progress of the other peers, sorted by ID. It is meaningful only on the
// leader.
func (g *Group) Followers() []PeerProgress {
	var fs []PeerProgress
	g.rn.WithProgress(func(id uint64, _ etcd.ProgressType, pr tracker.Progress) {
		if id == g.cfg.Peer {
			return
		}
		if fs == nil {
			fs = make([]PeerProgress, 0, len(g.log.conf.GetVoters())+len(g.log.conf.GetLearners()))
		}
		fs = append(fs, PeerProgress{
			Peer:         id,
			Match:        pr.Match,
			Snapshotting: pr.State == tracker.StateSnapshot,
			Snapshot:     pr.PendingSnapshot,
			Active:       pr.RecentActive,
			Paused:       pr.IsPaused(),
			HasBacklog:   slices.Contains(g.backlog.followers, id),
		})
	})
	return fs
}

// Entries returns the log entries in (after, to]. It returns false if any of them has been
// compacted or not yet appended.
func (g *Group) Entries(after, to uint64) ([]*Entry, bool) {
	if after >= to {
		return nil, true
	}
	es, err := g.log.Entries(after+1, to+1, math.MaxUint64)
	return es, err == nil
}
