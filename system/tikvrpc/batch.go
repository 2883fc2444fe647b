package tikvrpc

import (
	"context"
	"fmt"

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

// Stream is a store's end of a stream of calls (BatchCommands).
type Stream interface {
	// Admit waits for room for one more call. It returns false if ctx ends before.
	Admit(ctx context.Context) bool
	// Forbids says why the client may not make a call, "" if it may.
	Forbids(ctx context.Context, req Request) string
	// Put gets one answer for each call that was admitted. It must not block.
	Put(Answer)
}

// Answer is the answer to one call of a stream.
type Answer struct {
	id   uint64
	resp *tikvpb.BatchCommandsResponse_Response
	// hold is nil for most.
	hold *Hold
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

// StartBatch starts the calls of one message. It fails, and starts none, if the message is invalid.
func (s *Store) StartBatch(ctx context.Context, batch *tikvpb.BatchCommandsRequest, to Stream) error {
	if len(batch.GetRequests()) != len(batch.GetRequestIds()) {
		return fmt.Errorf("%d requests with %d ids: want one for each", len(batch.GetRequests()), len(batch.GetRequestIds()))
	}
	for i, one := range batch.GetRequests() {
		if !to.Admit(ctx) {
			break
		}
		s.startOne(ctx, batch.GetRequestIds()[i], one, to)
	}
	return nil
}

func (s *Store) startOne(ctx context.Context, id uint64, one *tikvpb.BatchCommandsRequest_Request, to Stream) {
	if e := one.GetEmpty(); e != nil {
		to.Put(Answer{id, answer(&tikvpb.BatchCommandsEmptyResponse{TestId: e.GetTestId()}), nil})
		return
	}
	if one.GetGetHealthFeedback() != nil {
		to.Put(Answer{id, answer(s.health()), nil})
		return
	}
	req := command(one)
	if req == nil {
		to.Put(Answer{id, wire.Refuse(one, region.Invalid(0, "stores don't have this call")), nil})
		return
	}
	if why := to.Forbids(ctx, req); why != "" {
		to.Put(Answer{id, answer(Denied(req, why)), nil})
		return
	}
	s.Start(ctx, req, func(resp proto.Message) {
		if held, ok := resp.(*HeldAnswer); ok {
			to.Put(Answer{id, answer(held.Message), held.Hold})
		} else {
			to.Put(Answer{id, answer(resp), nil})
		}
	})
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
	m.Bytes = wire.Append(m.Bytes, &tikvpb.BatchCommandsResponse{
		Responses:      []*tikvpb.BatchCommandsResponse_Response{a.resp},
		RequestIds:     []uint64{a.id},
		HealthFeedback: a.resp.GetGetHealthFeedback().GetHealthFeedback(),
	})
	if a.hold != nil {
		m.Holds = append(m.Holds, a.hold)
	}
}

// command is the call in one place of a batch, or nil if stores don't have it.
func command(one *tikvpb.BatchCommandsRequest_Request) Request {
	switch c := one.GetCmd().(type) { // the frequent ones, without reflection
	case *tikvpb.BatchCommandsRequest_Request_RawGet:
		return c.RawGet
	case *tikvpb.BatchCommandsRequest_Request_RawPut:
		return c.RawPut
	}
	req, _ := wire.Inner(one).(Request)
	return req
}

// answer puts what command was answered with into its place.
func answer(resp proto.Message) *tikvpb.BatchCommandsResponse_Response {
	switch r := resp.(type) {
	case *kvrpcpb.RawGetResponse:
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawGet{RawGet: r}}
	case *kvrpcpb.RawPutResponse:
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawPut{RawPut: r}}
	}
	return wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, resp)
}
