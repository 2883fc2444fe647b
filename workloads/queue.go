package workloads

import (
	"context"
	"fmt"
	"time"

	"ordeal/checker"
)

const (
	queueCount = 2
	// queueEnqueuePct is below 50 so that queues stay short. The other operations take messages.
	queueEnqueuePct = 35
	// queueDropPct is the percentage of messages that are taken but not acknowledged, as by a
	// crashed worker.
	queueDropPct   = 10
	redeliverAfter = time.Second
	// While the backlog is not empty, the final drain polls up to drainPollsMax times, at intervals
	// of drainPollInterval.
	drainPollsMax, drainPollInterval = 16, redeliverAfter / 4
)

// queues enqueues messages, takes them, and acknowledges most.
func queues(c *Ctx) {
	c.loop(func() {
		queue := fmt.Sprint("queue-", c.Rand.IntN(queueCount))
		if c.Rand.IntN(100) >= queueEnqueuePct {
			c.consumeMessage(queue, c.Rand.IntN(100) >= queueDropPct)
			return
		}
		value := c.newValue(0, 0)
		op := c.begin(checker.Op{Kind: checker.Enqueue, Key: queue, Value: value})
		c.end(op, write(c, func(ctx context.Context, q Queues) error { return q.Enqueue(ctx, queue, value) }))
	})
}

// consumeMessage takes a message and, if acknowledge is set, acknowledges it. It reports whether it got one.
func (c *Ctx) consumeMessage(queue string, acknowledge bool) (found bool) {
	op := c.begin(checker.Op{Kind: checker.Dequeue, Key: queue})
	m, err := request(c, reading, func(ctx context.Context, q Queues) (Message, error) {
		return q.Take(ctx, queue, redeliverAfter)
	})
	if err == nil {
		op.Found, op.Read = m.Found, m.Value
	}
	// A take removes nothing, so one without a response has no effect on the model.
	if c.end(op, NoEffect(err)) && m.Found && acknowledge {
		ack := c.begin(checker.Op{Kind: checker.Ack, Key: queue, Value: m.Value})
		c.end(ack, write(c, func(ctx context.Context, q Queues) error { return q.Acknowledge(ctx, queue, m) }))
	}
	return err == nil && m.Found
}

// finalQueue consumes messages until the backlog is empty, and records the result as a drain. If a
// backlog remains, the drain is recorded as failed. That is not a violation, because a wall clock
// that jumped back can delay a redelivery for hours.
func finalQueue(c *Ctx, queue string) bool {
	for polls := 1; ; polls++ {
		if c.consumeMessage(queue, true) {
			polls = 0
			continue
		}
		op := c.begin(checker.Op{Kind: checker.Drain, Key: queue})
		left, err := request(c, reading, func(ctx context.Context, q Queues) (int, error) {
			return q.Backlog(ctx, queue)
		})
		responded := err == nil
		if responded && left > 0 {
			err = fmt.Errorf("%d messages remain in the queue", left)
		}
		if c.end(op, NoEffect(err)) || polls == drainPollsMax {
			return responded
		}
		c.Proc.Sleep(drainPollInterval)
	}
}
