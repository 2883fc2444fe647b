package main

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// A watched key counts its changes, and each change is published on the shard channel of the same name.
const changeScript = `local revision = redis.call('INCR', KEYS[1])
redis.call('SPUBLISH', KEYS[1], revision .. ' ' .. ARGV[1])
return revision`

func change(ctx context.Context, c conn, key, value string) (revision int64, err error) {
	return c.Eval(ctx, changeScript, []string{key}, value).Int64()
}

const (
	// messageWait is how long a watch waits for a message.
	messageWait = 100 * time.Millisecond
	// backlogMax is the number of messages that a slow watcher may leave unread.
	backlogMax = 10_000
)

// subscription is an open watch.
type subscription struct {
	messages <-chan *redis.Message
	// last is the revision up to which messages have been consumed or missed.
	last int64
}

// subscriptions holds the open watches by key.
var subscriptions = map[string]*subscription{}

func subscribe(ctx context.Context, c conn, key string) (*subscription, error) {
	channel := c.SSubscribe(ctx, key)
	_, err := channel.Receive(ctx) // the confirmation
	var last int64
	if err == nil {
		last, err = c.Get(ctx, key).Int64()
	}
	if err != nil && !errors.Is(err, redis.Nil) {
		return nil, errors.Join(err, channel.Close())
	}
	return &subscription{messages: channel.Channel(redis.WithChannelSize(backlogMax)), last: last}, nil
}

// watch returns the next change. Redis delivers a message at most once, so a gap counts as a compaction.
// The test therefore demands only that a subscription keeps receiving messages.
func watch(ctx context.Context, c conn, key string, after int64, _ int) (records []record, err error) {
	s := subscriptions[key]
	if s == nil {
		if s, err = subscribe(ctx, c, key); err != nil {
			return nil, err
		}
		subscriptions[key] = s
	}
	for after >= s.last {
		select {
		case <-time.After(messageWait):
			return nil, nil
		case m := <-s.messages:
			number, value, _ := strings.Cut(m.Payload, " ")
			revision, _ := strconv.ParseInt(number, 10, 64) // changeScript has written it
			s.last = max(s.last, revision)
			if revision == after+1 {
				return []record{{Offset: revision, Value: value}}, nil
			}
		}
	}
	return nil, errCompacted
}

// A queue is a sorted set, in which the score of a message is the time of its next delivery. The script
// takes the first message, and puts it back for a later delivery if it is due, or else unchanged.
const takeScript = `local first = redis.call('ZPOPMIN', KEYS[1])
if #first == 0 then return '' end
local due = tonumber(first[2]) <= tonumber(ARGV[1])
redis.call('ZADD', KEYS[1], due and ARGV[2] or first[2], first[1])
return due and first[1] or ''`

func enqueue(ctx context.Context, c conn, queue, value string) error {
	return c.ZAdd(ctx, queue, redis.Z{Member: value}).Err()
}

func take(ctx context.Context, c conn, queue string, ttl time.Duration) (string, receipt, error) {
	now := time.Now()
	value, err := c.Eval(ctx, takeScript, []string{queue}, now.UnixMilli(), now.Add(ttl).UnixMilli()).Text()
	return value, value, err
}

func ack(ctx context.Context, c conn, queue string, r receipt) (confirmed bool, err error) {
	return true, c.ZRem(ctx, queue, r).Err()
}

func backlog(ctx context.Context, c conn, queue string) (int, error) {
	count, err := c.ZCard(ctx, queue).Result()
	return int(count), err
}
