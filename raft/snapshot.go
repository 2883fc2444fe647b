package raft

import (
	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/wire"
)

// snapshotResendElections is the number of election timeouts that a follower has to acknowledge a
// snapshot before it is probed again.
const snapshotResendElections = 3

// Compact deletes the log entries up to and including the given index, and returns the new
// truncated position, which the owner must store in the same batch. A follower that lacks any of
// these entries will need a snapshot. Compact returns false if the index is already compacted or
// not yet applied.
func (g *Group) Compact(b *engine.Batch, to uint64) (ID, bool) {
	if to <= g.log.truncated.Index || to > g.applied.Index {
		return ID{}, false
	}
	term, err := g.log.Term(to)
	wire.Must(err, "raft: region %d: compact to %d", g.cfg.Region, to)
	g.log.compact(b, ID{Index: to, Term: term})
	return g.log.truncated, true
}

// SnapshotStatus is the outcome of sending a snapshot.
type SnapshotStatus = etcd.SnapshotStatus

// The outcomes of sending a snapshot.
const (
	// SnapshotFinish means that the receiver passed the snapshot to its group.
	SnapshotFinish = etcd.SnapshotFinish
	// SnapshotFailure means that the snapshot was lost or rejected.
	SnapshotFailure = etcd.SnapshotFailure
)

// ReportSnapshot reports the outcome of sending a snapshot to peer. Safety does not depend on it,
// because the leader advances a peer's match index only on that peer's responses.
func (g *Group) ReportSnapshot(peer uint64, outcome SnapshotStatus) {
	delete(g.snapshotTicks, peer)
	g.rn.ReportSnapshot(peer, outcome)
	g.resetElectionTimeout()
}

// ResetSnapshotTimeout records that the snapshot for peer is still in flight, which resets its
// timeout.
func (g *Group) ResetSnapshotTimeout(peer uint64) { delete(g.snapshotTicks, peer) }

// resendSnapshots resumes probing followers whose snapshot acknowledgment is overdue. The snapshot
// may have been lost, and the library would wait for a report forever.
func (g *Group) resendSnapshots() {
	var overdue []uint64
	g.rn.WithProgress(func(id uint64, _ etcd.ProgressType, pr tracker.Progress) {
		if pr.State != tracker.StateSnapshot {
			delete(g.snapshotTicks, id)
			return
		}
		if g.snapshotTicks == nil {
			g.snapshotTicks = map[uint64]int{}
		}
		g.snapshotTicks[id]++
		if g.snapshotTicks[id] >= snapshotResendElections*g.cfg.ElectionTicks {
			overdue = append(overdue, id)
		}
	})

	for _, id := range overdue {
		delete(g.snapshotTicks, id)
		g.rn.ReportSnapshot(id, etcd.SnapshotFailure)
	}
}
