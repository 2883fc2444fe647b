package redis

import (
	"context"
	"fmt"
	"strings"
	"time"

	"ordeal/workloads"
)

// A stream entry's ID consists of a time in milliseconds and a sequence number. An offset encodes
// both in one integer.
const sequenceMax = 1_000_000

func parseOffset(id string) (int64, error) {
	var ms, sequence int64
	if _, err := fmt.Sscanf(id, "%d-%d", &ms, &sequence); err != nil || sequence >= sequenceMax {
		return 0, fmt.Errorf("redis: invalid entry ID %q: want milliseconds and a sequence below %d", id, sequenceMax)
	}
	return ms*sequenceMax + sequence, nil
}

// Append implements workloads.Streams.
func (c *client) Append(ctx context.Context, stream, value string) (int64, error) {
	id, err := replyAs[string](c.master.do(ctx, "XADD", stream, "*", "value", value))
	if err != nil {
		return 0, err
	}
	return parseOffset(id)
}

// Read implements workloads.Streams.
func (c *client) Read(ctx context.Context, stream string, after int64, limit int) (records []workloads.Record, err error) {
	from := fmt.Sprintf("(%d-%d", after/sequenceMax, after%sequenceMax)
	entries, err := replyAs[[]any](c.reads.do(ctx, "XRANGE", stream, from, "+", "COUNT", fmt.Sprint(limit)))
	for _, entry := range entries {
		m := decodeEntry(entry)
		offset, err := parseOffset(m.Receipt)
		if err != nil {
			return nil, err
		}
		records = append(records, workloads.Record{Offset: offset, Value: m.Value})
	}
	return records, err
}

// decodeEntry decodes a stream entry, which consists of an ID and a list of one field and its value.
func decodeEntry(entry any) workloads.Message {
	return workloads.Message{Found: entry != nil, Receipt: stringElem(entry, 0), Value: stringElem(arrayElem(entry, 1), 1)}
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
	pending, err := c.master.do(ctx, "XPENDING", queue, consumerGroup, "IDLE", fmt.Sprint(redeliverAfter.Milliseconds()), "-", "+", "1")
	if err != nil && strings.Contains(err.Error(), "NOGROUP") {
		return workloads.Message{}, c.master.expect(ctx, "OK", "XGROUP", "CREATE", queue, consumerGroup, "0", "MKSTREAM")
	}
	if err != nil {
		return workloads.Message{}, err
	}
	if id := stringElem(arrayElem(pending, 0), 0); id != "" {
		claimed, err := c.master.do(ctx, "XCLAIM", queue, consumerGroup, consumer, fmt.Sprint(redeliverAfter.Milliseconds()), id)
		return decodeEntry(arrayElem(claimed, 0)), err
	}
	streams, err := c.master.do(ctx, "XREADGROUP", "GROUP", consumerGroup, consumer, "COUNT", "1", "STREAMS", queue, ">")
	return decodeEntry(arrayElem(arrayElem(arrayElem(streams, 0), 1), 0)), err
}

// Acknowledge implements workloads.Queues.
func (c *client) Acknowledge(ctx context.Context, queue string, m workloads.Message) error {
	_, err := replyAs[int64](c.master.do(ctx, "EVAL", acknowledgeScript, "1", queue, consumerGroup, m.Receipt))
	return err
}

// Backlog implements workloads.Queues.
func (c *client) Backlog(ctx context.Context, queue string) (int, error) {
	n, err := replyAs[int64](c.master.do(ctx, "XLEN", queue))
	return int(n), err
}
