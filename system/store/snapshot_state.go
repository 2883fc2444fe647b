package store

import (
	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/raft"
)

// peerSnapshots is the snapshot state of a peer.
type peerSnapshots struct {
	// source is the source of the snapshots built in this turn, or nil.
	source *snapshotSource `restart:"volatile"`
	// lastApplied is the ID of the last snapshot applied.
	lastApplied uint64 `restart:"volatile"`
	// deferredAt is the last tick at which a snapshot had to wait for other streams, at this store
	// or at its receiver. It is 0 if none has.
	deferredAt uint64 `restart:"volatile"`
}

// snapshotSource is the state from which a snapshot is read. Streams to several followers can share
// a source.
type snapshotSource struct {
	// at is the applied position that data and view reflect.
	at raft.ID
	// data is the replicated state other than the pairs, and the snapshot's ID.
	data *ordealpb.SnapshotData
	// view holds the pairs as of at. It counts toward engine.MaxViews until the source is released.
	view *engine.View
	// users counts the streams and the tasks that read from this source. The peer counts too, until
	// the end of the turn.
	users int
}

// incomingPhase is the state of an incoming snapshot. The phases occur in order.
type incomingPhase uint8

const (
	// snapshotReceiving means that chunks have yet to arrive, or to be stored.
	snapshotReceiving incomingPhase = iota
	// snapshotReceived means that all chunks are verified and the group may apply the snapshot.
	snapshotReceived
	// snapshotApplied means that the snapshot has replaced the peer's data.
	snapshotApplied
)

// incomingSnapshot is a snapshot that is being received.
type incomingSnapshot struct {
	// phase changes only through advance.
	phase incomingPhase
	// region is the region's ID. A store receives at most one snapshot per region at a time.
	region uint64
	// header is the Raft message, which is held back until all chunks have arrived.
	header *ordealpb.RaftMessage
	// data is decoded from header. It holds the snapshot's ID and the region's descriptor.
	data *ordealpb.SnapshotData
	// term is the term of the leader that sends the snapshot.
	term uint64
	// at is the snapshot's log position.
	at raft.ID
	// generation is the store's recovery generation at the start of the stream.
	generation uint64
	// lastChunk is the tick at which the last chunk or probe arrived.
	lastChunk uint64
	// senderBusy is set if that chunk reported that its sender serves clients.
	senderBusy bool

	// next is the next expected sequence number.
	next uint32
	// early holds the chunks that have arrived after a gap, in order.
	early []*ordealpb.SnapshotChunk
	// sum covers the chunks before next.
	sum streamSum
	// bytes is the size of their data.
	bytes int
	// announced is the sender's estimate of the size of all chunks, or 0.
	announced uint64
	// complete is set once they include the last chunk.
	complete bool

	// buffered holds the data of those chunks that has not been passed to tables.
	buffered [][]byte
	// tables is nil while the snapshot is kept in memory. Only tasks may call its methods.
	tables *engine.Staging
	// writing is set while a task writes to tables.
	writing bool
	// stored is the number of chunks that may be acknowledged.
	stored uint32
}

// advance moves the snapshot to the next phase. It panics if to is any other phase.
func (in *incomingSnapshot) advance(to incomingPhase) {
	if to != in.phase+1 {
		panic("store: invalid snapshot phase transition")
	}
	in.phase = to
}
