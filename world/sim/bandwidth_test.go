package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// arrival is the delivery of a message of some size.
type arrival struct {
	from, to world.NodeID
	bytes    int
	at       time.Duration
}

// requireArrivals sends the messages at time 0 and in order, between nodes that transmit 1,000 bytes
// per second, and requires that they arrive at the given times.
func requireArrivals(t *testing.T, prepare func(*World), want ...arrival) {
	t.Helper()
	w := newWorld(t, Config{Net: fixedLatency(), Bandwidth: 1000})
	var got []arrival
	for id := world.NodeID(1); id <= 3; id++ {
		addNode(t, w, id, nil, func(_ world.Time, in []world.Event, _ *world.Effects) {
			for _, e := range in {
				got = append(got, arrival{from: e.From.Node, to: id, bytes: len(e.Payload), at: w.Now().Sub(0)})
			}
		})
	}
	prepare(w)
	for _, a := range want {
		w.Forward(world.Addr{Node: a.from}, world.Addr{Node: a.to}, make([]byte, a.bytes))
	}
	w.Run(at(time.Hour))

	require.Len(t, got, len(want))
	for i, a := range want {
		require.InDelta(t, a.at, got[i].at, float64(3*segmentTime), "message %d", i)
		got[i].at = a.at
	}
	require.Equal(t, want, got)
}

func TestBandwidth(t *testing.T) {
	t.Parallel()
	const s = time.Second
	unchanged := func(*World) {}
	t.Run("a message delays later ones on its link", func(t *testing.T) {
		requireArrivals(t, unchanged, arrival{1, 2, 1000, s}, arrival{1, 2, 2000, 3 * s}, arrival{1, 2, 0, 3 * s})
	})
	t.Run("senders share the receiver", func(t *testing.T) {
		requireArrivals(t, unchanged, arrival{1, 3, 1000, 2 * s}, arrival{2, 3, 2000, 3 * s})
	})
	t.Run("receivers share the sender", func(t *testing.T) {
		requireArrivals(t, unchanged, arrival{1, 2, 1000, 2 * s}, arrival{1, 3, 2000, 3 * s})
	})
	t.Run("directions are independent", func(t *testing.T) {
		requireArrivals(t, unchanged, arrival{1, 2, 1000, s}, arrival{2, 1, 2000, 2 * s})
	})
	t.Run("the slower node sets the rate", func(t *testing.T) {
		requireArrivals(t, func(w *World) { w.SetBandwidth(2, 100) }, arrival{1, 2, 1000, 10 * s})
	})
	t.Run("a backlog drains when the limit ends", func(t *testing.T) {
		lift := func(w *World) {
			w.SetBandwidth(1, 0)
			w.After(s, func() { w.SetBandwidth(2, 0) })
		}
		requireArrivals(t, lift, arrival{1, 2, 5000, s}, arrival{1, 2, 4000, s})
	})
}

// TestSmallMessagesUseBandwidth checks the rate of messages that are shorter than a segment.
func TestSmallMessagesUseBandwidth(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency(), Bandwidth: 1000})
	received := 0
	addNode(t, w, 3, nil, func(_ world.Time, in []world.Event, _ *world.Effects) { received += len(in) })
	for i := range 4000 {
		w.Forward(world.Addr{Node: world.NodeID(1 + i%2)}, world.Addr{Node: 3}, []byte{0})
	}
	w.Run(at(2 * time.Second))
	require.InDelta(t, 2000, received, 5)
}

// meteredDisk is a memDisk that reports the bytes written to it.
type meteredDisk struct {
	memDisk
	written uint64
}

func (d *meteredDisk) WrittenBytes() uint64 { return d.written }

// TestSyncTimeGrowsWithBytes checks that each fsync is charged for the bytes since the previous one.
func TestSyncTimeGrowsWithBytes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Disk: DiskConfig{Bandwidth: 1000}})
	disk := &meteredDisk{written: 1 << 20} // predates the world
	sizes := []uint64{1000, 0, 3000}
	var synced []time.Duration
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) > 0 {
			synced = append(synced, w.Now().Sub(0).Round(time.Second))
		}
		if i := len(synced); i < len(sizes) {
			disk.commit(sizes[i])
			disk.written += sizes[i]
			out.Sync(0, nil)
		}
	})
	w.Run(at(time.Hour))
	require.Equal(t, []time.Duration{time.Second, time.Second, 4 * time.Second}, synced)
}
