package workloads

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
)

// QueueNames returns the queues of the queue workload, for a system that must create them first.
func QueueNames() []string { return []string{"queue-0", "queue-1"} }

// RedeliverAfter is the redelivery timeout of the queue workload.
const RedeliverAfter = time.Second

const (
	// Each client that is not read-only chooses its percentage of enqueues, from queueEnqueuePctMin
	// to 100, so that some runs have a backlog. The other operations take messages.
	queueEnqueuePctMin = 35
	// queueLengthMax is the number of outstanding messages at which clients stop enqueuing, so that
	// the final drain ends within the time limit of the final reads.
	queueLengthMax = 60
	// Each client chooses, up to queueHabitPctMax, the percentages of messages that it abandons as
	// a crashed worker would, releases, and holds to acknowledge later.
	queueHabitPctMax = 20
	// queueHoldMax is the longest delay of a late acknowledgment, or of the retry of a failed one.
	queueHoldMax = 5 * RedeliverAfter
	// drainPollsPerTimeout is the number of polls of the final drain per redelivery timeout.
	drainPollsPerTimeout = 4
	// drainPollsMax is the number of empty polls after which the final drain gives up on a message.
	// They take six redelivery timeouts.
	drainPollsMax = 6 * drainPollsPerTimeout
	// drainPollInterval is the pause after an empty poll.
	drainPollInterval = RedeliverAfter / drainPollsPerTimeout
)

// heldMessage is a message that a client acknowledges once its due time has passed.
type heldMessage struct {
	Message
	queue string
	// due is measured from the start of the run.
	due time.Duration
}

// queues enqueues messages and takes them. It acknowledges most messages at once. It abandons or
// releases the others, or holds them and acknowledges them later, possibly after their redelivery
// timeout.
func queues(c *Ctx) {
	abandonPct := c.Rand.IntN(queueHabitPctMax)
	releasePct := c.Rand.IntN(queueHabitPctMax)
	holdPct := c.Rand.IntN(queueHabitPctMax)
	enqueuePct := queueEnqueuePctMin + c.Rand.IntN(100-queueEnqueuePctMin)
	_, canRelease := unwrap(c.Client).(Releases)
	names := QueueNames()
	var held []heldMessage
	hold := func(queue string, m Message) {
		due := time.Duration(c.Proc.Now()) + c.randomDuration(queueHoldMax)
		held = append(held, heldMessage{Message: m, queue: queue, due: due})
	}

	c.loop(func() {
		now := time.Duration(c.Proc.Now())
		if i := slices.IndexFunc(held, func(h heldMessage) bool { return h.due <= now }); i >= 0 {
			h := held[i]
			held = slices.Delete(held, i, i+1)
			if !c.acknowledge(h.queue, h.Message) {
				hold(h.queue, h.Message)
			}
			return
		}

		queue := oneOf(c, names...)
		if !c.isReadOnly() && c.percent(enqueuePct) && len(c.outstanding(queue)) < queueLengthMax {
			c.enqueue(queue)
			return
		}

		m, _ := c.take(queue)
		mix := c.roll()
		switch {
		case !m.Found:
		case mix.selects(abandonPct): // the message must be redelivered after its timeout
		case mix.selects(releasePct) && canRelease:
			// The error is ignored: the message must be redelivered in either case.
			_ = write(c, func(ctx context.Context, q Releases) error { return q.Release(ctx, queue, m) })
		case mix.selects(holdPct):
			hold(queue, m)
		default:
			if !c.acknowledge(queue, m) {
				hold(queue, m)
			}
		}
	})
}

// outstanding returns the set of messages that the queue must still deliver: their enqueue has not
// failed or timed out, and no acknowledgment can have removed them.
func (c *Ctx) outstanding(queue string) map[string]bool {
	if c.Keys.outstanding[queue] == nil {
		c.Keys.outstanding[queue] = map[string]bool{}
	}
	return c.Keys.outstanding[queue]
}

// enqueue adds a unique message. The message is outstanding before the request, because another
// client may take and acknowledge it before the response arrives.
func (c *Ctx) enqueue(queue string) {
	value := c.unpaddedValue()
	c.outstanding(queue)[value] = true
	op := c.begin(checker.Op{Kind: checker.Enqueue, Key: queue, Value: value})
	err := write(c, func(ctx context.Context, q Queues) error { return q.Enqueue(ctx, queue, value) })
	c.end(op, err)
	if err != nil {
		delete(c.outstanding(queue), value)
	}
}

// take returns a message, if there is one, and reports whether the queue responded.
func (c *Ctx) take(queue string) (_ Message, responded bool) {
	op := c.begin(checker.Op{Kind: checker.Dequeue, Key: queue})
	m, err := request(c, reading, func(ctx context.Context, q Queues) (Message, error) {
		return q.Take(ctx, queue, RedeliverAfter)
	})
	if err != nil {
		m = Message{}
	}
	op.Found = m.Found
	op.Read = m.Value
	// A take removes nothing, so one without a response has no effect on the model.
	c.end(op, NoEffect(err))
	return m, err == nil
}

// acknowledge acknowledges a message, and reports whether the queue has confirmed it.
func (c *Ctx) acknowledge(queue string, m Message) bool {
	op := c.begin(checker.Op{Kind: checker.Ack, Key: queue, Value: m.Value})
	err := write(c, func(ctx context.Context, q Queues) error { return q.Acknowledge(ctx, queue, m) })
	if !errors.Is(err, ErrNoEffect) {
		delete(c.outstanding(queue), m.Value)
	}
	return c.end(op, err)
}

// finalQueue consumes messages until none is left, or until a working queue has delivered none to
// any client for drainPollsMax polls. It records the result as a drain, for which the checker
// requires that no message is outstanding. An empty backlog alone does not end the drain, because a
// replica that is catching up may report one.
//
// If a backlog remains after a clock fault, the drain is recorded as failed, which is not a
// violation: a wall clock that has jumped can delay a redelivery for hours.
func finalQueue(c *Ctx, queue string) bool {
	// polls counts the empty polls since the last progress of any client. An error reduces the
	// count, and ends the attempt if the count would become negative.
	polls := 0
	lastOutstanding := 0
	for {
		m, responded := c.take(queue)
		if m.Found {
			c.acknowledge(queue, m)
			polls = 0
			continue
		}
		if !responded {
			// The lost response may have held a message, which is now due a timeout later.
			polls -= drainPollsPerTimeout
			if polls < 0 {
				return false
			}
			continue
		}

		outstanding := len(c.outstanding(queue))
		if outstanding != lastOutstanding {
			polls = 0
			lastOutstanding = outstanding
		}
		op := c.begin(checker.Op{Kind: checker.Drain, Key: queue})
		left, err := request(c, reading, func(ctx context.Context, q Queues) (int, error) {
			return q.Backlog(ctx, queue)
		})
		if err != nil {
			c.end(op, NoEffect(err))
			if polls == 0 {
				return false
			}
			polls--
			continue
		}

		polls++
		empty := left == 0 && outstanding == 0
		done := empty || polls >= drainPollsMax
		awaitsRedelivery := left > 0 && outstanding > 0
		if !done || (awaitsRedelivery && c.ClockFault()) {
			err = fmt.Errorf("%d messages remain in the queue, and %d were never acknowledged", left, outstanding)
		} else if left > 0 {
			op.Found = true
			op.Read = fmt.Sprint("a backlog of ", left)
		}
		c.end(op, NoEffect(err))
		if done {
			return true
		}
		c.Proc.Sleep(drainPollInterval)
	}
}
