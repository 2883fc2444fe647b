package multiplex

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/framing"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

// Package system/client sends its calls in the frames of package framing, which cost much less than gRPC.
// It opens a connection to the port for clients with Hello. Each request then carries one call, and each
// reply one response, and both name their method. Two frames have a further meaning:
//
//   - The node repeats its welcome while it has nothing else to send, to show that it runs.
//   - A refusal of call 0 announces that the node stops, and has not started the calls without a reply.

// helloPayload identifies the protocol. An older node takes the hello for HTTP, and rejects it as soon as
// a line has ended.
const helloPayload = "ordeal client 1\n"

// Hello is the first frame of a client.
var Hello = string(framing.Header{Kind: framing.Hello, Bytes: len(helloPayload)}.Append(nil)) + helloPayload

// A method is an index in wire.Kinds, or one of these.
const (
	probeMethod = 1<<15 + iota
	timestampMethod
)

// Header returns the header of the frame that carries a call or a response.
func Header(kind framing.Kind, id uint64, m proto.Message) framing.Header {
	h := framing.Header{Kind: kind, Call: id, Bytes: wire.Size(m)}
	switch m.(type) {
	case *kvrpcpb.GetHealthFeedbackRequest, *kvrpcpb.GetHealthFeedbackResponse:
		h.To = probeMethod
	case *pdpb.TsoRequest, *pdpb.TsoResponse:
		h.To = timestampMethod
	default:
		h.To = uint16(wire.IndexOf(m))
	}
	return h
}

// AppendFrame appends the frame that carries a call or a response.
func AppendFrame(b []byte, kind framing.Kind, id uint64, m proto.Message) []byte {
	return wire.Append(Header(kind, id, m).Append(b), m)
}

// NewContent returns an empty message for the payload of a request or a reply. It returns an error for any
// other frame, and for a method that clients lack.
func NewContent(h framing.Header) (proto.Message, error) {
	isRequest, isReply := h.Kind == framing.Request, h.Kind == framing.Reply
	isCall := int(h.To) < len(wire.Kinds) && wire.Kinds[h.To].Method != ""
	switch {
	case isRequest && isCall:
		return wire.Kinds[h.To].Call.New().Interface(), nil
	case isReply && isCall:
		return wire.Kinds[h.To].Response.New().Interface(), nil
	case isRequest && h.To == probeMethod:
		return &kvrpcpb.GetHealthFeedbackRequest{}, nil
	case isReply && h.To == probeMethod:
		return &kvrpcpb.GetHealthFeedbackResponse{}, nil
	case isRequest && h.To == timestampMethod:
		return &pdpb.TsoRequest{}, nil
	case isReply && h.To == timestampMethod:
		return &pdpb.TsoResponse{}, nil
	}
	return nil, fmt.Errorf("%w: kind %d with method %d", framing.ErrMalformed, h.Kind, h.To)
}
