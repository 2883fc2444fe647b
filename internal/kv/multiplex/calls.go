package multiplex

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/framing"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/world"
)

const (
	// messageBytesTarget is the size at which a batch message accepts no more calls.
	messageBytesTarget = 256 << 10
	// callOverheadBytes bounds the size of the tags, the lengths and the ID around a call.
	callOverheadBytes = 32
	// unsentMax is the maximum number of full messages waiting to be sent. Further calls are
	// rejected.
	unsentMax = 256
)

// Calls is the client side of a BatchCommands stream. It tracks unsent messages and the callers
// waiting for responses. The zero value is ready to use. It is not safe for concurrent use, and
// cannot be reused after End.
type Calls struct {
	// IsFramed replaces the messages of BatchCommands by sequences of frames; see frames.go.
	IsFramed bool
	// lastID is the ID of the most recent call.
	lastID uint64
	// unsent are the encoded messages. Calls are encoded when added, so that a caller that gives up
	// may reuse its buffers.
	unsent [][]byte
	// sizeHint is the size of the last message, capped at messageBytesTarget.
	sizeHint int
	// rounds counts the calls to Take.
	rounds uint64
	// waiting holds the pending calls by ID.
	waiting map[uint64]waiter
	// err is the error passed to End, or nil.
	err error
}

// Caller receives the result of a call.
type Caller interface {
	// Complete is called exactly once and must not block. Its errors are those of package world.
	Complete(resp proto.Message, err error)
}

// waiter is a pending call. The call has been sent if Calls.rounds is greater than the waiter's
// round field.
type waiter struct {
	Caller
	round uint64
}

// Add queues a call and returns its ID. It returns world.ErrRefused if the stream has ended or the
// queue is full.
func (c *Calls) Add(call wire.Call, from Caller) (id uint64, err error) {
	if c.err != nil {
		return 0, fmt.Errorf("%w: %w", world.ErrRefused, c.err)
	}
	if n := len(c.unsent); n == 0 || len(c.unsent[n-1]) >= messageBytesTarget {
		if n == unsentMax {
			return 0, fmt.Errorf("%w: send queue is full (%d messages)", world.ErrRefused, n)
		}
		c.unsent = append(c.unsent, make([]byte, 0, c.sizeHint))
	}
	if c.waiting == nil {
		c.waiting = map[uint64]waiter{}
	}

	// Concatenating encoded messages merges their repeated fields, so appending a batch of one call
	// adds that call to the last message.
	c.lastID++
	last := &c.unsent[len(c.unsent)-1]
	if needed := wire.Size(call) + callOverheadBytes; cap(*last)-len(*last) < needed {
		*last = slices.Grow(*last, max(needed, 2*len(*last))) // append grows large slices by only 25%
	}
	if c.IsFramed {
		*last = AppendFrame(*last, framing.Request, c.lastID, call)
	} else {
		*last = wire.Append(*last, &tikvpb.BatchCommandsRequest{
			Requests:   []*tikvpb.BatchCommandsRequest_Request{wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, call)},
			RequestIds: []uint64{c.lastID},
		})
	}
	c.waiting[c.lastID] = waiter{Caller: from, round: c.rounds}
	return c.lastID, nil
}

// Take returns the messages to send. From then on, their calls may take effect.
func (c *Calls) Take() [][]byte {
	messages := c.unsent
	c.unsent = nil
	c.rounds++
	if len(messages) > 0 {
		c.sizeHint = min(len(messages[0]), messageBytesTarget)
	}
	return messages
}

// Receive delivers the responses in batch to their callers.
func (c *Calls) Receive(batch *tikvpb.BatchCommandsResponse) {
	ids := batch.GetRequestIds()
	responses := batch.GetResponses()
	for i := range min(len(ids), len(responses)) {
		c.complete(ids[i], wire.Inner(responses[i]), nil)
	}
}

// Respond delivers one response to its caller.
func (c *Calls) Respond(id uint64, resp proto.Message) { c.complete(id, resp, nil) }

// UnsentBytes returns the size of the messages that Take would return.
func (c *Calls) UnsentBytes() int { return xslices.Sum(c.unsent, func(m []byte) int { return len(m) }) }

// Abandon fails a call with world.ErrTimeout, unless it has already completed.
func (c *Calls) Abandon(id uint64) { c.complete(id, nil, world.ErrTimeout) }

// End fails all pending calls. Calls that were not sent had no effect, and fail with
// world.ErrRefused. If notStarted is set, the server started none of the pending calls, so all of
// them fail with that error. Any other call fails with world.ErrReset.
func (c *Calls) End(err error, notStarted bool) {
	c.err = err
	c.unsent = nil
	// Complete the calls in ID order, which keeps simulated runs deterministic.
	for _, id := range slices.Sorted(maps.Keys(c.waiting)) {
		outcome := world.ErrReset
		unsent := c.waiting[id].round == c.rounds
		if unsent || notStarted {
			outcome = world.ErrRefused
		}
		c.complete(id, nil, fmt.Errorf("%w: %w", outcome, err))
	}
}

// Pending returns the number of calls that have not completed.
func (c *Calls) Pending() int { return len(c.waiting) }

// Ended reports whether End has been called.
func (c *Calls) Ended() bool { return c.err != nil }

// complete completes a call, unless it has already completed.
func (c *Calls) complete(id uint64, resp proto.Message, err error) {
	if w, ok := c.waiting[id]; ok {
		delete(c.waiting, id)
		w.Complete(resp, err)
	}
}
