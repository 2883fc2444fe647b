package nats

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/servers"
	"ordeal/workloads"
)

// store is a JetStream stream. Each key, stream, queue or watched key of a workload is a subject in
// a store.
type store struct {
	// name is the name of the stream.
	name string
	// prefix starts all subjects of the stream, and ends with a dot.
	prefix string
}

var (
	// bucket holds the keys of the key-value workloads. It keeps only the last message of each subject.
	bucket = store{name: "KV_ordeal", prefix: "$KV.ordeal."}
	// logs holds the records of the stream workload.
	logs = store{name: "LOGS", prefix: "logs."}
	// queues holds the messages of the queue workload, with a durable consumer for each queue.
	queues = store{name: "QUEUES", prefix: "queues."}
	// watched is a bucket that retains all values of a key, so a watcher must receive every change.
	watched = store{name: "KV_watched", prefix: "$KV.watched."}
)

// storeOf returns the store that the run's workload uses.
func storeOf(n *servers.Node) store {
	switch n.Workload {
	case "stream":
		return logs
	case "queue":
		return queues
	case "watch":
		return watched
	}
	return bucket
}

// add publishes a message and returns its sequence. The sequence counts all messages of the store,
// so those of one key have gaps.
func (c *client) add(ctx context.Context, s store, key, value string) (int64, error) {
	var ack nats.PubAck
	err := c.call(ctx, s.prefix+escapeKey(key), nil, value, &ack)
	return int64(ack.Sequence), err
}

// Append implements workloads.Streams.
func (c *client) Append(ctx context.Context, stream, value string) (int64, error) {
	return c.add(ctx, logs, stream, value)
}

// Read implements workloads.Streams.
func (c *client) Read(ctx context.Context, stream string, after int64, limit int) ([]workloads.Record, error) {
	return c.consume(ctx, logs, stream, after, limit)
}

// Change implements workloads.Watches.
func (c *client) Change(ctx context.Context, key, value string) (int64, error) {
	return c.add(ctx, watched, key, value)
}

// Watch implements workloads.Watches.
func (c *client) Watch(ctx context.Context, key string, after int64, limit int) ([]workloads.Record, error) {
	return c.consume(ctx, watched, key, after, limit)
}

// orderedConsumer is an ordered consumer, which the official clients use to read streams and watch
// keys. It is held in the memory of one server, needs no acknowledgments, and is replaced after an
// error or a gap in its delivery sequence.
type orderedConsumer struct {
	// name is random, so that a new consumer never resumes an abandoned one.
	name string
	// subject is the only subject that the consumer delivers.
	subject string
	// after is the stream sequence after which the next delivery starts.
	after int64
	// delivered is the number of messages received, which must equal the consumer sequence of the
	// last one.
	delivered int64
}

// orderedIdleMax is how long a server keeps an inactive ordered consumer.
const orderedIdleMax = 5 * time.Second

// consume returns up to limit messages of a key with sequences above after. It keeps using the
// consumer of the previous call if it continues where that call ended, and otherwise creates one.
//
// After an error it returns no records and abandons the consumer, which the server removes after
// orderedIdleMax.
func (c *client) consume(
	ctx context.Context, s store, key string, after int64, limit int,
) (records []workloads.Record, err error) {
	o := c.consumer
	c.consumer = orderedConsumer{} // restored on success
	subject := s.prefix + escapeKey(key)
	if o.subject != subject || o.after != after {
		o = orderedConsumer{name: strconv.FormatUint(rand.Uint64(), 36), subject: subject, after: after}
		config := map[string]any{
			"name":               o.name,
			"filter_subject":     subject,
			"deliver_policy":     "by_start_sequence",
			"opt_start_seq":      after + 1,
			"ack_policy":         "none",
			"num_replicas":       1,
			"mem_storage":        true,
			"inactive_threshold": orderedIdleMax,
		}
		request := map[string]any{"stream_name": s.name, "config": config}
		if err := c.callJSON(ctx, "CONSUMER.CREATE."+s.name+"."+o.name, request, nil); err != nil {
			return nil, err
		}
	}

	messages, err := c.pull(ctx, s, o.name, limit)
	if err != nil {
		return nil, err
	}
	for _, m := range messages {
		meta, err := m.Metadata()
		if err != nil {
			return nil, fmt.Errorf("nats delivered a message with the reply subject %q: %w", m.Reply, err)
		}
		o.after = int64(meta.Sequence.Stream)
		o.delivered++
		if int64(meta.Sequence.Consumer) != o.delivered {
			return nil, errors.New("nats: gap in delivery sequence")
		}
		records = append(records, workloads.Record{Offset: o.after, Value: string(m.Data)})
	}
	c.consumer = o
	return records, nil
}

