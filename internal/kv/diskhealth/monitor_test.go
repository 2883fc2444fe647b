package diskhealth

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

const (
	tick = 100 * time.Millisecond
	fast = time.Millisecond
	slow = 90 * time.Millisecond
)

// node is a monitor whose peers report constant delays.
type node struct {
	*Monitor
	now world.Time
	// peerMillis holds the delays of the peers, whose IDs are the indexes.
	peerMillis []uint32
	// probes is the result of the last tick.
	probes Probes
}

func newNode(peerMillis ...uint32) *node {
	return &node{Monitor: NewMonitor(tick, 10), peerMillis: peerMillis}
}

// run ticks for some seconds, and calls use before each tick.
func (n *node) run(seconds int, use func()) {
	for range 10 * seconds {
		use()
		for id, millis := range n.peerMillis {
			n.OnReport(uint64(id), &ordealpb.PDPacket{SyncMillis: millis})
		}
		n.now = n.now.Add(tick)
		n.probes = n.Tick(n.now, false /* isBusy */)
	}
}

// sync makes a sync of the given duration in each tick.
func (n *node) sync(seconds int, wait time.Duration) { n.run(seconds, func() { n.OnSynced(wait) }) }

func TestHalfOfThePeersMustBeFaster(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		peerMillis []uint32
		want       bool
	}{
		{peerMillis: nil},
		{peerMillis: []uint32{0, 0}},
		{peerMillis: []uint32{30, 30}},
		{peerMillis: []uint32{1, 90, 90, 90}},
		{peerMillis: []uint32{1, 90}, want: true},
		{peerMillis: []uint32{1, 0}, want: true},
	} {
		n := newNode(c.peerMillis...)
		n.sync(WindowPeriods, slow)
		require.Equal(t, c.want, n.IsSlow(), "%v", c.peerMillis)
		require.Equal(t, c.want, n.Prefers(0), "%v", c.peerMillis)
		require.False(t, n.Prefers(1), "%v", c.peerMillis)
	}
}

func TestFastSyncsDoNotHideSlowReads(t *testing.T) {
	t.Parallel()
	n := newNode(1)
	n.run(WindowPeriods, func() {
		n.OnSynced(fast)
		n.OnRead(slow)
	})
	require.True(t, n.IsSlow())
	require.True(t, n.probes.Read)
}

func TestSilenceIsNoRecovery(t *testing.T) {
	t.Parallel()
	n := newNode(1)
	n.sync(WindowPeriods, slow)
	n.run(3*WindowPeriods, func() {})
	require.True(t, n.IsSlow())
}

func TestRelapseDelaysRecovery(t *testing.T) {
	t.Parallel()
	n := newNode(1)
	for _, isRelapse := range []bool{false, true} {
		n.sync(WindowPeriods, slow)
		require.True(t, n.IsSlow())
		n.sync(WindowPeriods, fast)
		require.Equal(t, isRelapse, n.IsSlow())
	}
	n.sync(WindowPeriods, fast)
	require.False(t, n.IsSlow())
}

func TestProbesOfEquallySlowDisksEnd(t *testing.T) {
	t.Parallel()
	n := newNode(90)
	n.sync(1, slow)
	require.True(t, n.probes.Sync)
	n.run(WindowPeriods, func() {
		if n.probes.Sync {
			n.OnSynced(slow)
		}
	})
	require.Zero(t, n.probes)
}
