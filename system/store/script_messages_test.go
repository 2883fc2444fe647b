package store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/raft"
	"ordeal/world"
)

// inflightMessage is one message in flight between two stores, alone in its packet.
type inflightMessage struct {
	from, to world.NodeID
	// kind is the message type: a Raft type such as MsgHeartbeat, or Tombstone, Chunk, Probe,
	// ChunkAck, FinalAck, Hibernate, Consent, Wake or Alive.
	kind   string
	region uint64
	// seq is the sequence number of a chunk, or the next one expected by an ack.
	seq uint32
	pkt *ordealpb.StorePacket
}

// splitPacket splits a packet into its messages.
func splitPacket(from, to world.NodeID, pkt *ordealpb.StorePacket) []inflightMessage {
	var ls []inflightMessage
	for _, m := range pkt.GetRaft() {
		ls = append(ls, inflightMessage{
			from:   from,
			to:     to,
			kind:   kindName(m),
			region: m.GetRegionId(),
			pkt:    &ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{m}},
		})
	}
	if pkt.GetAlive() != nil {
		ls = append(ls, inflightMessage{
			from: from,
			to:   to,
			kind: "Alive",
			pkt:  &ordealpb.StorePacket{Alive: pkt.GetAlive()},
		})
	}
	for _, c := range pkt.GetSnapshotChunks() {
		kind := "Chunk"
		if c.GetSeq() == probeSeq {
			kind = "Probe"
		}
		ls = append(ls, inflightMessage{
			from:   from,
			to:     to,
			kind:   kind,
			region: c.GetRegionId(),
			seq:    c.GetSeq(),
			pkt:    &ordealpb.StorePacket{SnapshotChunks: []*ordealpb.SnapshotChunk{c}},
		})
	}
	for _, a := range pkt.GetSnapshotAcks() {
		kind := "ChunkAck"
		if a.GetDone() {
			kind = "FinalAck"
		}
		ls = append(ls, inflightMessage{
			from:   from,
			to:     to,
			kind:   kind,
			region: a.GetRegionId(),
			seq:    a.GetNext(),
			pkt:    &ordealpb.StorePacket{SnapshotAcks: []*ordealpb.SnapshotAck{a}},
		})
	}
	for _, q := range pkt.GetMergeQueries() {
		ls = append(ls, inflightMessage{
			from:   from,
			to:     to,
			kind:   "MergeQuery",
			region: q.GetSourceId(),
			pkt:    &ordealpb.StorePacket{MergeQueries: []*ordealpb.MergeQuery{q}},
		})
	}
	for _, a := range pkt.GetMergeAnswers() {
		ls = append(ls, inflightMessage{
			from:   from,
			to:     to,
			kind:   "MergeAnswer",
			region: a.GetSourceId(),
			pkt:    &ordealpb.StorePacket{MergeAnswers: []*ordealpb.MergeAnswer{a}},
		})
	}
	return ls
}

// String formats the message for a script's output.
func (m inflightMessage) String() string {
	what := m.kind
	if what == "Chunk" {
		what += fmt.Sprintf(" %d", m.seq)
	}
	return fmt.Sprintf("%s of region %d, s%d to s%d", what, m.region, m.from, m.to)
}

// repeats reports whether m is a retransmission of the chunk in earlier.
func (m inflightMessage) repeats(earlier inflightMessage) bool {
	return m.kind == "Chunk" && earlier.kind == "Chunk" && m.to == earlier.to && m.seq == earlier.seq &&
		m.pkt.GetSnapshotChunks()[0].GetId() == earlier.pkt.GetSnapshotChunks()[0].GetId()
}

// messageFilter intercepts messages of one type.
type messageFilter struct {
	action   string // hold, copy or drop
	kind     string
	region   uint64
	from, to world.NodeID
	// seq is the chunk to match, or -1 for any.
	seq  int
	once bool
}

func (t messageFilter) matches(l inflightMessage) bool {
	return t.kind == l.kind && (t.region == 0 || t.region == l.region) && (t.from == 0 || t.from == l.from) &&
		(t.to == 0 || t.to == l.to) && (t.seq < 0 || t.seq == int(l.seq))
}

// filterCommand implements the message filter commands:
//
//   - "hold KIND [region=] [from=] [to=] [seq=]" holds matching messages. With the same arguments,
//     "copy" holds a copy of the next match, "drop-next" drops the next match, and "drop" drops
//     all.
//   - "deliver-late" removes all filters and delivers the held messages. "keep" retains them for
//     another delivery, "reverse" reverses their order, and "only=KIND" selects one type.
//   - "discard" removes all filters and drops the held messages.
func (s *script) filterCommand(d *datadriven.TestData) {
	switch d.Cmd {
	case "deliver-late", "discard":
		held := s.held
		only := ""
		d.MaybeScanArgs(s.t, "only", &only)
		s.filters = nil
		if !d.HasArg("keep") {
			s.held = nil
		}
		for i := range held {
			l := held[i]
			if d.HasArg("reverse") {
				l = held[len(held)-1-i]
			}
			if only != "" && l.kind != only {
				continue
			}
			if d.Cmd == "deliver-late" {
				s.printf("(late: %v)", l)
				s.deliver(l.from, l.to, l.pkt)
			}
		}
		return
	}
	t := messageFilter{
		action: strings.TrimSuffix(d.Cmd, "-next"),
		kind:   d.CmdArgs[0].Key,
		seq:    -1,
		once:   d.Cmd == "copy" || d.Cmd == "drop-next",
	}
	d.MaybeScanArgs(s.t, "region", &t.region)
	d.MaybeScanArgs(s.t, "seq", &t.seq)
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "from":
			t.from = s.node(a.Vals[0])
		case "to":
			t.to = s.node(a.Vals[0])
		}
	}
	s.filters = append(s.filters, t)
}

// applyFilters applies the first matching filter and reports whether the message is delivered.
func (s *script) applyFilters(l inflightMessage) bool {
	for i, t := range s.filters {
		if !t.matches(l) {
			continue
		}
		if t.action == "hold" && slices.ContainsFunc(s.held, l.repeats) {
			return false
		}
		if t.once {
			s.filters = append(s.filters[:i:i], s.filters[i+1:]...)
		}
		if t.action == "hold" && s.isChunkHeld(l) {
			return false // a retransmission of a held chunk
		}
		if t.action != "drop" {
			s.held = append(s.held, l)
		}
		s.printf("(%s %v)", t.action, l)
		return t.action == "copy"
	}
	return true
}

// isChunkHeld reports whether a chunk equal to l is already held.
func (s *script) isChunkHeld(l inflightMessage) bool {
	for _, h := range s.held {
		if l.kind == "Chunk" && h.from == l.from && h.to == l.to && proto.Equal(h.pkt, l.pkt) {
			return true
		}
	}
	return false
}

// kindName returns the type name of a message, such as MsgHeartbeat or Tombstone.
func kindName(m *ordealpb.RaftMessage) string {
	h := m.GetExtra().GetHibernate()
	switch {
	case m.GetIsTombstone():
		return "Tombstone"
	case m.GetExtra().GetWake() != nil:
		return "Wake"
	case h.GetConsent():
		return "Consent"
	case h != nil:
		return "Hibernate"
	case m.GetExtra().GetHashReport() != nil:
		return "HashReport"
	case m.GetExtra().GetQuarantined() != nil:
		return "Quarantined"
	}
	msg := &raft.Message{}
	if err := proto.Unmarshal(m.GetMessage(), msg); err != nil {
		panic(err)
	}
	return msg.GetType().String()
}
