package nats

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/harness"
	"ordeal/internal/phrase"
)

// Only the leader's API reads any message of any stream, and it returns one message per round trip.
// That takes 50 ms in a simulated network, so an audit divides a stream among several connections.
const (
	// auditReadersMax bounds the connections of an audit.
	auditReadersMax = 16
	// auditShareMin is the number of sequences that justifies another connection.
	auditShareMin = 16
	// auditReadTimeout bounds each read of an audit.
	auditReadTimeout = 5 * time.Second
)

// audit reads the messages of a recovered stream up to the sequence last, and compares them with its
// ledger.
func (g *generator) audit(ctx context.Context, c *client, s *streamRecord, last uint64) error {
	messages, err := readStream(ctx, c, s.name, last)
	if err != nil {
		return err
	}
	present := map[string]sighting{}
	next := uint64(1)
	for _, seen := range messages {
		if err := cmp.Or(s.note(seen), s.checkGap(next, seen.sequence)); err != nil {
			return err
		}
		// A mirror may copy a message to the same sequence again.
		if s.ledger.deleted[seen.sequence] && !s.had["mirror"] {
			return deletionProperty.Violation("%s has message %q at sequence %d",
				phrase.Key(s.name), seen.id, seen.sequence)
		}
		if first, ok := present[seen.id]; ok && seen.id != "" && !s.repeats {
			// The first copy may have been removed before the second was stored.
			_, err := getMessage(ctx, c, s.name, object{"seq": first.sequence})
			if err == nil {
				return s.storedTwice(first, seen)
			}
			if !hasCode(err, nats.JSErrCodeMessageNotFound) {
				return err
			}
		}
		present[seen.id] = seen
		next = seen.sequence + 1
	}
	return s.checkGap(next, last+1)
}

// readStream returns the messages of a stream up to the sequence last, in order.
func readStream(ctx context.Context, c *client, name string, last uint64) ([]sighting, error) {
	readers := min(last/auditShareMin+1, auditReadersMax)
	parts := make([][]sighting, readers)
	errs := make([]error, readers)
	var all sync.WaitGroup
	for i := range readers {
		all.Go(func() {
			reader := &client{conn: conn{addr: c.addr, login: c.login}}
			defer reader.conn.Close()
			parts[i], errs[i] = readRange(ctx, reader, name, i*last/readers+1, (i+1)*last/readers)
		})
	}
	all.Wait()
	return slices.Concat(parts...), cmp.Or(errs...)
}

// readRange returns the messages of a stream with the sequences from next to last. The error wraps
// harness.ErrNoResponse if a single read has timed out, as opposed to ctx.
func readRange(ctx context.Context, c *client, name string, next, last uint64) (all []sighting, err error) {
	for next <= last {
		readCtx, cancel := context.WithTimeout(ctx, auditReadTimeout)
		seen, err := getMessage(readCtx, c, name, object{"seq": next, "next_by_subj": ">"})
		timedOut := readCtx.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case hasCode(err, nats.JSErrCodeMessageNotFound):
			return all, nil
		case err != nil && timedOut:
			return nil, fmt.Errorf("%w to a read of %s within %v", harness.ErrNoResponse, name, auditReadTimeout)
		case err != nil:
			return nil, fmt.Errorf("read sequence %d of %s: %w", next, name, err)
		case seen.sequence < next:
			return nil, fmt.Errorf("a read of %s from sequence %d returned sequence %d", name, next, seen.sequence)
		case seen.sequence <= last:
			all = append(all, seen)
		}
		next = seen.sequence + 1
	}
	return all, nil
}
