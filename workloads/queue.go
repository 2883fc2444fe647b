package workloads

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/padding"
	"ordeal/world"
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
	// Each client chooses, up to queueDeviationPctMax, the percentages of messages that it abandons
	// as a crashed worker would, releases, and holds to acknowledge later.
	queueDeviationPctMax = 20
	// queueHoldMax is the longest delay of a late acknowledgment, or of the retry of a failed one.
	queueHoldMax = 5 * RedeliverAfter
	// queueAckAttemptsMax bounds the attempts to acknowledge one delivery. A receipt may be valid
	// only on the connection that has just failed.
	queueAckAttemptsMax = 3
	// queueDisconnectAfter is the time after which a client disconnects if a message that it has
	// abandoned is still outstanding. Some queues redeliver only then.
	queueDisconnectAfter = 5 * RedeliverAfter
	// drainPollsPerTimeout is the number of polls of the final drain per redelivery timeout.
	drainPollsPerTimeout = 4
	// drainPollsMax is the number of empty polls after which the final drain gives up on a message.
	// They take six redelivery timeouts.
	drainPollsMax = 6 * drainPollsPerTimeout
	// drainPollsUncounted replaces drainPollsMax for a queue that does not count its messages. One
	// may be in flight on a connection whose end the server has yet to notice.
	drainPollsUncounted = 3 * drainPollsMax
	// drainPollInterval is the pause after an empty poll.
	drainPollInterval = RedeliverAfter / drainPollsPerTimeout
)

// delivery is a message that a client has taken and not yet acknowledged.
type delivery struct {
	Message
	queue string
	// due is the time of the client's next action on the message.
	due world.Time
	// attempts counts the acknowledgments that have failed.
	attempts int
}

type queueClient struct {
	*Ctx
	// abandonPct is the percentage of messages that the client never acknowledges.
	abandonPct int
	// releasePct is the percentage that it releases, if it can.
	releasePct int
	// holdPct is the percentage that it acknowledges late.
	holdPct int
	// enqueuePct is the percentage of its operations that enqueue.
	enqueuePct int
	// held holds the messages to acknowledge when they are due.
	held []delivery
	// abandoned holds the messages that the queue must deliver again, the oldest first.
	abandoned []delivery
}

// queueSetupAttemptsMax bounds the attempts to reach each queue before the faults begin.
const queueSetupAttemptsMax = 5

// queueSetup takes from each empty queue, so that a client that creates queues on first use does so
// before the faults. A fault during the creation could leave the run without a queue to test.
func queueSetup(c *Ctx) {
	for _, queue := range QueueNames() {
		for range queueSetupAttemptsMax {
			if _, responded := c.take(queue); responded {
				break
			}
		}
	}
}

// queues enqueues messages and takes them. It acknowledges most messages at once. It abandons or
// releases the others, or holds them and acknowledges them later, possibly after their redelivery
// timeout. A queue must deliver a message until it is acknowledged, and never afterward.
//
// The queues are drained at the end of a run. If a working queue withholds a message for six
// redelivery timeouts, the run fails. If clocks have jumped by more than one such timeout in all, the
// drain is repeated with advanced clocks, and the run is at worst INCONCLUSIVE.
func queues(c *Ctx) {
	q := &queueClient{
		Ctx:        c,
		abandonPct: c.Rand.IntN(queueDeviationPctMax),
		releasePct: c.Rand.IntN(queueDeviationPctMax),
		holdPct:    c.Rand.IntN(queueDeviationPctMax),
		enqueuePct: queueEnqueuePctMin + c.Rand.IntN(100-queueEnqueuePctMin),
	}
	c.loop(q.step)
}

// step acknowledges a message that is due, or else enqueues or takes one.
func (q *queueClient) step() {
	now := q.Proc.Now()
	if i := slices.IndexFunc(q.held, func(d delivery) bool { return d.due <= now }); i >= 0 {
		d := q.held[i]
		q.held = slices.Delete(q.held, i, i+1)
		q.finish(d)
		return
	}

	queue := xrand.Pick(q.Rand, QueueNames()...)
	if !q.isReadOnly() && q.percent(q.enqueuePct) && len(q.outstanding(queue)) < queueLengthMax {
		_ = q.enqueue(queue, q.message()) // the history has the outcome
		return
	}

	m, responded := q.take(queue)
	d := delivery{Message: m, queue: queue}
	roll := q.roll()
	switch {
	case !responded:
	case !m.Found:
		q.disconnectIfStuck()
	case roll.selects(q.abandonPct):
		q.abandon(d)
	case roll.selects(q.releasePct) && offers[Releases]("Release")(q.Client):
		q.release(queue, m)
	case roll.selects(q.holdPct):
		q.hold(d)
	default:
		q.finish(d)
	}
}

