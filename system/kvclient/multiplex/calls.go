package multiplex

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

const (
	// messageBytesFull is the size at which a message of calls takes no more.
	messageBytesFull = 256 << 10
	// unsentMax is how many full messages may wait to be sent. Further calls are refused.
	unsentMax = 256
)

// Calls is a client's end of a stream of calls (BatchCommands): what is to be sent, and who waits for an answer. Its zero
// value is ready. It is not safe for concurrent use, and is not used again after End.
type Calls struct {
	lastID uint64
	// unsent are encoded messages. Calls encode themselves, so that a caller that gives up has its keys and values back.
	unsent [][]byte
	// usualSize is that of the last message, at most messageBytesFull.
	usualSize int
	// rounds counts how often the sender has taken unsent.
	rounds  uint64
	waiting map[uint64]waiter
	err     error
}

// Caller waits for the end of a call.
type Caller interface {
	// Answered is called once, and must not block. Its errors are those of package world.
	Answered(resp proto.Message, err error)
}

// waiter is a call without an answer. It is sent when the stream's rounds are beyond round.
type waiter struct {
	Caller
	round uint64
}

// Add queues a call, or refuses it with world.ErrRefused.
func (c *Calls) Add(call wire.Call, from Caller) (id uint64, err error) {
	if c.err != nil {
		return 0, fmt.Errorf("%w: %w", world.ErrRefused, c.err)
	}
	if n := len(c.unsent); n == 0 || len(c.unsent[n-1]) >= messageBytesFull {
		if n == unsentMax {
			return 0, fmt.Errorf("%w: %d messages wait to be sent", world.ErrRefused, n)
		}
		c.unsent = append(c.unsent, make([]byte, 0, c.usualSize))
	}
	if c.waiting == nil {
		c.waiting = map[uint64]waiter{}
	}
	c.lastID++
	last := &c.unsent[len(c.unsent)-1]
	*last = wire.Append(*last, &tikvpb.BatchCommandsRequest{
		Requests:   []*tikvpb.BatchCommandsRequest_Request{wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, call)},
		RequestIds: []uint64{c.lastID},
	})
	c.waiting[c.lastID] = waiter{from, c.rounds}
	return c.lastID, nil
}

// Take returns the messages to send. From now on their calls may take effect.
func (c *Calls) Take() [][]byte {
	messages := c.unsent
	c.unsent = nil
	c.rounds++
	if len(messages) > 0 {
		c.usualSize = min(len(messages[0]), messageBytesFull)
	}
	return messages
}

// Receive hands the answers of a message to their callers.
func (c *Calls) Receive(batch *tikvpb.BatchCommandsResponse) {
	ids, answers := batch.GetRequestIds(), batch.GetResponses()
	for i := range min(len(ids), len(answers)) {
		c.answer(ids[i], wire.Inner(answers[i]), nil)
	}
}

// GiveUp ends a call with world.ErrTimeout, unless it has ended.
func (c *Calls) GiveUp(id uint64) { c.answer(id, nil, world.ErrTimeout) }

// End fails all calls. Those had no effect that were not sent, and all if the store says that it has not started them.
func (c *Calls) End(err error, notStarted bool) {
	c.err, c.unsent = err, nil
	for _, id := range slices.Sorted(maps.Keys(c.waiting)) {
		as := world.ErrReset
		if c.waiting[id].round == c.rounds || notStarted {
			as = world.ErrRefused
		}
		c.answer(id, nil, fmt.Errorf("%w: %w", as, err))
	}
}

// Ended says whether End was called.
func (c *Calls) Ended() bool { return c.err != nil }

// answer ends a call, unless it has ended.
func (c *Calls) answer(id uint64, resp proto.Message, err error) {
	if w, ok := c.waiting[id]; ok {
		delete(c.waiting, id)
		w.Answered(resp, err)
	}
}
