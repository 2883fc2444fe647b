package invariants

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"ordeal/cluster/internal/names"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// A stream that goes wrong times out and starts over, so that the replica still gets its snapshot.

var checkStream = newCheck("snapshot stream breaks its protocol",
	"A store accepts only a snapshot that it needs and can apply, reports the loss of a chunk and the end of a "+
		"stream at once, and repeats exactly the chunks that were lost.")

const (
	// probeSeq is the sequence number of a probe.
	probeSeq = math.MaxUint32
	// probeTicks is the longest silence of a receiver after which the sender probes.
	probeTicks = 4
	// windowMax is the number of unacknowledged chunks beyond which a receiver may drop them.
	windowMax = 64
)

// streams holds the snapshots that a store sends and receives.
type streams struct {
	outgoing []*outgoingStream
	incoming []*incomingStream
	// busyUntil is the tick before which the store certainly counts as serving clients.
	busyUntil uint64
}

// outgoingStream is the state of a stream at its sender.
type outgoingStream struct {
	event.SnapshotStream
	sender *replica
	// truncated is the index that the offer must report as truncated, or 0 if that is unknown.
	truncated uint64
	// sent and acked count the chunks.
	sent, acked uint32
	// round is the lowest round in which the report of a gap is new.
	round uint32
	// lost lists the chunks that were reported as lost, and have not been repeated.
	lost []uint32
	// lastContact is the tick of the start, of the last acknowledgment or of the last probe.
	lastContact uint64
}

// incomingStream is the state of a stream at its receiver.
type incomingStream struct {
	id     uint64
	region *metapb.Region
	// at holds the snapshot's index and the sender's term.
	at logPosition
	// next is the first chunk that is missing, and early lists the later ones that have arrived.
	next  uint32
	early []uint32
	// acked is the number of acknowledged chunks.
	acked uint32
	// last is the latest chunk or probe.
	last *ordealpb.SnapshotChunk
	// isOverrun is true once a chunk was beyond the window, which a late duplicate of the offer can cause.
	isOverrun bool
}

// watchStreams checks both ends of all streams.
func (pc *preconditions) watchStreams() {
	event.On(&pc.StreamOpened, func(e event.SnapshotStream) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			o := &outgoingStream{SnapshotStream: e, sender: r, lastContact: r.store.ticks}
			if o.isWanted() && r.matchOf(e.To) < r.truncated {
				o.truncated = r.truncated
			}
			r.store.streams.outgoing = append(r.store.streams.outgoing, o)
		}
	})
	event.On(&pc.StreamClosed, func(e event.SnapshotStream) {
		all := &pc.stores[e.Store].streams
		all.outgoing = xslices.Without(all.outgoing, all.findOutgoing(e.ID, e.To))
	})
	event.On(&pc.StreamAccepted, func(e event.StreamAccepted) {
		s := pc.stores[e.Store]
		in := decodeOffer(e.Chunk)
		pc.verifyStore(checkStream, s, "started to receive a snapshot", s.objectToOffer(in, e.Chunk))
		s.streams.incoming = append(s.streams.incoming, in)
	})
	event.On(&pc.StreamDropped, func(e event.StreamDropped) {
		all := &pc.stores[e.Store].streams
		all.incoming = xslices.Without(all.incoming, all.findIncoming(e.Region))
	})
	event.On(&pc.SnapshotApplied, func(e event.SnapshotApplied) {
		if s := pc.stores[e.Store]; s != nil && s.streams.findIncoming(e.Region.GetId()) != nil {
			in := s.streams.findIncoming(e.Region.GetId())
			s.demand(checkStream, e.Region.GetId(), "applied a snapshot", func() string { return s.objectToOpenEnd(in.id) })
		}
	})
	event.On(&pc.MessageReceived, func(e event.MessageReceived) {
		switch m := e.Message.(type) {
		case *ordealpb.SnapshotChunk:
			pc.stores[e.Store].onChunk(m)
		case *ordealpb.SnapshotAck:
			if o := pc.stores[e.Store].streams.findOutgoing(m.GetId(), m.GetFromPeer().GetId()); o != nil {
				o.onAck(m)
			}
		}
	})
	event.On(&pc.RequestStarted, func(e event.RequestStarted) {
		if s := pc.stores[e.Store]; e.Request.GetAdmin() == nil {
			s.current.busyUntil = s.ticks + s.ElectionTicks
		}
	})
	event.On(&pc.Ticked, func(e event.Ticked) {
		for _, o := range pc.stores[e.Store].streams.outgoing {
			o.onTick()
		}
	})
	event.On(&pc.PacketSent, func(e event.PacketSent) {
		s := pc.stores[e.Store]
		for _, c := range e.Packet.GetSnapshotChunks() {
			if o := s.streams.findOutgoing(c.GetId(), c.GetToPeer().GetId()); o != nil {
				pc.verify(checkStream, o.sender, "sent a chunk of a snapshot", o.recordChunk(c))
			}
		}
		for _, a := range e.Packet.GetSnapshotAcks() {
			if in := s.streams.findIncoming(a.GetRegionId()); in != nil && in.id == a.GetId() {
				in.acked = a.GetNext()
			}
		}
	})
}

