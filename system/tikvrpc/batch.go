package tikvrpc

import (
	"context"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
)

const (
	// batchResponsesMax is the maximum number of responses in one message.
	batchResponsesMax = 256
	// batchBytesMax is the size at which a message accepts no more. Its memory is returned only as
	// a whole, and gRPC's clients refuse more than 4 MiB by default.
	batchBytesMax = 1 << 20
	// responseOverheadBytes bounds the tags, the lengths and the ID around a response.
	responseOverheadBytes = 32
	// bestSlowScore is the health score of a store that is not slow.
	bestSlowScore = 1
)

// BatchResponse is the response to the stream call with the given ID.
type BatchResponse struct {
	// ID is the client's request ID. Responses may be sent in any order.
	ID uint64
	// Response is of the kind of the call.
	Response proto.Message
}

// Starter wraps [Store.Start], for example to check the role of a client.
type Starter func(ctx context.Context, req wire.Call, callback func(proto.Message))

// StartBatched is like Start for an element of a BatchCommands message, or its content. If start is not nil,
// it takes the place of Start.
func (s *Store) StartBatched(ctx context.Context, req proto.Message, start Starter, done func(proto.Message)) {
	one, isWrapped := req.(*tikvpb.BatchCommandsRequest_Request)
	if isWrapped {
		req = wire.Inner(one)
	}
	switch call := req.(type) {
	case *tikvpb.BatchCommandsEmptyRequest:
		done(&tikvpb.BatchCommandsEmptyResponse{TestId: call.GetTestId()})
	case *kvrpcpb.GetHealthFeedbackRequest:
		done(s.health())
	case wire.Call:
		if start == nil {
			start = s.Start
		}
		start(ctx, call, done)
	default:
		done(wire.RejectUnimplemented(one))
	}
}

// health responds to a client that is probing a store it considers slow. Stores always report the
// best score; a slow store rejects calls as busy or loses its leaders instead.
func (s *Store) health() *kvrpcpb.GetHealthFeedbackResponse {
	return &kvrpcpb.GetHealthFeedbackResponse{HealthFeedback: &kvrpcpb.HealthFeedback{
		StoreId:       wire.StoreIDOfNode(uint64(s.Node)),
		FeedbackSeqNo: uint64(s.Host.Now().UnixMicro()),
		SlowScore:     bestSlowScore,
	}}
}

// NextBatch returns the number of responses that fit into one BatchCommandsResponse, and a bound of its
// size. The number is positive unless responses is empty, because the size limit is checked before each
// response is added.
func NextBatch(responses []BatchResponse) (n, bytes int) {
	for ; n < min(len(responses), batchResponsesMax) && bytes < batchBytesMax; n++ {
		bytes += wire.Size(responses[n].Response) + responseOverheadBytes
	}
	return n, bytes
}

// AppendBatch appends a BatchCommandsResponse with the responses to encoded, and clears them.
func AppendBatch(encoded []byte, responses []BatchResponse) []byte {
	for _, r := range responses {
		encoded = appendResponse(encoded, r)
	}
	clear(responses)
	return encoded
}

// appendResponse appends one response. Concatenated protobuf messages decode as one message whose
// repeated fields are joined, so each response can be encoded by itself.
func appendResponse(encoded []byte, a BatchResponse) []byte {
	// The response to an unknown call is already wrapped.
	resp, wrapped := a.Response.(*tikvpb.BatchCommandsResponse_Response)
	if !wrapped {
		resp = wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, a.Response)
	}
	return wire.Append(encoded, &tikvpb.BatchCommandsResponse{
		Responses:      []*tikvpb.BatchCommandsResponse_Response{resp},
		RequestIds:     []uint64{a.ID},
		HealthFeedback: resp.GetGetHealthFeedback().GetHealthFeedback(),
	})
}
