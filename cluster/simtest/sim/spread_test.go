package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// loadTrial is a cluster whose stores have little processor time, under gets and a few puts of random keys.
type loadTrial struct {
	*Sim
	// served counts the successful calls.
	served int
}

// newLoadTrial starts a cluster of three stores with one region.
func newLoadTrial(t *testing.T) *loadTrial {
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.ReliableNet(), Disk: worldsim.DefaultDisk()})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.Clients = 3, 1
	cfg.Store.TrafficInterval = time.Second
	cfg.Store.RegionSplitBytes = 96 << 20
	cfg.Store.LoadSplitRequests, cfg.Store.LoadSplitTicks = 10, 10
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	w.Run(c.Now().Add(5 * time.Second))
	trial := &loadTrial{Sim: c}
	trial.throttle()
	return trial
}

// addClients starts clients that pause between their calls.
func (l *loadTrial) addClients(n int, pause time.Duration) {
	for range n {
		l.World.Go(cluster.FirstClient, "load", func(p world.Proc) {
			for client := l.Client(p); ; p.Sleep(pause) {
				var err error
				if key := fmt.Appendf(nil, "k%04d", p.Rand().IntN(10_000)); p.Rand().IntN(50) == 0 {
					_, err = client.Put(key, key)
				} else {
					_, _, _, err = client.Get(key)
				}
				if err == nil {
					l.served++
				}
			}
		})
	}
}

// throttle makes each turn and each event of a store take time.
func (l *loadTrial) throttle() {
	for _, store := range l.Stores() {
		l.World.SetWorkCost(store, time.Millisecond)
	}
}

// rateAfter waits, and then returns the calls per second.
func (l *loadTrial) rateAfter(wait time.Duration) float64 {
	const window = 4 * time.Second
	l.World.Run(l.Now().Add(wait))
	l.served = 0
	l.World.Run(l.Now().Add(window))
	return float64(l.served) / window.Seconds()
}

func (l *loadTrial) leadingStores() int {
	return len(xslices.SortedSet(xslices.Map(l.Regions(), func(r target.Region) world.NodeID { return r.Leader })))
}

// TestSaturatedClusterGainsFromNewStores keeps the number of clients per store, and thus their latency.
func TestSaturatedClusterGainsFromNewStores(t *testing.T) {
	t.Parallel()
	const clients = 80
	l := newLoadTrial(t)
	l.addClients(clients, 0)
	ofThree := l.rateAfter(16 * time.Second)
	require.Equal(t, 3, l.leadingStores())

	for range 3 {
		_, err := l.AddEmptyStore()
		require.NoError(t, err)
	}
	l.throttle()
	l.addClients(clients, 0)
	ofSix := l.rateAfter(20 * time.Second)
	t.Logf("three stores serve %.0f calls per second, and six %.0f, in %d regions", ofThree, ofSix, len(l.Regions()))
	require.GreaterOrEqual(t, ofSix, 1.6*ofThree)
}

func TestLoadIsNotSpreadWhileItsStoreHasRoom(t *testing.T) {
	t.Parallel()
	l := newLoadTrial(t)
	l.addClients(4, 100*time.Millisecond)
	require.Greater(t, l.rateAfter(20*time.Second), 2*float64(l.cfg.Store.LoadSplitRequests))
	require.Len(t, l.Regions(), 1)
}
