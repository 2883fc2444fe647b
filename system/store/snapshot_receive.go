package store

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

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
	// pairBytes and largestPair are the meter's sizes of the pairs that were passed to tables.
	pairBytes, largestPair int
}

// advance moves the snapshot to the next phase. It panics if to is any other phase.
func (in *incomingSnapshot) advance(to incomingPhase) {
	if to != in.phase+1 {
		panic("store: invalid snapshot phase transition")
	}
	in.phase = to
}

// findIncoming returns the snapshot being received for a region, or nil.
func (s *snapshots) findIncoming(region uint64) *incomingSnapshot {
	return xslices.Find(s.receiving, func(in *incomingSnapshot) bool { return in.region == region })
}

// onChunk handles a chunk or a probe. A chunk that arrives in order is acknowledged once it is
// stored, so that a slow disk slows the sender down. Any other is acknowledged at once.
func (s *snapshots) onChunk(c *ordealpb.SnapshotChunk) {
	if s.store().evalFailpoint(errorSnapshotChunk, c.GetRegionId()) {
		return
	}
	if c.GetToPeer().GetStoreId() != s.cfg.StoreID || c.GetChecksum() != chunkChecksum(c) {
		return // misaddressed or corrupt; treat as lost
	}

	ack := &ordealpb.SnapshotAck{
		Id:       c.GetId(),
		RegionId: c.GetRegionId(),
		FromPeer: c.GetToPeer(),
		ToPeer:   c.GetFromPeer(),
	}
	p := s.peers[c.GetRegionId()]
	in := s.findIncoming(c.GetRegionId())
	switch {
	case p == nil || p.meta.GetId() != c.GetToPeer().GetId():
		ack.Refused = true
	case in != nil && in.data.GetId() == c.GetId():
		s.receiveChunk(in, c)
		return
	case c.GetSeq() == 0:
		if in := s.startReceiving(p, c, ack); in != nil {
			s.receiveChunk(in, c)
			return
		}
	case c.GetId() == p.snapshots.lastApplied:
		ack.Done = true // the final ack was lost
	default:
		ack.Refused = true // the stream was never accepted, or has ended, possibly in a restart
	}
	s.acknowledge(ack)
}

// newAck returns an acknowledgment of the stream's stored chunks.
func (in *incomingSnapshot) newAck() *ordealpb.SnapshotAck {
	return &ordealpb.SnapshotAck{
		Id:       in.data.GetId(),
		RegionId: in.region,
		FromPeer: in.header.GetToPeer(),
		ToPeer:   in.header.GetFromPeer(),
		Next:     in.stored,
	}
}

// acknowledge adds an ack to the turn's packet. It replaces an earlier ack for the same stream,
// unless that one ended the stream.
func (s *snapshots) acknowledge(ack *ordealpb.SnapshotAck) {
	pkt := s.sendNow.packet(s.cfg.Resolve(ack.GetToPeer().GetStoreId()), 0)
	for i, a := range pkt.GetSnapshotAcks() {
		if a.GetId() != ack.GetId() {
			continue
		}
		if !a.GetDone() && !a.GetRefused() {
			pkt.SnapshotAcks[i] = ack
		}
		return
	}
	pkt.SnapshotAcks = append(pkt.SnapshotAcks, ack)
}

// receiveChunk adds a chunk or a probe to an accepted stream. The stream is refused if its checksum
// is wrong, or if it has used up the disk.
func (s *snapshots) receiveChunk(in *incomingSnapshot, c *ordealpb.SnapshotChunk) {
	in.lastChunk = s.ticks
	in.senderBusy = c.GetSenderBusy()
	expected := in.next
	in.insert(c)
	for len(in.early) > 0 && in.early[0].GetSeq() == in.next && !in.complete {
		next := in.early[0]
		in.early = slices.Delete(in.early, 0, 1)
		in.next++
		in.bytes += len(next.GetData())
		s.space.onWritten(len(next.GetData()))
		in.sum.add(next.GetChecksum())
		in.buffered = append(in.buffered, next.GetData())
		in.complete = next.GetLast()
		corrupt := in.complete && next.GetStreamChecksum() != in.sum.sum()
		if corrupt || s.space.isExhausted() {
			s.refuse(in)
			return
		}
	}
	if in.next > expected {
		s.stage(in)
		return
	}
	ack := in.newAck()
	ack.Gap = in.gapBefore(c)
	s.acknowledge(ack)
}

