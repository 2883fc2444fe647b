package tikvrpc

import (
	"context"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
)

const (
	// batchResponsesMax is the maximum number of responses in one message.
	batchResponsesMax = 256
	// batchBytesMax is the size at which a message accepts no more.
	batchBytesMax = 4 << 20
	// sizeHintMax limits the capacity that is preallocated for a message based on the previous
	// one.
	sizeHintMax = 64 << 10
	// bestSlowScore is the health score of a store that is not slow.
	bestSlowScore = 1
)

// BatchResponse is the response to the stream call with the given ID.
type BatchResponse struct {
	// ID is the client's request ID. Responses may be sent in any order.
	ID uint64
	// Response may be a *HeldResponse.
	Response proto.Message
}

// A Hold keeps a response counted as unread, for the purpose of memory limits, until Release is
// called. Release is idempotent, and runs automatically at the end of the call unless Keep was
// called first.
type Hold struct {
	// Release stops counting the response as unread.
	Release func()
	// Keep cancels the automatic release, which leaves the release to the caller. It returns false
	// if the call has already ended or Keep was called before.
	Keep func() bool
}

// HeldResponse is a response that counts as unread until its Hold is released.
type HeldResponse struct {
	proto.Message
	Hold *Hold
}

// StartBatched is like Start for an element of a BatchCommands message. If denyReason is not nil
// and returns a reason, the call is rejected with that reason.
func (s *Store) StartBatched(ctx context.Context, one *tikvpb.BatchCommandsRequest_Request,
	denyReason func(wire.Call) string, done func(proto.Message)) {
	switch call := wire.Inner(one).(type) {
	case *tikvpb.BatchCommandsEmptyRequest:
		done(&tikvpb.BatchCommandsEmptyResponse{TestId: call.GetTestId()})
	case *kvrpcpb.GetHealthFeedbackRequest:
		done(s.health())
	case wire.Call:
		if denyReason != nil {
			if reason := denyReason(call); reason != "" {
				done(wire.Reject(call, nil, reason))
				return
			}
		}
		s.Start(ctx, call, done)
	default:
		done(wire.RejectUnimplemented(one))
	}
}

// health responds to a client that is probing a store it considers slow. Stores always report the
// best score; a slow store rejects calls as busy or loses its leaders instead.
func (s *Store) health() *kvrpcpb.GetHealthFeedbackResponse {
	return &kvrpcpb.GetHealthFeedbackResponse{HealthFeedback: &kvrpcpb.HealthFeedback{
		StoreId:       uint64(s.Node),
		FeedbackSeqNo: uint64(s.Host.Now().UnixMicro()),
		SlowScore:     bestSlowScore,
	}}
}

// Encoded is an encoded message, with the holds of the responses in it.
type Encoded struct {
	// Bytes is the message in protobuf's wire format.
	Bytes []byte
	// Holds must be released once Bytes has been sent or dropped. It is nil if no response is held.
	Holds []*Hold
}

// Encoder builds the response messages of one stream. The zero value is ready to use.
type Encoder struct{ sizeHint int }

// Encode encodes as many responses as fit into one BatchCommandsResponse. It clears those elements
// and returns their number. That number is positive unless responses is empty, because the size
// limit is checked before each response is added.
func (e *Encoder) Encode(responses []BatchResponse) (m *Encoded, n int) {
	m = &Encoded{Bytes: make([]byte, 0, e.sizeHint)}
	limit := min(len(responses), batchResponsesMax)
	for n < limit && len(m.Bytes) < batchBytesMax {
		m.add(responses[n])
		n++
	}
	clear(responses[:n])
	e.sizeHint = min(len(m.Bytes), sizeHintMax)
	return m, n
}

// add appends one response. Concatenated protobuf messages decode as one message whose repeated
// fields are joined, so each response can be encoded by itself.
func (m *Encoded) add(a BatchResponse) {
	if held, ok := a.Response.(*HeldResponse); ok {
		a.Response = held.Message
		m.Holds = append(m.Holds, held.Hold)
	}
	// The response to an unknown call is already wrapped.
	resp, wrapped := a.Response.(*tikvpb.BatchCommandsResponse_Response)
	if !wrapped {
		resp = wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, a.Response)
	}
	m.Bytes = wire.Append(m.Bytes, &tikvpb.BatchCommandsResponse{
		Responses:      []*tikvpb.BatchCommandsResponse_Response{resp},
		RequestIds:     []uint64{a.ID},
		HealthFeedback: resp.GetGetHealthFeedback().GetHealthFeedback(),
	})
}
