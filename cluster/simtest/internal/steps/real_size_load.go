package steps

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/ordered"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// loadWritersMin is the least number of concurrent puts with which a steadyLoad keeps its rate.
	loadWritersMin = 8
	// putSyncs is the number of consecutive syncs for which a put may wait. A transaction has two
	// phases, and each may find a sync in progress.
	putSyncs = 4
	// putElections bounds the time for one of its puts, in election timeouts. The slowest put meets
	// the crash of a leader, and then a split vote or a leader transfer.
	putElections = 15
)

// steadyLoad writes new keys at a fixed rate, and remembers the sizes of the acknowledged pairs.
type steadyLoad struct {
	state.Script
	// base is the prefix of all keys. They lie in one region at first.
	base string
	// prefix is the prefix of the current keys.
	prefix string
	// interval is the time between two puts.
	interval time.Duration
	// valueBytes is the size of the current values.
	valueBytes int
	// next is the time of the next put that no writer has claimed.
	next world.Time
	// puts counts the puts that have started.
	puts uint32
	// stopped makes the writers return.
	stopped bool

	// sizes holds the size of each acknowledged pair, by key.
	sizes ordered.Map[string, uint64]
	// acknowledged is the sum of these sizes.
	acknowledged uint64
	// lastKey is the key of the put that was acknowledged last.
	lastKey string
}

// newSteadyLoad returns a load on the keys that follow firstKey. It needs a rate before it starts.
func newSteadyLoad(sc state.Script, firstKey string) *steadyLoad {
	return &steadyLoad{Script: sc, base: firstKey + "load/", sizes: ordered.NewMap[string, uint64]()}
}

// offerBytes makes the load write large values at a rate in production bytes per second.
func (l *steadyLoad) offerBytes(rate uint64) {
	l.prefix = l.base + "a"
	l.valueBytes = l.Knobs.RealSize.ValueBytes
	l.interval = transferTime(uint64(l.valueBytes), rate/knobs.Scale)
	l.recordRate()
}

// offerSmallPuts makes the load write many small values to a range of their own, which starts
// within one region.
func (l *steadyLoad) offerSmallPuts() {
	l.prefix = l.base + "b"
	l.valueBytes = l.Knobs.RealSize.SmallValueBytes
	l.interval = time.Second / time.Duration(l.Knobs.RealSize.SmallPutsPerSecond)
	l.recordRate()
}

// recordRate records the current rate as an action.
func (l *steadyLoad) recordRate() {
	l.Note("starts to write %s after %q", l.String(), phrase.Key(l.prefix))
}

// String describes the current rate and the key order.
func (l *steadyLoad) String() string {
	perSecond := uint64(time.Duration(l.valueBytes) * time.Second / l.interval)
	return fmt.Sprintf("%s/s with %s keys", realBytes(perSecond), l.Knobs.RealSize.Order)
}

// start starts the writers. The returned function stops them, and waits for their last puts.
func (l *steadyLoad) start() (stop func()) {
	// On slow disks, the writers would otherwise limit the rate, and not the cluster.
	writers := max(loadWritersMin, int(putSyncs*l.Knobs.Disk.SyncMax/l.interval))
	wait := l.Spawn(cluster.ProbeNode, "load", writers, func(p world.Proc, _ int) { l.write(p) })
	return func() {
		l.stopped = true
		wait(l.Knobs.Elections(putElections) + state.DrainTimeout)
	}
}

// write is the loop of one writer. Puts that no writer was free for are omitted, so the load does
// not exceed its rate after a stall.
func (l *steadyLoad) write(p world.Proc) {
	kv := l.Cluster.KV(p, kvclient.Leader)
	for !l.stopped {
		due := max(l.next, p.Now())
		l.next = due.Add(l.interval)
		p.Sleep(due.Sub(p.Now()))

		key := l.nextKey()
		size := l.valueBytes
		// Each attempt has its own value, because an invariant treats a repeated value as a
		// repeated write.
		put := func() error { return kv.Put(context.Background(), key, randomBytes(p.Rand(), size)) }
		limit := l.Knobs.Elections(putElections)
		if err := state.RetryUntil(p, p.Now().Add(limit), put); err != nil {
			l.Violate(CheckSustainsLoad, "key %q cannot be written within %v under a load of %s: %v",
				phrase.Key(key), limit, l, err)
			return
		}
		l.sizes.Set(key, uint64(len(key)+size))
		l.acknowledged += uint64(len(key) + size)
		l.lastKey = key
	}
}

// nextKey returns a key that has not been written.
func (l *steadyLoad) nextKey() string {
	l.puts++
	n := l.puts
	switch l.Knobs.RealSize.Order {
	case knobs.Descending:
		n = math.MaxUint32 - n
	case knobs.Shuffled:
		n *= 0x9e3779b1 // an odd factor permutes the numbers, and this one spreads them evenly
	}
	return fmt.Sprintf("%s%08x", l.prefix, n)
}

// randomBytes returns n incompressible bytes.
func randomBytes(rng *rand.Rand, n int) string {
	b := make([]byte, 0, n+8)
	for len(b) < n {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64())
	}
	return string(b[:n])
}

// bytesIn returns the size of the acknowledged pairs in a region.
func (l *steadyLoad) bytesIn(g target.Region) (bytes uint64) {
	end := string(l.Cluster.UserKey(g.End))
	l.sizes.Ascend(string(l.Cluster.UserKey(g.Start)), func(key string, size uint64) bool {
		if end != "" && key >= end {
			return false
		}
		bytes += size
		return true
	})
	return bytes
}

// hotRegion returns the region of the latest acknowledged put.
func (l *steadyLoad) hotRegion() target.Region {
	return xslices.Find(l.Cluster.Regions(), func(g target.Region) bool {
		return len(g.End) == 0 || l.lastKey < string(l.Cluster.UserKey(g.End))
	})
}