// insert adds c to in.early, unless c is a probe, a duplicate, or beyond the largest window.
func (in *incomingSnapshot) insert(c *ordealpb.SnapshotChunk) {
	if c.GetSeq() == probeSeq || c.GetSeq() < in.next || c.GetSeq()-in.stored >= SnapshotWindowMax {
		return
	}
	i, duplicate := slices.BinarySearchFunc(in.early, c.GetSeq(), func(e *ordealpb.SnapshotChunk, seq uint32) int {
		return cmp.Compare(e.GetSeq(), seq)
	})
	if !duplicate {
		in.early = slices.Insert(in.early, i, c)
	}
}

// gapBefore returns the first missing chunks among those that were sent before c, or nil.
func (in *incomingSnapshot) gapBefore(c *ordealpb.SnapshotChunk) *ordealpb.SnapshotGap {
	end := c.GetSeq()
	if end == probeSeq {
		end = c.GetSent()
	}
	if len(in.early) > 0 {
		end = min(end, in.early[0].GetSeq())
	}
	if end <= in.next {
		return nil
	}
	return &ordealpb.SnapshotGap{From: in.next, To: end, Round: c.GetRound()}
}

// refuse ends a stream that has failed, and notifies its sender.
func (s *snapshots) refuse(in *incomingSnapshot) {
	ack := in.newAck()
	ack.Refused = true
	s.acknowledge(ack)
	s.dropIncoming(in.region)
}

// startReceiving starts a stream from its first chunk, or returns nil and records the reason in
// ack. A new stream replaces an existing one if it has a higher term, or the same term and an equal
// or higher index.
func (s *snapshots) startReceiving(p *peer, c *ordealpb.SnapshotChunk, ack *ordealpb.SnapshotAck) *incomingSnapshot {
	in := &incomingSnapshot{
		phase:      snapshotReceiving,
		generation: s.recovery.generation(),
		region:     c.GetRegionId(),
		header:     &ordealpb.RaftMessage{},
		data:       &ordealpb.SnapshotData{},
		sum:        newStreamSum(),
		announced:  c.GetApproximateBytes(),
	}
	msg, err := in.decodeHeader(c.GetHeader())
	if err != nil || in.data.GetId() != c.GetId() {
		ack.Refused = true
		return nil
	}
	meta := msg.GetSnapshot().GetMetadata()
	in.term = msg.GetTerm()
	in.at = raft.ID{Index: meta.GetIndex(), Term: meta.GetTerm()}

	r := in.data.GetRegion()
	old := s.findIncoming(in.region)
	blocked := s.merges.hasBlockingOverlap(r, in.data.GetMerged())
	superseded := old != nil && (old.term > in.term || (old.term == in.term && old.at.Index > in.at.Index))
	atCapacity := old == nil && len(s.receiving) >= s.cfg.SnapshotsReceivingMax
	neededBytes := c.GetApproximateBytes() + s.expectedBytes(in.region)
	switch {
	case in.at.Index <= p.applied.Index:
		ack.Done = true // the leader learns this peer's progress from log replication
		return nil
	case c.GetTruncatedIndex() > 0 && c.GetTruncatedIndex() <= p.applied.Index:
		// The log suffices, typically because a split has initialized the peer since the leader
		// last probed it. The leader would never probe it again, so the peer reports its position.
		query := proto.CloneOf(in.header)
		query.Message = wire.Marshal(raft.PositionQuery(msg))
		s.transport.onRaft(query)
		ack.Refused = true
		return nil
	case superseded || blocked || !s.space.fitsSnapshot(p, r, neededBytes):
		ack.Refused = true
		return nil
	case atCapacity || s.isReceivingOverlap(r):
		ack.Refused = true
		ack.Busy = true
		return nil
	}

	s.dropIncoming(in.region) // the old stream, if any
	s.receiving = append(s.receiving, in)
	s.store().recordPeerState(p, stateSnapshotReceiving)
	return in
}

// expectedBytes returns the approximate size of the data that has yet to arrive for the snapshots
// of the regions other than the given one.
func (s *snapshots) expectedBytes(except uint64) (total uint64) {
	for _, in := range s.receiving {
		if in.region != except {
			total += in.announced - min(in.announced, uint64(in.bytes))
		}
	}
	return total
}

