package store

import (
	"time"

	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// baseDelayTicks caps the round-trip time that a window attributes to the link itself. A stream that
// starts while others fill the link never measures the true value.
const baseDelayTicks = 2

// sendWindow holds the unacknowledged chunks of a stream, and limits their number. Snapshots share
// their connections with Raft messages, so chunks that queue up on a slow link would delay
// heartbeats and cause elections. As in TCP Vegas, the limit therefore shrinks while round trips take
// longer than the shortest one, here by more than half a tick.
type sendWindow struct {
	// chunks holds the chunks in flight, in order.
	chunks []sentChunk
	// acked is the number of acknowledged chunks, and thus the sequence number of chunks[0].
	acked uint32
	// limit is the current limit of chunks in flight. It is at least 1.
	limit int
	// baseDelay is the shortest round trip so far, capped by baseDelayTicks.
	baseDelay time.Duration
}

// sentChunk is a chunk in flight.
type sentChunk struct {
	chunk *ordealpb.SnapshotChunk
	// at is the time at which the chunk was first sent.
	at world.Time
}

func newSendWindow(cfg *Config) sendWindow {
	return sendWindow{limit: 1, baseDelay: baseDelayTicks * cfg.TickInterval}
}

// sent returns the number of chunks that were sent, which is the next sequence number.
func (w *sendWindow) sent() uint32 { return w.acked + uint32(len(w.chunks)) }

// available returns the number of chunks that may be added.
func (w *sendWindow) available() int { return max(0, w.limit-len(w.chunks)) }

// advance removes the chunks before next, and adapts the limit to the round trip of the last one. It
// reports whether there were any.
func (w *sendWindow) advance(next uint32, now world.Time, cfg *Config) bool {
	if next <= w.acked || next > w.sent() {
		return false
	}
	count := int(next - w.acked)
	delay := now.Sub(w.chunks[count-1].at)
	clear(w.chunks[:count])
	w.chunks = w.chunks[count:]
	w.acked = next

	w.baseDelay = min(w.baseDelay, delay)
	if delay > w.baseDelay+cfg.TickInterval/2 {
		w.limit = max(w.limit-count, 1)
	} else {
		w.limit = min(w.limit+count, cfg.SnapshotWindow)
	}
	return true
}

// between returns the chunks in flight whose sequence numbers are in [from, to).
func (w *sendWindow) between(from, to uint32) []sentChunk {
	from, to = max(from, w.acked), min(to, w.sent())
	if from >= to {
		return nil
	}
	return w.chunks[from-w.acked : to-w.acked]
}
