package store

import (
	"slices"
	"time"

	"ordeal/world"
)

// snapshotDebtTicks bounds the debt of a byteBudget, so that a large chunk cannot hold up all streams
// for long.
const snapshotDebtTicks = 2

// byteBudget is a token bucket that limits the rate of snapshots. It grows with time rather than with
// ticks. A busy store has many turns per tick, and thus works evenly instead of in bursts that would
// delay its clients.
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

// moveToEnd moves a stream that has used the budget to the end of its list, so that the streams take
// turns.
func moveToEnd[T comparable](streams []T, used T) {
	i := slices.Index(streams, used)
	copy(streams[i:], streams[i+1:])
	streams[len(streams)-1] = used
}

// recordClientRequest records that a client uses the store. For the next election timeout, the
// receivers of the store's snapshots keep to SnapshotBusyBytesPerTick.
func (s *snapshots) recordClientRequest() { s.busyUntil = s.ticks + uint64(s.cfg.ElectionTicks) }
