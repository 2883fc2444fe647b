package tikvrpc

import (
	"context"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
)

const (
	// batchAnswersMax is how many answers go into one message, and batchBytesMax after how many bytes it ends.
	batchAnswersMax = 256
	batchBytesMax   = 4 << 20
	// usualSizeMax bounds the memory that a message gets because the last one needed it.
	usualSizeMax = 64 << 10
)

// Answer is the response to the call with an ID on a stream.
type Answer struct {
	ID       uint64
	Response proto.Message
}

// Hold counts an answer as unread until Release is called, which may be done twice. The end of the call does it, unless Keep
// was called before.
type Hold struct {
	Release func()
	Keep    func() bool
}

// HeldAnswer is an answer that counts as unread.
type HeldAnswer struct {
	proto.Message
	Hold *Hold
}

// StartBatched is like Start for an element of a BatchCommands message. If forbids is not nil and
// returns a reason, the call is rejected with that reason.
func (s *Store) StartBatched(ctx context.Context, one *tikvpb.BatchCommandsRequest_Request,
	forbids func(wire.Call) string, then func(proto.Message)) {
	switch call := wire.Inner(one).(type) {
	case *tikvpb.BatchCommandsEmptyRequest:
		then(&tikvpb.BatchCommandsEmptyResponse{TestId: call.GetTestId()})
	case *kvrpcpb.GetHealthFeedbackRequest:
		then(s.health())
	case wire.Call:
		if forbids != nil {
			if why := forbids(call); why != "" {
				then(wire.Reject(call, nil, why))
				return
			}
		}
		s.Start(ctx, call, then)
	default:
		then(wire.Refuse(one, region.Invalid(0, "stores don't have this call")))
	}
}

// health answers a client that holds the store for slow, and asks whether it still is. Stores don't rate themselves: a slow one
// refuses calls as busy, or loses its leaders.
func (s *Store) health() *kvrpcpb.GetHealthFeedbackResponse {
	return &kvrpcpb.GetHealthFeedbackResponse{HealthFeedback: &kvrpcpb.HealthFeedback{
		StoreId: uint64(s.Node), FeedbackSeqNo: uint64(s.Host.Now().UnixMicro()), SlowScore: 1,
	}}
}

// Encoded is a message that is encoded already, with the holds of the answers in it.
type Encoded struct {
	Bytes []byte
	Holds []*Hold
}

// Encoder makes the messages of one stream. Its zero value is ready.
type Encoder struct{ usualSize int }

// Encode makes a BatchCommandsResponse of the first n answers, and clears those.
func (e *Encoder) Encode(answers []Answer) (m *Encoded, n int) {
	m = &Encoded{Bytes: make([]byte, 0, e.usualSize)}
	for ; n < min(len(answers), batchAnswersMax) && len(m.Bytes) < batchBytesMax; n++ {
		m.add(answers[n])
	}
	clear(answers[:n])
	e.usualSize = min(len(m.Bytes), usualSizeMax)
	return m, n
}

func (m *Encoded) add(a Answer) {
	if held, ok := a.Response.(*HeldAnswer); ok {
		a.Response, m.Holds = held.Message, append(m.Holds, held.Hold)
	}
	resp, wrapped := a.Response.(*tikvpb.BatchCommandsResponse_Response) // if the call was unknown
	if !wrapped {
		resp = wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, a.Response)
	}
	m.Bytes = wire.Append(m.Bytes, &tikvpb.BatchCommandsResponse{
		Responses:      []*tikvpb.BatchCommandsResponse_Response{resp},
		RequestIds:     []uint64{a.ID},
		HealthFeedback: resp.GetGetHealthFeedback().GetHealthFeedback(),
	})
}