// pull requests up to limit messages from a consumer. The server ends a shorter batch with a
// status. Each pull has its own reply subject, so it cannot receive a late response to another.
//
// An empty result is not an error. After an error, the result holds the messages received so far.
func (c *client) pull(ctx context.Context, s store, consumer string, limit int) (messages []*nats.Msg, err error) {
	err = c.listen(ctx, "", "", func(inbox *nats.Subscription) error {
		request := fmt.Appendf(nil, `{"batch":%d,"no_wait":true,"expires":%d}`, limit, servers.ShortWait)
		to := api + "CONSUMER.MSG.NEXT." + s.name + "." + consumer
		if err := c.nc.PublishRequest(to, inbox.Subject, request); err != nil {
			return err
		}
		for len(messages) < limit {
			m, err := inbox.NextMsgWithContext(ctx)
			if err != nil {
				return err
			}
			if status := m.Header.Get(statusHeader); status == statusNoMessages || status == statusRequestExpired {
				return nil
			}
			if m.Reply == "" {
				return fmt.Errorf("nats: unexpected response to pull: %q", m.Header)
			}
			messages = append(messages, m)
		}
		return nil
	})
	return messages, err
}

// Enqueue implements workloads.Queues.
func (c *client) Enqueue(ctx context.Context, queue, value string) error {
	_, err := c.add(ctx, queues, queue, value)
	return err
}

// Take implements workloads.Queues, with the durable consumer that Setup has created for the queue.
// It ignores the duration, since the consumer's ack_wait determines redelivery. The receipt is the
// message's reply subject.
func (c *client) Take(ctx context.Context, queue string, _ time.Duration) (workloads.Message, error) {
	messages, err := c.pull(ctx, queues, queue, 1)
	if err != nil || len(messages) == 0 {
		return workloads.Message{}, err
	}
	return workloads.Message{Found: true, Value: string(messages[0].Data), Receipt: messages[0].Reply}, nil
}

// reply sends one of the given acknowledgments for a message, and waits for the server's
// confirmation. The choice is random, and a repeated one is more likely.
func (c *client) reply(ctx context.Context, m workloads.Message, choices ...string) error {
	choice := choices[rand.IntN(len(choices))]
	_, err := c.request(ctx, m.Receipt, nil, choice)
	return err
}

// Acknowledge implements workloads.Queues. Terminating a message also ends its deliveries.
func (c *client) Acknowledge(ctx context.Context, _ string, m workloads.Message) error {
	return c.reply(ctx, m, "+ACK", "+ACK", "+ACK", "+TERM")
}

// Release implements workloads.Releases. It requests a redelivery at once, after a delay, or after a
// new redelivery timeout. Only the consumer's leader knows of the first kind, so after a change of
// leader the message may be due no sooner than its timeout.
func (c *client) Release(ctx context.Context, _ string, m workloads.Message) error {
	return c.reply(ctx, m, "-NAK", fmt.Sprintf(`-NAK {"delay":%d}`, workloads.RedeliverAfter/2), "+WPI")
}

// Backlog implements workloads.Backlogs. It fails unless the stream has a leader. Only the retention
// policy "limits" keeps a message that was acknowledged, so then the consumer has to count.
func (c *client) Backlog(ctx context.Context, queue string) (int, error) {
	subject := queues.prefix + queue
	stream, err := c.info(ctx, "STREAM.INFO."+queues.name, map[string]string{"subjects_filter": subject})
	if err != nil {
		return 0, err
	}
	if c.retention != "limits" {
		return int(stream.State.Subjects[subject]), nil
	}
	consumer, err := c.info(ctx, "CONSUMER.INFO."+queues.name+"."+queue, nil)
	return consumer.Undelivered + consumer.Unacknowledged, err
}
