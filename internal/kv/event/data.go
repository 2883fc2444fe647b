package event

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// DataTopics groups the topics about the data in regions.
type DataTopics struct {
	Wrote               Topic[Wrote]
	TxnApplied          Topic[TxnApplied]
	TxnRead             Topic[TxnRead]
	TxnReplied          Topic[TxnReplied]
	Deleted             Topic[Deleted]
	WriteReplied        Topic[WriteReplied]
	WriteNotExecuted    Topic[WriteNotExecuted]
	SnapshotBuilt       Topic[Data] // of the new snapshot
	SnapshotDataApplied Topic[Data] // of a peer that has just applied a snapshot
	SnapshotApplied     Topic[SnapshotApplied]
	SnapshotFailed      Topic[SnapshotFailed]
	StateHash           Topic[StateHash]
	HashAgreed          Topic[HashAgreed]
	Inconsistent        Topic[Inconsistent]
	Recovered           Topic[Data] // of a peer whose store has started but applied no entry
	DataInspected       Topic[Data] // of a running peer, between two steps of its store
	GarbageScanned      Topic[GarbageScanned]
	GarbageRemoved      Topic[GarbageRemoved]
	MemoryCompared      Topic[MemoryCompared]
	CrashStateLoaded    Topic[CrashStateLoaded]
	Audited             Topic[Audited]
}

// Pairs calls visit for each key-value pair in a set. It returns an error if a block is corrupt.
type Pairs func(visit func(key, value []byte)) error

// Wrote reports that an entry set Key to Value.
type Wrote struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	Key    []byte
	Value  []byte
}

// TxnApplied reports the request and response of an entry that held a command of TiKV's transaction
// protocol. The command's writes are published separately.
type TxnApplied struct {
	Store    world.NodeID
	Region   uint64
	Index    uint64
	Request  proto.Message
	Response proto.Message
	// SafePoint is the region's GC safe point. The outcomes of older transactions may have been
	// discarded.
	SafePoint uint64
}

// TxnRead reports the request and response of a transactional read that a store has served.
type TxnRead struct {
	Store    world.NodeID
	Request  proto.Message
	Response proto.Message
	// Unverified is true if the store could not confirm that PD has allocated the read's timestamp.
	Unverified bool
	// ByKey is true if the leader has recorded the timestamp only for the keys of the read. Its commits
	// of other keys in Region, up to Term, need not exceed that timestamp.
	ByKey  bool
	Region uint64
	Term   uint64
}

// TxnReplied reports that a store has sent the response to a transactional call.
type TxnReplied struct {
	Store    world.NodeID
	Request  proto.Message
	Response proto.Message
}

// Deleted reports that an entry deleted the keys in [Start, End).
type Deleted struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	Start  []byte
	// End is empty if the range has no upper bound.
	End []byte
	// IsRange is false if the operation has named a single key.
	IsRange bool
}

// WriteReplied reports that the region's peer responded to a client's write.
type WriteReplied struct {
	Store  world.NodeID
	Region uint64
	// RegionError is nil if the write was executed.
	RegionError *errorpb.Error
}

// WriteNotExecuted reports that the clients waiting for an entry were notified that it will never
// take effect.
type WriteNotExecuted struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	Term   uint64
}

// Data reports that a peer, or a snapshot, holds Pairs as the region's data at Index.
type Data struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	Pairs  Pairs
}

// SnapshotApplied reports that a snapshot at Index and Term replaced the peer's state.
type SnapshotApplied struct {
	Store  world.NodeID
	Region *metapb.Region
	Index  uint64
	Term   uint64
}

// SnapshotFailed reports that a store could not write or delete the tables of an incoming snapshot.
type SnapshotFailed struct {
	Store  world.NodeID
	Region uint64
	Err    error
}

// StateHash reports the hash and the number of the peer's pairs at Index. It is published for each
// snapshot that is built or applied, and requires a full scan.
type StateHash struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	Hash   uint64
	// Pairs is the number of pairs that Hash covers.
	Pairs int
}

// HashAgreed reports that a leader found a majority of voters to have the same hash at Index.
type HashAgreed struct {
	Store  world.NodeID
	Region *metapb.Region
	Index  uint64
}

// Inconsistent reports that the hash of the peer's data or region metadata at Index differs from
// that of a majority of voters.
type Inconsistent struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	// Hash is the peer's own hash.
	Hash uint64
	// Majority is the hash on which a majority of voters agree.
	Majority uint64
}

// GarbageScanned reports the garbage and the old locks that a leader found at Index, from the
// request's start key up to Next.
type GarbageScanned struct {
	Store   world.NodeID
	Region  *metapb.Region
	Index   uint64
	Request *ordealpb.CollectGarbageRequest
	// Next is the key at which the scan stopped, or nil if it reached the end of the region.
	Next []byte
	// Ops deletes the garbage.
	Ops   []*ordealpb.Op
	Locks []*kvrpcpb.LockInfo
}

// GarbageRemoved reports that the deletions of the entry at Index were garbage collection, and that
// the region now serves reads at SafePoint and later.
type GarbageRemoved struct {
	Store     world.NodeID
	Region    uint64
	Index     uint64
	SafePoint uint64
	// Descriptor describes the region at Index.
	Descriptor *metapb.Region
}

// MemoryCompared reports a comparison of a node's in-memory state with its disk.
type MemoryCompared struct {
	Store world.NodeID
	// Diff describes the differences, or is empty if there are none.
	Diff string
	// Stray describes a key that belongs to nothing that the node would load, or is empty if there
	// is none.
	Stray string
}

// CrashStateLoaded reports an attempt to load the state that a crash would leave after a commit.
type CrashStateLoaded struct {
	Store world.NodeID
	// Committed is the time of that commit.
	Committed world.Time
	// Regions lists the regions whose state it has changed. Subscribers must not retain the slice.
	Regions []uint64
	// Problem completes the sentence "a restart would", or is empty if the state has loaded.
	Problem string
}

// Audited reports a comparison of the facts that a node holds twice.
type Audited struct {
	Store world.NodeID
	// Mismatch is the first fact whose copies differ, or nil.
	Mismatch *audit.Mismatch
}