// decodeHeader decodes the three nested messages in the header of a stream's first chunk. It sets
// in.header and in.data, and returns the Raft message.
func (in *incomingSnapshot) decodeHeader(header []byte) (*raft.Message, error) {
	if err := wire.Unmarshal(header, in.header); err != nil {
		return nil, err
	}
	msg := &raft.Message{}
	if err := wire.Unmarshal(in.header.GetMessage(), msg); err != nil {
		return nil, err
	}
	if err := wire.Unmarshal(msg.GetSnapshot().GetData(), in.data); err != nil {
		return nil, err
	}
	return msg, nil
}

// isReceivingOverlap reports whether the snapshot of another region that overlaps r is being
// received. At most one of the two can be applied. If r was split off from that region, this store
// will create r by applying the split, and needs no snapshot of it.
func (s *snapshots) isReceivingOverlap(r *metapb.Region) bool {
	return slices.ContainsFunc(s.receiving, func(in *incomingSnapshot) bool {
		other := in.data.GetRegion()
		overlaps := region.Overlaps(r.GetStartKey(), r.GetEndKey(), other.GetStartKey(), other.GetEndKey())
		return overlaps && in.region != r.GetId()
	})
}

// finishReceiving passes the Raft message of a stored snapshot to the group, and ends the stream.
// The stream is done if the peer has then applied the snapshot's index, and refused otherwise.
func (s *snapshots) finishReceiving(in *incomingSnapshot) {
	p := s.receiver(in)
	if p == nil {
		s.refuse(in)
		return
	}
	in.advance(snapshotReceived)
	s.store().commit() // restore checks whether the engine has keys in the snapshot's range
	s.transport.onRaft(in.header)
	// The first check only selects the response. No leader waits for a peer that has been destroyed.
	if p.destroyed || p.applied.Index < in.at.Index {
		s.refuse(in)
		return
	}
	p.snapshots.lastApplied = in.data.GetId()
	ack := in.newAck()
	ack.Done = true
	s.acknowledge(ack)
	s.dropIncoming(in.region)
}

// receiver returns the peer to which a stream is addressed. It returns nil if the peer is gone, or
// if a recovery has taken place, which may have ended the snapshot's region.
func (s *snapshots) receiver(in *incomingSnapshot) *peer {
	p := s.peers[in.region]
	// The first two checks are redundant: a stream ends when its peer is destroyed or quarantined,
	// and a split replaces an uninitialized peer only with one of the same ID.
	if p == nil || p.meta.GetId() != in.header.GetToPeer().GetId() || in.generation != s.recovery.generation() {
		return nil
	}
	return p
}

// step passes a snapshot message to the group if all chunks have arrived and the snapshot overlaps
// no other region. It processes the result immediately, because a later message in this turn may be
// a snapshot that overlaps this one. The group may not apply the snapshot: if its log already has
// the entry, it only advances its commit index.
func (s *snapshots) step(p *peer, msg *raft.Message) {
	in := s.findIncoming(p.region.GetId())
	if in == nil || in.phase != snapshotReceived || !s.canRestore(p, in.data) {
		return
	}
	p.group.Step(msg)
	s.store().markReady(p)
	s.turn.processPeer(p)
}

// dropIncoming ends a region's incoming snapshot, if any. Its tables are deleted, unless they were
// ingested.
func (s *snapshots) dropIncoming(region uint64) {
	i := slices.IndexFunc(s.receiving, func(in *incomingSnapshot) bool { return in.region == region })
	if i < 0 {
		return
	}
	in := s.receiving[i]
	s.receiving = slices.Delete(s.receiving, i, i+1)
	if in.phase != snapshotApplied {
		s.discardStaged(in)
	}
}

// tickReceiving abandons streams whose sender is silent, or whose peer is gone or has caught up
// from the log.
func (s *snapshots) tickReceiving() {
	for _, in := range slices.Clone(s.receiving) {
		switch p := s.receiver(in); {
		case p == nil || p.applied.Index >= in.at.Index:
			s.dropIncoming(in.region)
		case s.isSilentSince(in.lastChunk):
			s.meter.onTimeout(event.TimeoutSnapshotReceiver, p)
			s.dropIncoming(in.region)
		}
	}
}