func (all *streams) findOutgoing(id, to uint64) *outgoingStream {
	return xslices.Find(all.outgoing, func(o *outgoingStream) bool { return o.ID == id && o.To == to })
}

func (all *streams) findIncoming(region uint64) *incomingStream {
	return xslices.Find(all.incoming, func(in *incomingStream) bool { return in.region.GetId() == region })
}

// isOpen reports whether the sender has not ended the stream.
func (o *outgoingStream) isOpen() bool { return slices.Contains(o.sender.store.streams.outgoing, o) }

// isWanted reports whether the sender still leads, and the receiver is still a member.
func (o *outgoingStream) isWanted() bool {
	isReceiver := func(m *metapb.Peer) bool { return m.GetId() == o.To }
	return o.sender.isCurrent() && o.sender.leads() && slices.ContainsFunc(o.sender.region.GetPeers(), isReceiver)
}

// demandEnd demands that the sender ends the stream in the current turn.
func (o *outgoingStream) demandEnd(cause string) {
	o.sender.store.demand(checkStream, o.Region, cause, func() string { return unless(!o.isOpen(), "the stream is open") })
}

// onTick notes the demands of a tick of the sender.
func (o *outgoingStream) onTick() {
	switch s := o.sender.store; {
	case !o.isWanted():
		o.demandEnd("was sending a snapshot as a former leader, or to a former member")
	case s.ticks-o.lastContact > probeTicks && !s.hasResumed:
		s.demand(checkStream, o.Region, "has had no response to a snapshot", func() string {
			return unless(!o.isOpen() || s.ticks-o.lastContact <= probeTicks, "it has not probed the receiver")
		})
	}
}

// onAck notes the demand of an acknowledgment.
func (o *outgoingStream) onAck(a *ordealpb.SnapshotAck) {
	s := o.sender.store
	o.lastContact = s.ticks
	o.acked = max(o.acked, a.GetNext())
	switch gap := a.GetGap(); {
	case !o.sender.isCurrent():
	case a.GetDone() || a.GetRefused():
		o.demandEnd("learned that the receiver of its snapshot has ended the stream")
	case gap != nil && gap.GetRound() >= o.round:
		o.round = gap.GetRound() + 1
		for seq := max(gap.GetFrom(), o.acked); seq < min(gap.GetTo(), o.sent); seq++ {
			o.lost = append(o.lost, seq)
		}
		cause := fmt.Sprintf("learned that peer %d lacks chunks of its snapshot", o.To)
		s.demand(checkStream, o.Region, cause, func() string {
			return when(o.isOpen() && len(o.lost) > 0, fmt.Sprintf("it has not repeated chunk %d", cmp.Or(o.lost...)))
		})
	}
}

// recordChunk records a chunk that is being sent. It returns the reason that the chunk is wrong, or "".
func (o *outgoingStream) recordChunk(c *ordealpb.SnapshotChunk) string {
	s := o.sender.store
	switch seq := c.GetSeq(); {
	case seq == probeSeq:
		o.lastContact = s.ticks
	case len(o.lost) > 0 && o.lost[0] == seq:
		o.lost = o.lost[1:]
	case seq > 0 && seq < o.sent:
		return fmt.Sprintf("chunk %d was sent before, and has not been reported as lost", seq)
	case seq == 0 && o.truncated != 0 && c.GetTruncatedIndex() != o.truncated:
		return fmt.Sprintf("its truncated_index is %d, want %d", c.GetTruncatedIndex(), o.truncated)
	default:
		o.sent = seq + 1
	}
	return unless(c.GetSenderBusy() || s.ticks >= s.streams.busyUntil || s.hasResumed, "its sender_busy is false, want true")
}

// decodeOffer returns the stream that starts with the chunk c, as far as c is well formed.
func decodeOffer(c *ordealpb.SnapshotChunk) *incomingStream {
	header := decode[ordealpb.RaftMessage](c.GetHeader())
	msg := decode[raft.Message](header.GetMessage())
	data := decode[ordealpb.SnapshotData](msg.GetSnapshot().GetData())
	at := logPosition{index: msg.GetSnapshot().GetMetadata().GetIndex(), term: msg.GetTerm()}
	return &incomingStream{id: data.GetId(), region: data.GetRegion(), at: at, next: 1}
}

