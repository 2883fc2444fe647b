package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

// DescribeMessages returns the messages in a packet of a cluster, as harness.MessageDescriber
// specifies. The roles of the nodes follow from their IDs, so they may have left the cluster.
func DescribeMessages(p world.Packet) []report.Message {
	fromServer, toServer := cluster.IsServer(p.From), cluster.IsServer(p.To)
	switch isReply := p.Kind == world.PacketReply; {
	case p.Kind == world.PacketReset:
		return []report.Message{{Text: "connection reset"}}
	case isReply && cluster.IsPD(p.From):
		return []report.Message{describeEnvelope(decodeOrEmpty(p.Payload, &ordealpb.PDResponse{}), " response")}
	case isReply && fromServer:
		return []report.Message{describeEnvelope(decodeOrEmpty(p.Payload, &ordealpb.Response{}), " response")}
	case cluster.IsPD(p.To):
		return describePDRequest(decodeOrEmpty(p.Payload, &ordealpb.PDRequest{}))
	case p.Kind == world.PacketRequest && toServer:
		return []report.Message{describeEnvelope(decodeOrEmpty(p.Payload, &ordealpb.Request{}), "")}
	case toServer:
		return describeStorePacket(decodeOrEmpty(p.Payload, &ordealpb.StorePacket{}))
	}
	return nil
}

// describePDRequest returns a request to PD, or the Raft messages between two of its members.
func describePDRequest(req *ordealpb.PDRequest) (all []report.Message) {
	if req.GetPdPacket() == nil {
		return []report.Message{describeEnvelope(req, "")}
	}
	for _, encoded := range req.GetPdPacket().GetRaft() {
		all = append(all, report.Message{Text: describeRaft(encoded)})
	}
	return all
}

// describeStorePacket returns the messages in a packet to a store, apart from its signs of life.
func describeStorePacket(p *ordealpb.StorePacket) (all []report.Message) {
	for _, m := range p.GetRaft() {
		described := report.Message{Region: m.GetRegionId(), Text: describeRaft(m.GetMessage())}
		if m.GetIsTombstone() {
			described.Text = string(RemovalNotice)
		} else if m.GetExtra() != nil {
			described.Text = describeEnvelope(m.GetExtra(), "").Text
		}
		described.Text += fmt.Sprintf(", peer %d to %d, epoch v%d c%d", m.GetFromPeer().GetId(), m.GetToPeer().GetId(),
			m.GetRegionEpoch().GetVersion(), m.GetRegionEpoch().GetConfVer())
		all = append(all, described)
	}
	add := func(t MessageType, region uint64, m proto.Message) {
		all = append(all, report.Message{Region: region, Text: describeBody(string(t), m).Text})
	}
	for _, c := range p.GetSnapshotChunks() {
		c.Header = nil // it is encoded
		add(SnapshotChunk, c.GetRegionId(), c)
	}
	for _, a := range p.GetSnapshotAcks() {
		add(SnapshotAck, a.GetRegionId(), a)
	}
	for _, q := range p.GetMergeQueries() {
		add(MergeQuery, q.GetSourceId(), q)
	}
	for _, a := range p.GetMergeAnswers() {
		add(MergeAnswer, a.GetSourceId(), a)
	}
	if p.GetPd() != nil {
		all = append(all, describeEnvelope(p.GetPd(), " response"))
	}
	return all
}

// describeRaft returns the text of an encoded Raft message.
func describeRaft(encoded []byte) string {
	m, err := raft.DecodeMessage(encoded)
	if err != nil {
		return "malformed Raft message"
	}
	return report.RaftMessage{
		Type:     m.GetType().String(),
		Term:     m.GetTerm(),
		Index:    m.GetIndex(),
		LogTerm:  m.GetLogTerm(),
		Commit:   m.GetCommit(),
		Entries:  len(m.GetEntries()),
		Snapshot: m.GetSnapshot().GetMetadata().GetIndex(),
		Reject:   m.GetReject(),
		Hint:     m.GetRejectHint(),
	}.String()
}

// describeEnvelope returns the message in an envelope, named after its field and a suffix.
func describeEnvelope(envelope proto.Message, suffix string) report.Message {
	name, body := wire.BodyName(envelope), wire.Inner(envelope)
	switch e := envelope.(type) {
	case *ordealpb.Request:
		name = callName(e, e.GetTxn())
	case *ordealpb.Response:
		name = callName(e, e.GetTxn())
	}
	if body == nil {
		body = envelope
	}
	m := describeBody(cmp.Or(name, "empty")+suffix, body)
	if call, ok := body.(wire.Call); ok { // only a call's keys tell which operation a message belongs to
		m.About = describeKeys(call)
	}
	return m
}

