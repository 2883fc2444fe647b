package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// messageKinds has the operations that write and read messages.
var messageKinds = []kind{
	{name: "Publish", weight: 35, common: true, applies: configured("subjects"), choose: publish},
	{name: "AtomicBatch", weight: 15, common: true, applies: configured("allow_atomic"), choose: atomicBatch},
	{name: "FastBatch", weight: 10, common: true, applies: configured("allow_batched"), choose: fastBatch},
	{name: "Get", weight: 4, common: true, applies: hasStream, choose: get},
	{name: "DirectGet", weight: 6, common: true, applies: configured("allow_direct"), choose: directGet},
}

// configured returns a kind.applies that requires a stream with the given field.
func configured(name string) func(*draw) bool {
	return func(d *draw) bool { return hasStream(d) && d.stream.config[name] != nil }
}

const (
	// incrementHeader holds the amount that a message adds to a counter.
	incrementHeader = "Nats-Incr"
	// burstBits is the binary logarithm of the number of messages that an operation handles at most.
	burstBits = 5
	// messagesPerStore is the number of large messages that reach a server's storage limit.
	messagesPerStore = 50
	// largeMessageBytesMax keeps a large message below the servers' limit of 1 MB.
	largeMessageBytesMax = 500_000
)

// headerFields has the headers of a message.
var headerFields = []field{
	{name: nats.MsgIdHdr, value: upTo(8), common: true},
	{name: nats.ExpectedStreamHdr, value: func(d *draw) any { return xrand.Pick(d.Rand, d.stream.name, "other") }},
	{name: nats.ExpectedLastSeqHdr, value: sequence},
	{name: nats.ExpectedLastSubjSeqHdr, value: func(d *draw) any { return xrand.Pick(d.Rand, 0, sequence(d)) }},
	{name: nats.ExpectedLastSubjSeqHdr + "-Subject", since: 11, value: filter},
	{name: nats.MsgRollup, value: oneOf("sub", "sub", "sub", "all")},
	{name: nats.MsgTTLHdr, since: 11, value: oneOf("1s", "3s", "never"), common: true},
}

// scheduleFields has the optional headers of a message that defines a schedule.
var scheduleFields = []field{
	{name: "Nats-Schedule", since: 14, value: oneOf("@every 3s", "*/5 * * * * *")},
	{name: "Nats-Schedule-TTL", value: oneOf("2s")},
	{name: "Nats-Schedule-Source", since: 14, value: (*draw).subject},
	{name: "Nats-Schedule-Rollup", since: 14, value: oneOf("sub")},
}

// plainMessage returns a message with only the headers that the stream requires.
func (g *generator) plainMessage(s *streamRecord, leaf string, size int) *nats.Msg {
	m := nats.NewMsg(s.name + "." + leaf)
	m.Header.Set(idHeader, strconv.Itoa(g.nextNumber()))
	if s.had["allow_msg_counter"] {
		m.Header.Set(incrementHeader, s.ledger.nextIncrement())
	} else {
		m.Data = []byte(strings.Repeat("x", size))
	}
	return m
}

// messages returns some messages, of which about one in odds has further headers. Their sizes vary,
// so the size of a replica is a checksum of its contents.
func (d *draw) messages(odds int) (all []*nats.Msg) {
	for range d.amount(burstBits) {
		m := d.plainMessage(d.stream, xrand.Pick(d.Rand, leaves...), d.stream.sizeMin+d.amount(d.stream.sizeBits))
		headers := object{}
		if d.stream.had["allow_msg_schedules"] && xrand.OneIn(d.Rand, 2*odds) {
			headers = d.generate(scheduleFields)
			once := "@at " + d.futureTime().(time.Time).Format(time.RFC3339)
			headers["Nats-Schedule"] = cmp.Or(headers["Nats-Schedule"], any(once))
			headers["Nats-Schedule-Target"] = d.subject()
		}
		for len(headers) < 2 && xrand.OneIn(d.Rand, odds) {
			xrand.Pick(d.Rand, d.schema(headerFields)...).Set(headers)
		}
		for name, value := range headers {
			m.Header.Set(name, fmt.Sprint(value))
		}
		all = append(all, m)
	}
	return all
}

// describeMessages returns the subjects, headers and sizes of messages.
func describeMessages(messages []*nats.Msg) string {
	return xslices.Join(messages, ", ", func(m *nats.Msg) string {
		return fmt.Sprintf("%s %s %dB", m.Subject, encode(m.Header), len(m.Data))
	})
}

// pubAck is the response to a message.
type pubAck struct {
	// Error is set if the message was not acknowledged.
	Error *nats.APIError
	// Sequence is that of the message, or of the last message of a batch.
	Sequence uint64 `json:"seq"`
	// Duplicate is set if the message was dropped, and Sequence is that of an earlier one.
	Duplicate bool
	// Value is the new value of a counter.
	Value string `json:"val"`
	// Count is the number of messages in a batch.
	Count int
}

// publish sends messages without waiting between them.
func publish(d *draw) call {
	messages := d.messages(3 /* odds */)
	return call{
		parameters: describeMessages(messages),
		do:         func(ctx context.Context, c *client) error { return d.send(ctx, c, d.stream, messages) },
	}
}

