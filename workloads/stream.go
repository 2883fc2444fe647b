package workloads

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/padding"
	"ordeal/world"
)

// A watched key is a stream whose records are its changes and whose offsets are revisions. The
// stream and watch workloads therefore share their client and their model, unless the system's
// client implements Feeds (feed.go).

const (
	// streamCount is the number of streams, or of watched keys.
	streamCount = 2
	// streamRate bounds the records per second of all clients, since the final read consumes them
	// all.
	streamRate = 100
	// streamPollMax is the maximum number of records per poll.
	streamPollMax = 256
	// streamRewindPct is the percentage of polls that rewind to an earlier offset.
	streamRewindPct = 2
	// streamPhaseMax bounds the fast and slow phases between which a consumer alternates.
	streamPhaseMax = 16 * time.Second
	// streamSlowEvery is the interval at which a slow consumer takes one record.
	streamSlowEvery = 300 * time.Millisecond
	// watchValueBytes makes changes large enough to fill the buffers between a server and a slow
	// watcher.
	watchValueBytes = 4200
	// catchUpTimeout is how long a consumer may receive nothing after the faults have healed, while
	// an acknowledged record is outstanding.
	catchUpTimeout = 20 * time.Second
)

// streamRun is the state that the clients of the stream or the watch workload share.
type streamRun struct {
	// acked has the highest acknowledged offset of each stream, or revision of each watched key.
	acked map[string]int64
	// reportedStall is set once a consumer was reported for not making progress.
	reportedStall bool
}

// streamClient produces records for all streams, and consumes one. A is Streams or Watches.
type streamClient[A any] struct {
	*Ctx
	// prefix and a stream's index form its key.
	prefix string
	// valueBytes is the size to which records are padded, or 0.
	valueBytes int
	// send is the method of A that appends a record.
	send func(to A, ctx context.Context, key, value string) (int64, error)
	// poll is the method of A that reads records.
	poll func(to A, ctx context.Context, key string, after int64, limit int) ([]Record, error)
	// mayCompact is set for a watch. A stream must keep its records, whatever its server claims.
	mayCompact bool
	// after is the offset of the last consumed record.
	after int64
	// rewindOffset is the offset that the next rewind returns to.
	rewindOffset int64
	// slow is set during a slow phase.
	slow bool
	// phaseEnd is the end of the current phase.
	phaseEnd world.Time
	// nextSend is the time at which the next record is due.
	nextSend world.Time
	// nextPoll is the time at which the next poll is due.
	nextPoll world.Time
}

func newStreamClient(c *Ctx) *streamClient[Streams] {
	return &streamClient[Streams]{Ctx: c, prefix: "stream-", send: Streams.Append, poll: Streams.Read}
}

func newWatchClient(c *Ctx) *streamClient[Watches] {
	return &streamClient[Watches]{
		Ctx:        c,
		prefix:     "watch-",
		valueBytes: watchValueBytes,
		send:       Watches.Change,
		poll:       Watches.Watch,
		mayCompact: true,
	}
}

// streams appends records to a few streams, and reads them by offset. Each offset must keep its
// record, and a reader must receive all records in order. Readers are sometimes slow, and sometimes
// rewind. After the faults, each reader must receive the last record within 20 s.
func streams(c *Ctx) { newStreamClient(c).run() }

// watches changes keys and watches them. Each change must arrive once and in order, unless the
// watch reports a compaction. Watchers are sometimes slow, and sometimes rewind. After the faults,
// each watcher must receive the last change within 20 s.
//
// If the client implements Feeds, as etcd's does, the workload also uses deletes, transactions,
// ranges, filters, previous values, past and future revisions, and progress notifications. Each
// seed uses a subset of these features.
func watches(c *Ctx) {
	if implements[Feeds](c.Client) {
		feeds(c)
	} else {
		newWatchClient(c).run()
	}
}

// finalStream appends a record and reads the whole stream up to it, so that every lost record
// appears as skipped.
func finalStream(c *Ctx, key string) bool {
	s := newStreamClient(c)
	return s.produce(key) && s.catchUp(key)
}

// finalWatch writes the key once more and waits for the watch to deliver that change.
func finalWatch(c *Ctx, key string) bool {
	if key == "" { // the operations of Feeds concern the whole store
		return finalFeed(c)
	}
	s := newWatchClient(c)
	s.after = c.Keys.stream.acked[key]
	return s.produce(key) && s.catchUp(key)
}

