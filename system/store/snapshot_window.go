package store

import (
	"slices"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// snapshotDebtTicks bounds the debt of a byteBudget, so that a large chunk cannot hold up all
// streams for long.
const snapshotDebtTicks = 2

// byteBudget is a token bucket that limits the rate of snapshots. It grows with time rather than
// with ticks. A busy store has many turns per tick, and thus works evenly instead of in bursts that
// would delay its clients.
type byteBudget struct {
	// perTick is the rate in bytes per tick, and the maximum of bytes.
	perTick int
	// tick is the duration of a tick.
	tick time.Duration
	// bytes is the amount that was available at refilledAt. It is negative after an overdraft.
	bytes      int
	refilledAt world.Time
}

// available returns the number of bytes that may be spent now.
func (b *byteBudget) available(now world.Time) int {
	ticks := min(float64(now.Sub(b.refilledAt))/float64(b.tick), snapshotDebtTicks+1)
	if earned := int(ticks * float64(b.perTick)); earned > 0 {
		b.bytes = min(b.bytes+earned, b.perTick)
		b.refilledAt = now
	}
	return b.bytes
}

// spend subtracts bytes, which may exceed the available amount.
func (b *byteBudget) spend(bytes int) { b.bytes = max(b.bytes-bytes, -snapshotDebtTicks*b.perTick) }

// moveToEnd moves a stream that has used the budget to the end of its list, so that the streams
// take turns.
func moveToEnd[T comparable](streams []T, used T) {
	i := slices.Index(streams, used)
	copy(streams[i:], streams[i+1:])
	streams[len(streams)-1] = used
}

// recordClientRequest records that a client uses the store. For the next election timeout, the
// receivers of the store's snapshots keep to SnapshotBusyBytesPerTick.
func (s *snapshots) recordClientRequest() { s.busyUntil = s.ticks + uint64(s.cfg.ElectionTicks) }

// baseDelayTicks caps the round-trip time that a window attributes to the link itself. A stream
// that starts while others fill the link never measures the true value.
const baseDelayTicks = 2

// initialChunks is the number of chunks that a stream may send before it has measured the link.
const initialChunks = 2

// sendWindow holds the unacknowledged chunks of a stream, and limits their number. Snapshots share
// their connections with Raft messages, so chunks that queue up on a slow link would delay
// heartbeats and cause elections.
//
// As in TCP BBR, the limit is the number of chunks that the best recent rate delivers in the
// shortest round trip, here plus half a tick. A slow link caps that rate. A busy store delays only
// some round trips, and so does not reduce the limit.
//
// There is no such window for the log entries that several peers fetch over one link while they
// catch up. On a slow link, those can delay other messages by seconds.
type sendWindow struct {
	// chunks holds the chunks in flight, in order.
	chunks []sentChunk
	// acked is the number of acknowledged chunks, and thus the sequence number of chunks[0].
	acked uint32
	// baseDelay is the shortest round trip of a chunk with data, capped by baseDelayTicks.
	baseDelay time.Duration
	// limit is the limit of chunks in flight: the highest that any round trip has supported in this
	// period or the previous one. A period lasts an election timeout.
	limit int
	// periodLimit is the highest limit that a round trip has supported in this period.
	periodLimit int
	// periodStart is the start of this period.
	periodStart world.Time
}

// sentChunk is a chunk in flight.
type sentChunk struct {
	chunk *ordealpb.SnapshotChunk
	// at is the time at which the chunk was first sent.
	at world.Time
	// inFlight is the number of chunks that were then in flight, including this one.
	inFlight int
}

// newSendWindow returns a window that admits only the chunk that offers the snapshot.
func newSendWindow(now world.Time, cfg *Config) sendWindow {
	return sendWindow{limit: 1, baseDelay: baseDelayTicks * cfg.TickInterval, periodStart: now}
}

// add adds a chunk that is being sent.
func (w *sendWindow) add(c *ordealpb.SnapshotChunk, now world.Time) {
	w.chunks = append(w.chunks, sentChunk{chunk: c, at: now, inFlight: len(w.chunks) + 1})
}

// sent returns the number of chunks that were sent, which is the next sequence number.
func (w *sendWindow) sent() uint32 { return w.acked + uint32(len(w.chunks)) }

// available returns the number of chunks that may be added.
func (w *sendWindow) available() int { return max(0, w.limit-len(w.chunks)) }

// advance removes the chunks before next, and adapts the limit to the round trip of the last one.
// It reports whether there were any.
func (w *sendWindow) advance(next uint32, now world.Time, cfg *Config) bool {
	if next <= w.acked || next > w.sent() {
		return false
	}
	count := int(next - w.acked)
	last := w.chunks[count-1]
	clear(w.chunks[:count])
	w.chunks = w.chunks[count:]
	w.acked = next

	// The offer has no data, so its round trip reveals nothing about the rate.
	supported := initialChunks
	if next > 1 {
		delay := max(now.Sub(last.at), 1)
		w.baseDelay = min(w.baseDelay, delay)
		target := w.baseDelay + cfg.TickInterval/2
		supported = int((time.Duration(last.inFlight)*target + delay - 1) / delay) // rounded up
	}
	supported = min(supported, cfg.SnapshotWindow)
	if now.Sub(w.periodStart) >= time.Duration(cfg.ElectionTicks)*cfg.TickInterval {
		w.limit = w.periodLimit
		w.periodLimit = 0
		w.periodStart = now
	}
	w.periodLimit = max(w.periodLimit, supported)
	w.limit = max(w.limit, supported)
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