// message returns a unique message, which is padded only in a run with large values.
func (q *queueClient) message() string {
	size, _ := q.largeSize()
	return q.newValue(size, size)
}

// finish acknowledges a message. After a failure, it holds the message for another attempt.
func (q *queueClient) finish(d delivery) {
	if q.acknowledge(d.queue, d.Message) {
		return
	}
	d.attempts++
	if d.attempts < queueAckAttemptsMax {
		q.hold(d)
	} else {
		q.abandon(d)
	}
}

func (q *queueClient) hold(d delivery) {
	d.due = q.Proc.Now().Add(q.randomDuration(queueHoldMax))
	q.held = append(q.held, d)
}

// abandon leaves a message for the queue to deliver again.
func (q *queueClient) abandon(d delivery) {
	d.due = q.Proc.Now().Add(queueDisconnectAfter)
	q.abandoned = append(q.abandoned, d)
}

// disconnectIfStuck disconnects, as a crashed worker does, if an abandoned message is overdue.
// Without that, such messages would fill a queue that has no redelivery timeout.
func (q *queueClient) disconnectIfStuck() {
	q.abandoned = slices.DeleteFunc(q.abandoned, func(d delivery) bool { return !q.outstanding(d.queue)[d.Value] })
	if len(q.abandoned) > 0 && q.abandoned[0].due <= q.Proc.Now() {
		q.dropConnection()
		q.abandoned = nil
		q.held = nil
	}
}

// queueRun is the state that the clients of the queue workload share.
type queueRun struct {
	// outstanding has the undelivered or unacknowledged messages of each queue.
	outstanding map[string]map[string]bool
}

// outstanding returns the set of messages that the queue must still deliver: their enqueue has not
// failed or timed out, and no acknowledgment can have removed them.
func (c *Ctx) outstanding(queue string) map[string]bool {
	if c.Keys.queue.outstanding[queue] == nil {
		c.Keys.queue.outstanding[queue] = map[string]bool{}
	}
	return c.Keys.queue.outstanding[queue]
}

// enqueue adds a unique message. The message is outstanding before the request, because another
// client may take and acknowledge it before the response arrives.
func (c *Ctx) enqueue(queue, padded string) error {
	value := padding.Abbreviate(padded)
	defer c.endCall(c.beginCall(Call{Kind: callEnqueue, Key: queue, Value: value}))
	c.outstanding(queue)[value] = true
	op := c.begin(checker.Op{Kind: checker.Enqueue, Key: queue, Value: value})
	err := write(c, func(ctx context.Context, q Queues) error { return q.Enqueue(ctx, queue, padded) })
	c.end(op, err)
	if err != nil {
		delete(c.outstanding(queue), value)
	}
	return err
}

// take returns a message, if there is one, and reports whether the queue responded. The value of the
// message is abbreviated.
func (c *Ctx) take(queue string) (_ Message, responded bool) {
	defer c.endCall(c.beginCall(Call{Kind: callTake, Key: queue}))
	op := c.begin(checker.Op{Kind: checker.Dequeue, Key: queue})
	m, err := request(c, reading, func(ctx context.Context, q Queues) (Message, error) {
		return q.Take(ctx, queue, RedeliverAfter)
	})
	if err != nil {
		m = Message{}
	}
	m.Value = padding.Abbreviate(m.Value)
	op.Found = m.Found
	op.Read = m.Value
	// A take removes nothing, so one without a response has no effect on the model.
	c.end(op, NoEffect(err))
	return m, err == nil
}

// padded returns a result of take as the client has returned it.
func (m Message) padded() Message {
	m.Value = padding.Expand(m.Value)
	return m
}

// acknowledge acknowledges a message, and returns false if that must be repeated.
func (c *Ctx) acknowledge(queue string, m Message) bool {
	defer c.endCall(c.beginCall(Call{Kind: callAcknowledge, Key: queue, Value: m.Value}))
	op := c.begin(checker.Op{Kind: checker.Ack, Key: queue, Value: m.Value})
	err := write(c, func(ctx context.Context, q Queues) error { return q.Acknowledge(ctx, queue, m.padded()) })
	if !errors.Is(err, ErrNoEffect) {
		delete(c.outstanding(queue), m.Value)
	}
	confirmed := c.end(op, err)
	return confirmed || errors.Is(err, ErrUnconfirmed)
}