func (s *streamClient[A]) key(i int) string { return fmt.Sprint(s.prefix, i%streamCount) }

// run alternates between producing and consuming, whichever is due first, and catches up with its
// stream at the end.
func (s *streamClient[A]) run() {
	ownStream := s.key(s.ID)
	sendEvery := time.Second * time.Duration(s.Clients) / streamRate
	s.slow = xrand.OneIn(s.Rand, 2)
	s.loop(func() {
		due := min(s.nextSend, s.nextPoll)
		s.Proc.Sleep(max(0, due.Sub(s.Proc.Now())))
		now := s.Proc.Now()
		if now >= s.phaseEnd {
			s.slow = !s.slow
			s.phaseEnd = now.Add(s.randomDuration(streamPhaseMax))
		}
		switch {
		case s.nextSend <= s.nextPoll:
			s.nextSend = now.Add(s.randomDuration(2 * sendEvery))
			key := s.key(s.Rand.IntN(streamCount))
			s.produce(key)
		case s.slow:
			s.nextPoll = now.Add(streamSlowEvery)
			s.consume(ownStream, 1)
		default:
			s.nextPoll = now.Add(s.randomDuration(2 * sendEvery))
			if s.percent(streamRewindPct) {
				// The next rewind returns to the current offset.
				s.after, s.rewindOffset = s.rewindOffset, s.after
			}
			s.consume(ownStream, streamPollMax)
		}
	})
	s.catchUp(ownStream)
}

// produce appends a unique record, and reports whether it was acknowledged.
func (s *streamClient[A]) produce(key string) bool {
	return s.produceValue(key, s.newValue(s.valueBytes, 0))
}

func (s *streamClient[A]) produceValue(key, value string) bool {
	defer s.endCall(s.beginCall(Call{Kind: callSend, Key: key, Value: padding.Abbreviate(value)}))
	op := s.begin(checker.Op{Kind: checker.Send, Key: key, Value: padding.Abbreviate(value)})
	offset, err := request(s.Ctx, writing, func(ctx context.Context, to A) (int64, error) {
		return s.send(to, ctx, key, value)
	})
	if err == nil {
		op.Found = true
		op.Read = fmt.Sprint(offset)
		s.Keys.stream.acked[key] = max(s.Keys.stream.acked[key], offset)
	}
	return s.end(op, err)
}

// consume polls once and reports whether the poll succeeded. A compacted watch restarts at the
// latest change.
func (s *streamClient[A]) consume(key string, limit int) bool {
	defer s.endCall(s.beginCall(Call{Kind: callPoll, Key: key, Revision: s.after, Count: limit}))
	op := s.begin(checker.Op{Kind: checker.Poll, Key: key, Value: fmt.Sprint(s.after)})
	records, err := request(s.Ctx, reading, func(ctx context.Context, to A) ([]Record, error) {
		return s.poll(to, ctx, key, s.after, limit)
	})
	switch {
	case err == nil:
		for _, r := range records {
			op.Pairs = append(op.Pairs, checker.KV{Key: fmt.Sprint(r.Offset), Value: padding.Abbreviate(r.Value)})
			s.after = r.Offset
		}
	case s.mayCompact && errors.Is(err, ErrCompacted):
		s.after = max(s.after, s.Keys.stream.acked[key])
		s.rewindOffset = s.after
	}
	return s.end(op, NoEffect(err))
}

// catchUp consumes up to the last acknowledged record. It returns false after an error. Receiving
// neither the record nor an error is a violation.
func (s *streamClient[A]) catchUp(key string) bool {
	last := s.Keys.stream.acked[key]
	lastProgress := s.Proc.Now()
	for s.after < last {
		before := s.after
		ok := s.consume(key, streamPollMax)
		switch {
		case !ok:
			return s.after >= last // a compacted watch has skipped ahead
		case s.after > before:
			lastProgress = s.Proc.Now()
		case s.Proc.Now().Sub(lastProgress) > catchUpTimeout:
			s.reportStall(key, s.after, last)
			return true
		}
		s.Proc.Sleep(instantPause)
	}
	return true
}

// reportStall reports the first consumer of a run that does not catch up.
func (c *Ctx) reportStall(source string, after, last int64) {
	if !c.Keys.stream.reportedStall {
		c.Fail(consumerProgress,
			"c%d received no records from %s after offset %d for %v after all faults were healed, "+
				"although offset %d was acknowledged",
			c.ID, source, after, catchUpTimeout, last)
	}
	c.Keys.stream.reportedStall = true
}
