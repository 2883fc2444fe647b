package store

import (
	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/raft"
)

// peerSnapshots is what a peer knows of snapshots of its region.
type peerSnapshots struct {
	// source is what this turn's snapshots of the peer are made of, or nil.
	source *source
	// taken is the id of the last snapshot that replaced the peer's data.
	taken uint64
}

// source is what a snapshot is made of. Streams to several followers can share one.
type source struct {
	at   raft.ID
	data *ordealpb.SnapshotData
	view *engine.View
	// streams counts those that read from it.
	streams int
}

// incomingPhase is how far a snapshot is that is being received. The phases follow one another.
type incomingPhase uint8

const (
	// snapshotReceiving: some chunks are here, on the disk.
	snapshotReceiving incomingPhase = iota
	// snapshotReceived: all chunks are here and right, and the group may take the snapshot.
	snapshotReceived
	// snapshotApplied: the snapshot has become the peer's data, and the chunks are gone.
	snapshotApplied
)

// incoming is a snapshot that is being received.
type incoming struct {
	phase  incomingPhase
	region uint64
	header *ordealpb.RaftMessage
	data   *ordealpb.SnapshotData
	// term is the leader's term, and at the entry as of which the snapshot was made.
	term uint64
	at   raft.ID
	// next is the number of the chunk that is expected.
	next  uint32
	sum   streamSum
	bytes int
	// heard is the tick at which the last chunk came.
	heard uint64
}

// advance brings the snapshot to the next phase.
func (in *incoming) advance(to incomingPhase) {
	if to != in.phase+1 {
		panic("store: a snapshot skips a phase")
	}
	in.phase = to
}
