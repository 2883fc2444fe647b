package sim

import (
	"strings"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// MessageType is the type of a message between stores, or between a store and PD. The type of a
// Raft message has the library's name, such as "MsgApp". That of another message between peers has
// the name of its field in ordealpb.ExtraMessage, such as "hibernate". See also [PDRequest] and
// [PDResponse]. The type of an empty or malformed message is "".
//
// Plans spell a type in two ways, which differ if the name of a field has an underscore. The fault
// drop-messages takes "region-heartbeat-request", as Name returns it. The faults of single messages
// take "region_heartbeat-request", as Sim.MessageTypesOf returns it. Stored plans have both.
type MessageType string

// The types of the remaining messages between stores.
const (
	SnapshotChunk MessageType = "snapshot chunk"
	SnapshotAck   MessageType = "snapshot acknowledgment"
	MergeQuery    MessageType = "merge query"
	MergeAnswer   MessageType = "merge answer"
	RemovalNotice MessageType = "removal notice"
)

// PDRequest returns the type of a store's request, given its field in ordealpb.PDRequest.
func PDRequest(field string) MessageType { return typeOfBody(field, "request") }

// PDResponse returns the type of PD's response or command, given its field in ordealpb.PDResponse.
func PDResponse(field string) MessageType { return typeOfBody(field, "response") }

// typeOfBody returns the type of a request or a response, given the field of its envelope that is
// set. It returns "" for an empty envelope, whose field is "".
func typeOfBody(field, direction string) MessageType {
	if field == "" {
		return ""
	}
	return MessageType(field + " " + direction)
}

// Name returns the type as target.DropSelector names it, with hyphens for spaces and underscores.
func (t MessageType) Name() string { return toHyphens.Replace(string(t)) }

var toHyphens = strings.NewReplacer(" ", "-", "_", "-")

// typeOfPeerMessage returns the type of a message between two peers, or "" if it is malformed.
func typeOfPeerMessage(m *ordealpb.RaftMessage) MessageType {
	switch {
	case m.GetIsTombstone():
		return RemovalNotice
	case m.GetExtra() != nil:
		return MessageType(wire.BodyName(m.GetExtra()))
	}
	msg := &raft.Message{}
	if wire.Unmarshal(m.GetMessage(), msg) != nil {
		return ""
	}
	return MessageType(msg.GetType().String())
}

// MessageTypesOf implements target.Internals. The names are those of [MessageType], with hyphens
// instead of spaces; unlike in Name, underscores remain. A call to a store is named after its field
// in ordealpb.Request, as in "put-request" and "put-response".
func (c *Sim) MessageTypesOf(p world.Packet) (names []string) {
	add := func(t MessageType) {
		if t != "" {
			names = append(names, strings.ReplaceAll(string(t), " ", "-"))
		}
	}
	isReply := p.Kind == world.PacketReply
	switch {
	case p.Kind == world.PacketReset:
	case isReply && c.pdDisk(p.From) != nil:
		add(PDResponse(wire.BodyName(decodeOrEmpty(p.Payload, &ordealpb.PDResponse{}))))
	case isReply && c.store(p.From) != nil:
		resp := decodeOrEmpty(p.Payload, &ordealpb.Response{})
		add(typeOfBody(callName(resp, resp.GetTxn()), "response"))
	case c.pdDisk(p.To) != nil:
		addTypesOfPDRequest(decodeOrEmpty(p.Payload, &ordealpb.PDRequest{}), add)
	case p.Kind == world.PacketRequest && c.store(p.To) != nil:
		req := decodeOrEmpty(p.Payload, &ordealpb.Request{})
		add(typeOfBody(callName(req, req.GetTxn()), "request"))
	case c.store(p.To) != nil:
		packet := decodeOrEmpty(p.Payload, &ordealpb.StorePacket{})
		dropFromStorePacket(packet, func(t MessageType, _ uint64) bool {
			add(t)
			return false
		})
		if packet.GetAlive() != nil {
			add("alive")
		}
	}
	return names
}

// addTypesOfPDRequest calls add for a request to PD, or for each Raft message between two members.
func addTypesOfPDRequest(req *ordealpb.PDRequest, add func(MessageType)) {
	add(PDRequest(wire.BodyName(req)))
	for _, encoded := range req.GetPdPacket().GetRaft() {
		add(MessageType(decodeOrEmpty(encoded, &raft.Message{}).GetType().String()))
	}
}

// callName returns the field of an envelope that holds its call. txn is the envelope within it, and
// may be a nil pointer.
func callName(envelope, txn proto.Message) string {
	if txn.ProtoReflect().IsValid() {
		return wire.BodyName(txn)
	}
	return wire.BodyName(envelope)
}

// decodeOrEmpty decodes a payload into m, and returns m. It is empty if the payload is malformed,
// as some that checks send are.
func decodeOrEmpty[M proto.Message](payload []byte, m M) M {
	if wire.Unmarshal(payload, m) != nil {
		proto.Reset(m)
	}
	return m
}

// KindOf returns a hash that classifies a message between nodes, for worldsim.Config.KindOf. The
// hash depends on which top-level fields are set, and on which fields are set within the nested
// Raft and PD messages.
func KindOf(payload []byte) uint64 {
	// nestedMax is the highest field number whose content is classified too. It covers
	// StorePacket.raft and StorePacket.pd. Other fields with these numbers only add kinds.
	const nestedMax = 2
	// Each element is a bit set of field numbers: element 0 for the message itself, and element n
	// for the message in field n.
	var fields [1 + nestedMax]uint64
	for d := codec.NewDecoder(payload); d.More(); {
		n, _, content := d.AnyField()
		fields[0] |= 1 << (n % 64)
		for nested := codec.NewDecoder(content); n <= nestedMax && nested.More(); {
			m, _, _ := nested.AnyField()
			fields[n] |= 1 << (m % 64)
		}
	}

	b := make([]byte, 0, 8*len(fields)) // stays on the stack
	for _, f := range fields {
		b = protowire.AppendFixed64(b, f)
	}
	return xxhash.Sum64(b)
}