// describeKeys returns report.Message.About for a call. It is "" for a call with a range, which may
// concern any key.
func describeKeys(call wire.Call) string {
	if _, isRange := call.(interface{ GetEndKey() []byte }); isRange {
		return ""
	}
	keys := keysOfCall(call)
	joined := string(bytes.Join(keys[:min(len(keys), elementsMax)], []byte(" ")))
	isBlankOrControl := func(r rune) bool { return r <= ' ' }
	return strings.Join(strings.FieldsFunc(joined, isBlankOrControl), " ")
}

const (
	// messageTextMax bounds the text of a message, and fieldTextMax that of one of its byte
	// strings.
	messageTextMax = 240
	fieldTextMax   = 24
	// elementsMax bounds the elements of a repeated field that are described.
	elementsMax = 16
)

// describeBody returns a message with its fields, and the first region among them.
func describeBody(name string, body proto.Message) report.Message {
	d := &bodyDescriber{}
	d.text.WriteString(name)
	d.addFields(body.ProtoReflect())
	if d.context != nil { // it comes last, because it is long and much the same in all requests
		d.addFields(d.context.ProtoReflect())
	}
	return report.Message{Region: d.region, Text: phrase.Clip(d.text.String(), messageTextMax)}
}

// bodyDescriber collects the results of describeBody.
type bodyDescriber struct {
	text   strings.Builder
	region uint64
	// context is the context of a call, or nil.
	context *kvrpcpb.Context
}

// addFields adds the fields of m that are set, in the order of their declaration.
func (d *bodyDescriber) addFields(m protoreflect.Message) {
	if addressed, ok := m.Interface().(interface{ GetRegionId() uint64 }); ok {
		d.region = cmp.Or(d.region, addressed.GetRegionId())
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case !m.Has(f) || f.IsMap():
		case f.IsList():
			list := m.Get(f).List()
			for j := range min(list.Len(), elementsMax) {
				d.addValue(f, list.Get(j))
			}
		default:
			d.addValue(f, m.Get(f))
		}
	}
}

// addValue adds one value of a field. It keeps the context of a call for the end. It omits the
// headers of PD, which are all alike unless they have an error.
func (d *bodyDescriber) addValue(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	if f.Kind() == protoreflect.MessageKind {
		switch m := v.Message().Interface().(type) {
		case *kvrpcpb.Context:
			d.context = m
			return
		case *pdpb.RequestHeader:
			return
		case *pdpb.ResponseHeader:
			if m.GetError() == nil {
				return
			}
		}
	}
	d.text.WriteString(" " + string(f.Name()) + "=")
	switch f.Kind() {
	case protoreflect.MessageKind:
		d.addMessage(v.Message())
	case protoreflect.BytesKind:
		b := v.Bytes()
		d.text.WriteString(strconv.QuoteToASCII(string(b[:min(len(b), fieldTextMax)])))
		if len(b) > fieldTextMax {
			d.text.WriteString("…")
		}
	case protoreflect.StringKind:
		d.text.WriteString(strconv.QuoteToASCII(v.String()))
	case protoreflect.EnumKind:
		if value := f.Enum().Values().ByNumber(v.Enum()); value != nil {
			d.text.WriteString(string(value.Name()))
		}
	default:
		d.text.WriteString(v.String())
	}
}

// addMessage adds a nested message. The most frequent ones have a short form.
func (d *bodyDescriber) addMessage(m protoreflect.Message) {
	switch nested := m.Interface().(type) {
	case *metapb.Region:
		d.region = cmp.Or(d.region, nested.GetId())
		d.text.WriteString(strings.Trim(strconv.QuoteToASCII(region.Format(nested)), `"`))
	case *metapb.RegionEpoch:
		fmt.Fprintf(&d.text, "v%d,c%d", nested.GetVersion(), nested.GetConfVer())
	case *metapb.Peer:
		fmt.Fprintf(&d.text, "s%d:%d", nested.GetStoreId(), nested.GetId())
	default:
		d.text.WriteString("{")
		d.addFields(m)
		d.text.WriteString(" }")
	}
}