// objectToOffer returns the reason that s must not receive the stream in, which c offers, or "".
func (s *storeModel) objectToOffer(in *incomingStream, c *ordealpb.SnapshotChunk) string {
	if in.id != c.GetId() {
		return fmt.Sprintf("the first chunk of stream %d describes snapshot %d", c.GetId(), in.id)
	}
	needed := min(in.at.index, cmp.Or(c.GetTruncatedIndex(), in.at.index))
	if r := s.replicas[c.GetRegionId()]; r != nil && r.applied.index >= needed {
		return fmt.Sprintf("it has applied entry %d, and can get all later ones from the log", r.applied.index)
	}
	for _, id := range slices.Sorted(maps.Keys(s.replicas)) {
		r := s.replicas[id]
		if id != c.GetRegionId() && r.lineage.merged == nil && keysOf(r.region).overlaps(keysOf(in.region)) {
			return "it overlaps the local " + names.Describe(r.region)
		}
	}
	return unless(!s.streams.isReceivingKeysOf(in.region), "it is receiving another snapshot of these keys")
}

// isReceivingKeysOf reports whether the snapshot of another region overlaps desc.
func (all *streams) isReceivingKeysOf(desc *metapb.Region) bool {
	return slices.ContainsFunc(all.incoming, func(in *incomingStream) bool {
		return in.region.GetId() != desc.GetId() && keysOf(in.region).overlaps(keysOf(desc))
	})
}

// lastAck returns the last acknowledgment of a stream that s has sent in the current turn, or nil.
func (s *storeModel) lastAck(id uint64) (last *ordealpb.SnapshotAck) {
	for _, a := range s.current.acks {
		if a.GetId() == id && !last.GetDone() && !last.GetRefused() {
			last = a
		}
	}
	return last
}

// objectToOpenEnd objects unless s has told the sender of a stream, in the current turn, that it has ended.
func (s *storeModel) objectToOpenEnd(id uint64) string {
	return unless(s.lastAck(id).GetDone() || s.lastAck(id).GetRefused(), "it has not reported the end of the stream")
}

// onChunk notes the demand of a chunk or a probe.
func (s *storeModel) onChunk(c *ordealpb.SnapshotChunk) {
	isIntact := c.GetChecksum() == xxhash.Sum64(slices.Concat(c.GetHeader(), c.GetData()))
	switch in := s.streams.findIncoming(c.GetRegionId()); {
	case !isIntact || c.GetToPeer().GetStoreId() != uint64(s.Store):
	case in != nil && in.id == c.GetId():
		s.onChunkOf(in, c)
	case c.GetSeq() != 0:
		s.demand(checkStream, c.GetRegionId(), "received a chunk of an unknown stream", func() string {
			return s.objectToOpenEnd(c.GetId())
		})
	default:
		isFull := in == nil && len(s.streams.incoming) >= s.SnapshotsReceivingMax
		// A duplicate of the offer may have found the store busy earlier in this turn.
		s.current.mayBeBusy = s.current.mayBeBusy || isFull || s.streams.isReceivingKeysOf(decodeOffer(c).region)
		s.demand(checkStream, c.GetRegionId(), "was offered a snapshot", func() string {
			a := s.lastAck(c.GetId())
			if a.GetBusy() && !s.current.mayBeBusy {
				return "it has responded that it is busy, although no other snapshot was in the way"
			}
			return unless(a.GetNext() > 0 || a.GetDone() || a.GetRefused(), "it has neither accepted nor declined the offer")
		})
	}
}

// onChunkOf notes the demand of a chunk or a probe of a stream that s is receiving.
func (s *storeModel) onChunkOf(in *incomingStream, c *ordealpb.SnapshotChunk) {
	in.last = c
	before, acked := c.GetSent(), in.acked // before counts the chunks that were sent earlier
	if c.GetSeq() != probeSeq {
		before = c.GetSeq()
		in.isOverrun = in.isOverrun || before >= acked+windowMax
		in.early = append(in.early, c.GetSeq())
	}
	expected := in.next
	for slices.Contains(in.early, in.next) {
		in.next++
	}
	in.early = slices.DeleteFunc(in.early, func(seq uint32) bool { return seq < in.next })
	if in.next > expected || in.isOverrun {
		return // the acknowledgment of a chunk in order may wait for the disk
	}
	var want *ordealpb.SnapshotGap
	if end := slices.Min(append([]uint32{before}, in.early...)); end > in.next {
		want = &ordealpb.SnapshotGap{From: in.next, To: end, Round: c.GetRound()}
	}
	s.demand(checkStream, c.GetRegionId(), "received a probe, or a chunk out of order", func() string {
		switch a := s.lastAck(in.id); {
		case a == nil:
			return "it has not responded"
		case in.last != c || a.GetNext() > acked || a.GetDone() || a.GetRefused():
			return "" // a later acknowledgment may have replaced the one for c
		default:
			return unless(proto.Equal(a.GetGap(), want), fmt.Sprintf("its gap is {%v}, want {%v}", a.GetGap(), want))
		}
	})
}
