package redis

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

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

// valueOf returns the value of an entry, or "" if it has none.
func valueOf(entry redis.XMessage) string { return decodeValue(entry.Values[valueField]).Value }

// Append implements workloads.Streams.
func (c *client) Append(ctx context.Context, stream, value string) (int64, error) {
	args := &redis.XAddArgs{Stream: stream, Values: []string{valueField, value}}
	cmd := c.master.open(ctx).XAdd(ctx, args)
	id, err := result(c.master, cmd)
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
	cmd := c.reads.open(ctx).XRangeN(ctx, stream, from, "+", int64(limit))
	entries, err := result(c.reads, cmd)
	for _, entry := range entries {
		offset, err := parseOffset(entry.ID)
		if err != nil {
			return nil, err
		}
		records = append(records, workloads.Record{Offset: offset, Value: valueOf(entry)})
	}
	return records, err
}

// firstMessage returns the first of the entries as a message, if there is one.
func firstMessage(entries []redis.XMessage) workloads.Message {
	if len(entries) == 0 {
		return workloads.Message{}
	}
	return workloads.Message{Found: true, Receipt: entries[0].ID, Value: valueOf(entries[0])}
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
	conn := c.master.open(ctx)
	list := conn.XPendingExt(ctx, &redis.XPendingExtArgs{
		Stream: queue,
		Group:  consumerGroup,
		Idle:   redeliverAfter,
		Start:  "-",
		End:    "+",
		Count:  1,
	})
	pending, err := result(c.master, list)
	// The first call for a queue creates its group, and a later call takes a message.
	if redis.HasErrorPrefix(err, "NOGROUP") {
		err = c.master.expect(ctx, "OK", "XGROUP", "CREATE", queue, consumerGroup, "0", "MKSTREAM")
		return workloads.Message{}, err
	}
	if err != nil {
		return workloads.Message{}, err
	}

	if len(pending) > 0 {
		claim := conn.XClaim(ctx, &redis.XClaimArgs{
			Stream:   queue,
			Group:    consumerGroup,
			Consumer: consumer,
			MinIdle:  redeliverAfter,
			Messages: []string{pending[0].ID},
		})
		claimed, err := result(c.master, claim)
		return firstMessage(claimed), err
	}

	read := conn.XReadGroup(ctx, &redis.XReadGroupArgs{
		Group:    consumerGroup,
		Consumer: consumer,
		Streams:  []string{queue, ">"},
		Count:    1,
		Block:    -1, // 0 would wait forever
	})
	streams, err := result(c.master, read)
	if err != nil || len(streams) == 0 {
		return workloads.Message{}, err
	}
	return firstMessage(streams[0].Messages), nil
}

// Acknowledge implements workloads.Queues.
func (c *client) Acknowledge(ctx context.Context, queue string, m workloads.Message) error {
	_, err := c.evalInt(ctx, acknowledgeScript, []string{queue}, consumerGroup, m.Receipt)
	return err
}

// Backlog implements workloads.Queues.
func (c *client) Backlog(ctx context.Context, queue string) (int, error) {
	cmd := c.master.open(ctx).XLen(ctx, queue)
	n, err := result(c.master, cmd)
	return int(n), err
}
