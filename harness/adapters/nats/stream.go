package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// store is a JetStream stream other than the bucket. Each stream, queue or watched key of a
// workload is a subject in a store.
type store struct{ name, prefix, retention string }

var (
	logs   = store{"LOGS", "logs.", "limits"}
	queues = store{"QUEUES", "queues.", "workqueue"}
	// watched is a bucket that retains all values of a key, so a watcher must receive every change.
	watched = store{"KV_watched", "$KV.watched.", "limits"}
)

// callJSON sends a JSON-encoded request to the JetStream API.
func (c *client) callJSON(ctx context.Context, to string, in, out any) error {
	data, err := json.Marshal(in)
	if err != nil {
		return workloads.NoEffect(err)
	}
	return c.call(ctx, api+to, nil, string(data), out)
}

// ensure creates a stream or a durable consumer, once per client. An existing one is left
// unchanged.
func (c *client) ensure(ctx context.Context, to string, config map[string]any) error {
	if c.created[to] {
		return nil
	}
	err := c.callJSON(ctx, to, config, nil)
	c.created[to] = err == nil
	return workloads.NoEffect(err)
}

func (c *client) ensureStore(ctx context.Context, s store) error {
	return c.ensure(ctx, "STREAM.CREATE."+s.name, map[string]any{
		"name": s.name, "subjects": []string{s.prefix + ">"}, "retention": s.retention, "storage": "file", "num_replicas": c.replicas})
}

// add publishes a message and returns its sequence.
func (c *client) add(ctx context.Context, s store, key, value string) (int64, error) {
	if err := c.ensureStore(ctx, s); err != nil {
		return 0, err
	}
	var a nats.PubAck
	err := c.call(ctx, s.prefix+escapeKey(key), nil, value, &a)
	return int64(a.Sequence), err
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

// Compact implements workloads.Watches. It does nothing, because a consumer silently skips purged
// messages.
func (*client) Compact(context.Context, int64) error { return nil }

// orderedConsumer is an ordered consumer, which the official clients use to read streams and watch keys. It
// is held in the memory of one server, needs no acknowledgments, and is replaced after an error or
// a gap in its delivery sequence.
type orderedConsumer struct {
	name, subject    string
	after, delivered int64
}

// orderedIdleMax is how long a server keeps an inactive ordered consumer.
const orderedIdleMax = 5 * time.Second

func (c *client) consume(ctx context.Context, s store, key string, after int64, limit int) (records []workloads.Record, err error) {
	o := c.consumer
	c.consumer = orderedConsumer{} // restored on success
	if subject := s.prefix + escapeKey(key); o.subject != subject || o.after != after {
		o = orderedConsumer{name: strconv.FormatUint(rand.Uint64(), 36), subject: subject, after: after}
		if err := c.ensureStore(ctx, s); err != nil {
			return nil, err
		}
		if err := c.callJSON(ctx, "CONSUMER.CREATE."+s.name+"."+o.name, map[string]any{"stream_name": s.name, "config": map[string]any{
			"name": o.name, "filter_subject": subject, "deliver_policy": "by_start_sequence", "opt_start_seq": after + 1,
			"ack_policy": "none", "num_replicas": 1, "mem_storage": true, "inactive_threshold": orderedIdleMax}}, nil); err != nil {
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
		if o.delivered++; int64(meta.Sequence.Consumer) != o.delivered {
			return nil, errors.New("nats: gap in delivery sequence")
		}
		records = append(records, workloads.Record{Offset: o.after, Value: string(m.Data)})
	}
	c.consumer = o
	return records, nil
}

// pull requests up to limit messages from a consumer. The server ends a shorter batch with a
// status. Each pull has its own reply subject, so it cannot receive a late response to another.
func (c *client) pull(ctx context.Context, s store, consumer string, limit int) (messages []*nats.Msg, err error) {
	err = c.do(ctx, func() error {
		inbox, err := c.nc.SubscribeSync(c.nc.NewInbox())
		if err != nil {
			return workloads.NoEffect(err)
		}
		defer func() { _ = inbox.Unsubscribe() }() // fails only if the connection is closed
		request := fmt.Appendf(nil, `{"batch":%d,"no_wait":true,"expires":%d}`, limit, process.ShortWait)
		if err := c.nc.PublishRequest(api+"CONSUMER.MSG.NEXT."+s.name+"."+consumer, inbox.Subject, request); err != nil {
			return err
		}
		for len(messages) < limit {
			m, err := inbox.NextMsgWithContext(ctx)
			if err != nil || m.Header.Get(statusHeader) == "404" || m.Header.Get(statusHeader) == "408" {
				return err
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

// Take implements workloads.Queues, with a durable consumer that all clients share.
func (c *client) Take(ctx context.Context, queue string, redeliverAfter time.Duration) (workloads.Message, error) {
	name := strings.ReplaceAll(escapeKey(queue), "/", "=2f")
	err := c.ensureStore(ctx, queues)
	if err == nil {
		err = c.ensure(ctx, "CONSUMER.CREATE."+queues.name+"."+name, map[string]any{"stream_name": queues.name, "config": map[string]any{
			"durable_name": name, "filter_subject": queues.prefix + escapeKey(queue), "ack_policy": "explicit", "ack_wait": redeliverAfter}})
	}
	if err != nil {
		return workloads.Message{}, err
	}
	messages, err := c.pull(ctx, queues, name, 1)
	if err != nil || len(messages) == 0 {
		return workloads.Message{}, err
	}
	return workloads.Message{Found: true, Value: string(messages[0].Data), Receipt: messages[0].Reply}, nil
}

// Acknowledge implements workloads.Queues. It waits for the server's confirmation.
func (c *client) Acknowledge(ctx context.Context, _ string, m workloads.Message) error {
	_, err := c.request(ctx, m.Receipt, nil, "+ACK")
	return err
}

// Backlog implements workloads.Queues. A work queue removes a message when it is acknowledged.
func (c *client) Backlog(ctx context.Context, queue string) (int, error) {
	var a struct {
		State   nats.StreamState
		Cluster nats.ClusterInfo
	}
	subject := queues.prefix + escapeKey(queue)
	err := c.callJSON(ctx, "STREAM.INFO."+queues.name, map[string]string{"subjects_filter": subject}, &a)
	if err == nil && c.replicas > 1 && a.Cluster.Leader == "" {
		err = errors.New("nats: the stream has no leader")
	}
	return int(a.State.Subjects[subject]), err
}
