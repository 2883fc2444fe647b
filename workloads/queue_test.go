package workloads_test

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// broker is a service in the manner of AMQP. It has no keys, no redelivery timeout, no count of
// messages and no confirmation of acknowledgments.
type broker struct{ service }

func (b *broker) Client(p world.Proc, i int) workloads.KV {
	return &brokerClient{inner: serviceClient{service: &b.service, p: p, id: i}}
}

// brokerClient keeps the messages that it has taken until it disconnects.
type brokerClient struct {
	workloads.NoKV
	inner serviceClient
	taken []*queuedMessage
}

func (c *brokerClient) Enqueue(ctx context.Context, queue, value string) error {
	return c.inner.Enqueue(ctx, queue, value)
}

func (c *brokerClient) Take(_ context.Context, queue string, _ time.Duration) (m workloads.Message, err error) {
	err = c.inner.do(func() error {
		for _, q := range c.inner.queues[queue] {
			if q.due != checker.Never {
				q.due = checker.Never
				c.taken = append(c.taken, q)
				m = workloads.Message{Found: true, Value: q.value}
				break
			}
		}
		return nil
	})
	return m, err
}

func (c *brokerClient) Acknowledge(ctx context.Context, queue string, m workloads.Message) error {
	return cmp.Or(c.inner.Acknowledge(ctx, queue, m), workloads.ErrUnconfirmed)
}

func (c *brokerClient) Disconnect() {
	for _, q := range c.taken {
		q.due = 0
	}
	c.taken = nil
}

func TestQueueThatRedeliversOnClose(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"queue"}, workloads.Supported(new(brokerClient)))
	for bug, want := range map[string]checker.Verdict{
		"":               checker.OK,
		"forgets acks":   checker.OK, // they were never confirmed
		"loses messages": checker.FAIL,
	} {
		for seed := range uint64(10) {
			system := &broker{service{bug: bug}}
			r, err := harness.Run(harness.Config{System: system, Workload: "queue", Nemesis: "none", Seed: seed})
			require.NoError(t, err)
			require.Equal(t, want, r.Verdict, "bug %q, seed %d: %v", bug, seed, r.Reasons)
			require.Empty(t, r.Warnings)
		}
	}
}

// wedgedBroker is a broker whose enqueues time out from a certain time on.
type wedgedBroker struct{ broker }

func (b *wedgedBroker) Client(p world.Proc, i int) workloads.KV {
	return &wedgedClient{brokerClient: b.broker.Client(p, i).(*brokerClient), p: p}
}

type wedgedClient struct {
	*brokerClient
	p world.Proc
}

func (c *wedgedClient) Enqueue(ctx context.Context, queue, value string) error {
	if time.Duration(c.p.Now()) < time.Second {
		return c.brokerClient.Enqueue(ctx, queue, value)
	}
	c.p.Sleep(time.Second)
	return context.DeadlineExceeded
}

func TestQueueMustAnswerEnqueues(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{System: new(wedgedBroker), Workload: "queue", Nemesis: "none", Seed: 1})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict, r.Reasons)
}
