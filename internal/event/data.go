package event

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// DataTopics are the topics on what regions hold.
type DataTopics struct {
	EntryEpoch          Topic[EntryEpoch]
	Wrote               Topic[Wrote]
	TxnApplied          Topic[TxnApplied]
	Deleted             Topic[Deleted]
	WriteAnswered       Topic[WriteAnswered]
	WriteNotExecuted    Topic[WriteNotExecuted]
	SnapshotBuilt       Topic[SnapshotBuilt]
	SnapshotDataApplied Topic[SnapshotDataApplied]
	SnapshotApplied     Topic[SnapshotApplied]
	StateHash           Topic[StateHash]
	HashAgreed          Topic[HashAgreed]
	Inconsistent        Topic[Inconsistent]
	Recovered           Topic[Recovered]
	MemoryCompared      Topic[MemoryCompared]
}

// Pairs visits pairs of keys and values. It fails where a block is damaged.
type Pairs func(visit func(key, value []byte)) error

// EntryEpoch: the entry that is being applied was proposed for this epoch of its region. Entries without one are left out.
type EntryEpoch struct {
	Store         world.NodeID
	Region, Index uint64
	Epoch         *metapb.RegionEpoch
}

// Wrote: an entry has given a key this value.
type Wrote struct {
	Store         world.NodeID
	Region, Index uint64
	Key, Value    []byte
}

// TxnApplied: an entry had a transactional command, of TiKV's protocol, and this came of it. What it writes is told as well.
type TxnApplied struct {
	Store         world.NodeID
	Region, Index uint64
	Call, Answer  proto.Message
	// SafePoint is that of the region: how transactions from before it have ended may be forgotten.
	SafePoint uint64
}

// Deleted: an entry has deleted the keys of [Start, End); an empty End is that of the key space.
type Deleted struct {
	Store         world.NodeID
	Region, Index uint64
	Start, End    []byte
}

// WriteAnswered: a client's write was answered at the peer of the region that it was for. Refused is nil if it was
// carried out.
type WriteAnswered struct {
	Store   world.NodeID
	Region  uint64
	Refused *errorpb.Error
}

// WriteNotExecuted: the clients that waited for an entry were told that it has no effect and never will have.
type WriteNotExecuted struct {
	Store               world.NodeID
	Region, Index, Term uint64
}

// SnapshotBuilt: a snapshot of the region as of the entry at Index was made of these pairs.
type SnapshotBuilt struct {
	Store  world.NodeID
	Region *metapb.Region
	Index  uint64
	Pairs  Pairs
}

// SnapshotDataApplied: a snapshot as of the entry at Index has replaced the peer's data by these pairs.
type SnapshotDataApplied struct {
	Store  world.NodeID
	Region *metapb.Region
	Index  uint64
	Pairs  Pairs
}

// SnapshotApplied: a snapshot that ends with this entry has replaced the peer's state.
type SnapshotApplied struct {
	Store       world.NodeID
	Region      *metapb.Region
	Index, Term uint64
}

// StateHash is the hash of the peer's data as of an index, and the number of pairs. It is told for each snapshot that is
// made or applied, and costs a scan of all the data.
type StateHash struct {
	Store               world.NodeID
	Region, Index, Hash uint64
	Pairs               int
}

// HashAgreed: a leader has found that a majority of the voters has the same hash as of Index.
type HashAgreed struct {
	Store  world.NodeID
	Region *metapb.Region
	Index  uint64
}

// Inconsistent: the peer's data or region as of Index have another hash than those of a majority of the voters.
type Inconsistent struct {
	Store                         world.NodeID
	Region, Index, Hash, Majority uint64
}

// Recovered: a store that has started, and has applied nothing yet, has a peer with these pairs as of Index.
type Recovered struct {
	Store         world.NodeID
	Region, Index uint64
	Pairs         Pairs
}

// MemoryCompared: what a node has in memory was compared with its disk. Diff says how they differ, and is empty if they
// don't.
type MemoryCompared struct {
	Store  world.NodeID
	Region uint64
	Diff   string
}

// Disagree is a Diff of MemoryCompared.
func Disagree(part string, memory, disk any) string {
	return fmt.Sprintf("%s in memory and on disk disagree: [%v] and [%v]", part, memory, disk)
}
