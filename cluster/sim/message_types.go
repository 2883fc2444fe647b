package sim

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// MessageTypesOf implements target.Internals. The names are those of [MessageType], with hyphens
// instead of spaces. A call to a store is named after its field in ordealpb.Request, as in "put-request" and
// "put-response".
func (c *Sim) MessageTypesOf(p world.Packet) (names []string) {
	add := func(t MessageType) {
		// The name of an empty envelope begins with a space.
		if t != "" && t[0] != ' ' {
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
		add(MessageType(callName(resp, resp.GetTxn()) + " response"))
	case c.pdDisk(p.To) != nil:
		addTypesOfPDRequest(decodeOrEmpty(p.Payload, &ordealpb.PDRequest{}), add)
	case p.Kind == world.PacketRequest && c.store(p.To) != nil:
		req := decodeOrEmpty(p.Payload, &ordealpb.Request{})
		add(MessageType(callName(req, req.GetTxn()) + " request"))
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

// callName returns the field of an envelope that holds its call. txn is the envelope within it, and may be
// a nil pointer.
func callName(envelope, txn proto.Message) string {
	if txn.ProtoReflect().IsValid() {
		return wire.BodyName(txn)
	}
	return wire.BodyName(envelope)
}

// decodeOrEmpty decodes a payload into m, and returns m. It is empty if the payload is malformed, as some
// that checks send are.
func decodeOrEmpty[M proto.Message](payload []byte, m M) M {
	if wire.Unmarshal(payload, m) != nil {
		proto.Reset(m)
	}
	return m
}