// release returns a message to its queue.
func (c *Ctx) release(queue string, m Message) {
	defer c.endCall(c.beginCall(Call{Kind: callRelease, Key: queue, Value: m.Value}))
	// The error is ignored: the message must be redelivered in either case.
	_ = write(c, func(ctx context.Context, r Releases) error { return r.Release(ctx, queue, m.padded()) })
}

func (c *Ctx) dropConnection() {
	defer c.endCall(c.beginCall(Call{Kind: callDisconnect}))
	Disconnect(c.Client)
}

// backlog returns the number of unacknowledged messages, or 0 if the client cannot count them.
func (c *Ctx) backlog(queue string) (int, error) {
	if !hasBacklog(c.Client) {
		return 0, nil
	}
	return request(c, reading, func(ctx context.Context, b Backlogs) (int, error) { return b.Backlog(ctx, queue) })
}

var hasBacklog = offers[Backlogs]("Backlog")

// drainPolls returns the number of empty polls after which the final drain gives up on a message.
func (c *Ctx) drainPolls() int {
	if hasBacklog(c.Client) {
		return drainPollsMax
	}
	return drainPollsUncounted
}

// finalQueue checks that a queue still answers an enqueue, and then drains it. A refusal is an answer,
// and a long queue gets no message, because it may have a limit.
func finalQueue(c *Ctx, queue string) bool {
	if len(c.outstanding(queue)) < queueLengthMax {
		err := c.enqueue(queue, c.unpaddedValue())
		if err != nil && !errors.Is(err, ErrNoEffect) && !errors.Is(err, ErrUnconfirmed) {
			return false
		}
	}
	return drainQueue(c, queue)
}

// MissingRedelivery begins the excuse of a drain that has given up.
const MissingRedelivery = "missing redelivery"

// excusesRedelivery reports whether the jumps of clocks explain a missing redelivery. The drain waits
// long enough for those that add up to one redelivery timeout.
func (c *Ctx) excusesRedelivery() bool {
	_, isExcused := c.Excuse(MissingRedelivery, 0 /* since */, RedeliverAfter, ClockFault)
	return isExcused
}

// drainQueue consumes messages until none is left, or until a working queue has delivered none to
// any client for drainPollsMax polls. It records the result as a drain, for which the checker
// requires that no message is outstanding. An empty backlog alone does not end the drain, because a
// replica that is catching up may report one.
//
// If a backlog remains after a large clock fault, the drain is recorded as failed, which is not a
// violation: a wall clock that has jumped can delay a redelivery for hours.
func drainQueue(c *Ctx, queue string) bool {
	// polls counts the empty polls since the last progress of any client. An error reduces the
	// count, and ends the attempt if the count would become negative. A slow poll counts for several.
	polls := 0
	lastOutstanding := 0
	// mayHold is set if an error, perhaps in an earlier attempt, may have left a message with this
	// client.
	mayHold := true
	for {
		began := c.Proc.Now()
		m, responded := c.take(queue)
		if m.Found {
			acknowledged := c.acknowledge(queue, m)
			mayHold = mayHold || !acknowledged
			polls = 0
			continue
		}
		if !responded {
			// The lost response may have held a message, which is now due a timeout later.
			polls -= drainPollsPerTimeout
			mayHold = true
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
		left, err := c.backlog(queue)
		if err != nil {
			c.end(op, NoEffect(err))
			if polls == 0 {
				return false
			}
			polls--
			continue
		}

		polls += 1 + min(int(c.Proc.Now().Sub(began)/drainPollInterval), drainPollsPerTimeout)
		empty := left == 0 && outstanding == 0
		done := empty || polls >= c.drainPolls()
		awaitsRedelivery := outstanding > 0 && (left > 0 || !hasBacklog(c.Client))
		if !done || (awaitsRedelivery && c.excusesRedelivery()) {
			err = fmt.Errorf("%d messages were never acknowledged, and the client counts %d in the queue",
				outstanding, left)
		} else if left > 0 {
			op.Found = true
			op.Read = fmt.Sprint("a backlog of ", left)
		}
		c.end(op, Declined(err))
		if done {
			return true
		}
		if mayHold && polls > drainPollsPerTimeout {
			c.dropConnection()
			mayHold = false
		}
		c.Proc.Sleep(drainPollInterval)
	}
}
