package redis

import (
	"context"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"

	"ordeal/workloads"
)

// A stream entry's ID consists of a time in milliseconds and a sequence number. An offset encodes
// both in one integer.
const sequenceMax = 1_000_000

// parseOffset converts an entry's ID to an offset, preserving the order. For example, "5-2" becomes
// 5000002.
func parseOffset(id string) (int64, error) {
	var ms, sequence int64
	if _, err := fmt.Sscanf(id, "%d-%d", &ms, &sequence); err != nil || sequence >= sequenceMax {
		return 0, fmt.Errorf("redis: invalid entry ID %q: want milliseconds and a sequence below %d", id, sequenceMax)
	}
	return ms*sequenceMax + sequence, nil
}

// valueField is the name of the only field of an entry.
const valueField = "value"

// decodeEntry returns the ID and the value of an entry, which has the form [ID, [field, value]].
// Missing parts are "".
func decodeEntry(entry any) (id, value string) {
	return stringElem(entry, 0), stringElem(elem(entry, 1), 1)
}

// Append implements workloads.Streams.
func (c *client) Append(ctx context.Context, stream, value string) (int64, error) {
	id, err := redis.String(c.master.do(ctx, stream, "XADD", stream, "*", valueField, value))
	if err != nil {
		return 0, err
	}
	return parseOffset(id)
}

// Read implements workloads.Streams.
func (c *client) Read(
	ctx context.Context, stream string, after int64, limit int,
) (records []workloads.Record, err error) {
	// The parenthesis excludes the start of the range.
	from := fmt.Sprintf("(%d-%d", after/sequenceMax, after%sequenceMax)
	entries, err := redis.Values(c.reads.do(ctx, stream, "XRANGE", stream, from, "+", "COUNT", limit))
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		id, value := decodeEntry(entry)
		offset, err := parseOffset(id)
		if err != nil {
			return nil, err
		}
		records = append(records, workloads.Record{Offset: offset, Value: value})
	}
	return records, nil
}

// firstMessage returns the first of the entries as a message, if there is one.
func firstMessage(entries any) workloads.Message {
	id, value := decodeEntry(elem(entries, 0))
	return workloads.Message{Found: id != "", Receipt: id, Value: value}
}

// A queue is a stream with one consumer group. An acknowledged entry is deleted, so the stream's
// length is the backlog.
const (
	consumerGroup     = "workers"
	acknowledgeScript = "redis.call('XACK', KEYS[1], ARGV[1], ARGV[2]) return redis.call('XDEL', KEYS[1], ARGV[2])"
)

// Enqueue implements workloads.Queues.
func (c *client) Enqueue(ctx context.Context, queue, value string) error {
	_, err := c.Append(ctx, queue, value)
	return err
}

// Take implements workloads.Queues. It claims an entry that has been pending for too long, or else
// reads a new one.
func (c *client) Take(ctx context.Context, queue string, redeliverAfter time.Duration) (workloads.Message, error) {
	const consumer = "worker"
	idle := redeliverAfter.Milliseconds()
	pending, err := c.master.do(ctx, queue, "XPENDING", queue, consumerGroup, "IDLE", idle, "-", "+", 1)
	// The first call for a queue creates its group, and a later call takes a message.
	if hasErrorPrefix(err, "NOGROUP") {
		_, err = c.master.do(ctx, queue, "XGROUP", "CREATE", queue, consumerGroup, "0", "MKSTREAM")
		return workloads.Message{}, err
	}
	if err != nil {
		return workloads.Message{}, err
	}

	if id := stringElem(elem(pending, 0), 0); id != "" {
		claimed, err := c.master.do(ctx, queue, "XCLAIM", queue, consumerGroup, consumer, idle, id)
		return firstMessage(claimed), err
	}

	// The reply is nil or [[queue, entries]].
	streams, err := c.master.do(ctx, queue,
		"XREADGROUP", "GROUP", consumerGroup, consumer, "COUNT", 1, "STREAMS", queue, ">")
	entries := elem(elem(streams, 0), 1)
	return firstMessage(entries), err
}

// Acknowledge implements workloads.Queues.
func (c *client) Acknowledge(ctx context.Context, queue string, m workloads.Message) error {
	_, err := c.evalInt(ctx, acknowledgeScript, []string{queue}, consumerGroup, m.Receipt)
	return err
}

// Backlog implements workloads.Backlogs.
func (c *client) Backlog(ctx context.Context, queue string) (int, error) {
	return redis.Int(c.master.do(ctx, queue, "XLEN", queue))
}