// send publishes messages and checks the responses. It succeeds if all have a response and the
// stream has accepted any, and returns a rejection if the stream has refused all.
func (g *generator) send(ctx context.Context, c *client, s *streamRecord, messages []*nats.Msg) error {
	var refusals []error
	prefix := nats.NewInbox() + "."
	err := c.listen(ctx, prefix+"*", "", func(inbox *nats.Subscription) error {
		byReply := map[string]*nats.Msg{}
		for i, m := range messages {
			m.Reply = prefix + strconv.Itoa(i)
			byReply[m.Reply] = m
			if err := c.nc.PublishMsg(m); err != nil {
				return err
			}
		}
		for range messages {
			reply, ack, err := nextAck(ctx, inbox)
			if err != nil {
				return err
			}
			if ack.Error != nil {
				refusals = append(refusals, ack.Error)
			} else if err := g.acknowledged(s, byReply[reply].Header, ack); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || len(refusals) < len(messages) {
		return inconclusive(err)
	}
	return refusal(refusals)
}

// Error codes for a message that was not stored.
const (
	storeFailed  = 10077
	rollupFailed = 10111
)

// refusal returns one of the errors with which a stream has responded to messages. It is a rejection
// unless any of them leaves the outcome unknown.
func refusal(errs []error) error {
	for _, err := range errs {
		// A full stream reports the same code as a failed write.
		full := hasCode(err, storeFailed) && strings.Contains(err.Error(), "maximum")
		if !full && !hasCode(err, rollupFailed) && !isRejection(classify(err)) {
			return err
		}
	}
	return workloads.NoEffect(errs[0])
}

// nextAck returns the next response to a message, and its subject. An empty response, which accepts
// a part of a batch, yields the zero pubAck.
func nextAck(ctx context.Context, inbox *nats.Subscription) (subject string, ack pubAck, err error) {
	m, err := inbox.NextMsgWithContext(ctx)
	if err != nil {
		return "", ack, err
	}
	if len(m.Data) > 0 {
		err = json.Unmarshal(m.Data, &ack)
	}
	return m.Subject, ack, err
}

// acknowledged checks the acknowledgment of the message with the given headers.
func (g *generator) acknowledged(s *streamRecord, header nats.Header, ack pubAck) error {
	if ack.Duplicate || ack.Sequence == 0 {
		return nil
	}
	seen := sighting{sequence: ack.Sequence, id: identify(header), by: "an acknowledgment"}
	return g.check(s, func() error { return cmp.Or(s.note(seen), s.checkAck(header, ack)) })
}

// atomicBatch sends messages that must be stored together or not at all. Some batches have a gap, and
// some are abandoned.
func atomicBatch(d *draw) call {
	messages := d.messages(12 /* odds */)
	id := strconv.Itoa(d.nextNumber())
	for i, m := range messages {
		m.Header.Set("Nats-Batch-Id", id)
		m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i+1))
	}
	if !xrand.OneIn(d.Rand, 8) {
		messages[len(messages)-1].Header.Set("Nats-Batch-Commit", "1")
	}
	sent := maybeOmitOne(d, messages)
	return call{
		parameters: describeMessages(sent),
		do: func(ctx context.Context, c *client) error {
			var ack pubAck
			err := c.listen(ctx, "", "", func(inbox *nats.Subscription) (err error) {
				sent[len(sent)-1].Reply = inbox.Subject
				if err := c.publishAll(sent); err != nil {
					return err
				}
				_, ack, err = nextAck(ctx, inbox)
				return err
			})
			if ack.Error != nil {
				return refusal([]error{ack.Error})
			}
			if err != nil || ack.Count <= 0 {
				return err
			}
			// The acknowledgment implies the sequences of all messages, even of an omitted one.
			for i, m := range messages {
				implied := pubAck{Sequence: ack.Sequence - uint64(len(messages)-1-i)}
				if err := d.acknowledged(d.stream, m.Header, implied); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// maybeOmitOne sometimes returns a batch without its second message, as if that had been lost.
func maybeOmitOne(d *draw, messages []*nats.Msg) []*nats.Msg {
	if len(messages) > 2 && xrand.OneIn(d.Rand, 8) {
		return append(messages[:1:1], messages[2:]...)
	}
	return messages
}

// publishAll publishes messages on the open connection.
func (c *conn) publishAll(messages []*nats.Msg) error {
	for _, m := range messages {
		if err := c.nc.PublishMsg(m); err != nil {
			return err
		}
	}
	return nil
}

// The steps of a fast batch, as its reply subjects encode them.
const (
	batchStart = iota
	batchAppend
	batchCommit
	batchCommitEmpty
)

// fastBatch sends messages that share acknowledgments, and may be stored in part.
func fastBatch(d *draw) call {
	messages := d.messages(6 /* odds */)
	prefix := fmt.Sprintf("batch.%d.", d.nextNumber())
	mode := fmt.Sprintf("%d.%s", d.amount(burstBits), xrand.Pick(d.Rand, "ok", "fail")) // flow control and gaps
	for i, m := range messages {
		step := min(batchStart+i, batchAppend)
		if i == len(messages)-1 {
			step = xrand.Pick(d.Rand, batchCommit, batchCommit, batchCommitEmpty)
		}
		m.Reply = fmt.Sprintf("%s%s.%d.%d.$FI", prefix, mode, i+1, step)
	}
	messages = maybeOmitOne(d, messages)
	return call{
		parameters: mode + " " + describeMessages(messages),
		do: func(ctx context.Context, c *client) error {
			return inconclusive(c.listen(ctx, prefix+">", "", func(inbox *nats.Subscription) error {
				if err := c.publishAll(messages); err != nil {
					return err
				}
				return awaitBatchEnd(ctx, inbox)
			}))
		},
	}
}

// awaitBatchEnd skips the responses to a fast batch until the server commits or refuses it.
func awaitBatchEnd(ctx context.Context, inbox *nats.Subscription) error {
	for {
		_, ack, err := nextAck(ctx, inbox)
		if ack.Error != nil {
			return ack.Error
		}
		if err != nil || ack.Count != 0 {
			return err
		}
	}
}
