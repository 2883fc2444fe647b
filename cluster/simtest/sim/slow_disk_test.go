package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// delayPatterns holds disks that no leader should stay on.
var delayPatterns = map[string]world.DiskFault{
	"constant":   {Slow: 300 * time.Millisecond},
	"mild":       {Slow: 60 * time.Millisecond},
	"every 40th": {Slow: time.Second, Every: 40},
	"long stall": {Slow: 3800 * time.Millisecond, Every: 60},
	"bursts":     {Slow: 400 * time.Millisecond, Burst: 2 * time.Second, Calm: 5 * time.Second},
	"growing":    {Slow: 300 * time.Millisecond, Ramp: 40 * time.Second},
	"heavy tail": {Slow: 600 * time.Millisecond, HeavyTail: true},
}

// diskTrial is a cluster of three stores and three members of PD under a light load. Five of its
// six regions hibernate.
type diskTrial struct {
	*Sim
	t *testing.T
	// elections counts the elections of regions and of PD.
	elections int
	// isIdle ends the load.
	isIdle bool
}

func newDiskTrial(t *testing.T, options ...func(*cluster.Config)) *diskTrial {
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.ReliableNet(), Disk: worldsim.DefaultDisk()})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.PDs, cfg.Clients = 3, 3, 1
	cfg.PD.Tick = cfg.Store.TickInterval
	cfg.PD.BusyPercent = 0 // PD spreads even these few leaders
	for _, key := range "bcdef" {
		cfg.SplitKeys = append(cfg.SplitKeys, []byte{byte(key)})
	}
	for _, apply := range options {
		apply(&cfg)
	}
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	trial := &diskTrial{Sim: c, t: t}
	w.Go(cluster.FirstClient, "load", func(p world.Proc) {
		for client := c.Client(p); !trial.isIdle; p.Sleep(time.Second) {
			_, _ = client.Put([]byte("a"), []byte("1"))
			_, _ = client.Timestamp()
		}
	})
	trial.wait(15 * time.Second) // for PD to balance the leaders
	event.On(&c.cfg.Store.Events.Elected, func(event.Elected) { trial.elections++ })
	event.On(&c.cfg.PD.Events.Elected, func(event.Elected) { trial.elections++ })
	return trial
}

func (d *diskTrial) wait(length time.Duration) { d.World.Run(d.Now().Add(length)) }

func (d *diskTrial) inject(fault world.DiskFault, nodes ...world.NodeID) {
	for _, n := range nodes {
		require.NoError(d.t, d.InjectDiskFault(n, fault))
	}
}

func (d *diskTrial) leadersOn(store world.NodeID) int {
	return xslices.Count(d.Regions(), func(r target.Region) bool { return r.Leader == store })
}

// TestLeadersLeaveBadDisk checks that a store and PD's leader hand over, that no leader returns
// while the disks stay bad, and that leaders return to the store afterward.
func TestLeadersLeaveBadDisk(t *testing.T) {
	t.Parallel()
	for name, fault := range delayPatterns {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDiskTrial(t)
			store, member := d.Regions()[0].Leader, d.PDLeader()
			d.inject(fault, store, member)
			d.wait(30 * time.Second)
			require.Zero(t, d.leadersOn(store))
			require.NotEqual(t, member, d.PDLeader())

			d.wait(5 * time.Second) // for PD to balance the other stores
			d.elections = 0
			d.wait(45 * time.Second)
			require.Zero(t, d.elections)
			require.Equal(t, []uint64{uint64(member)}, d.PD().SlowMembers())

			d.inject(world.DiskFault{}, slices.Concat(d.Stores(), d.PDs())...)
			d.wait(40 * time.Second)
			require.NotZero(t, d.leadersOn(store))
			require.Empty(t, d.PD().SlowMembers())
		})
	}
}

func TestLeadersStayOnEquallyBadDisks(t *testing.T) {
	t.Parallel()
	for name, fault := range delayPatterns {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDiskTrial(t)
			d.inject(fault, slices.Concat(d.Stores(), d.PDs())...)
			d.wait(35 * time.Second)
			d.inject(world.DiskFault{}, slices.Concat(d.Stores(), d.PDs())...)
			d.wait(35 * time.Second)
			require.Zero(t, d.elections)
		})
	}
}

// TestProbesEndInIdleCluster checks that probes do not sustain themselves. A report to PD waits for
// a pending probe with a barrier of its own, which must not count as a use of the disk.
func TestProbesEndInIdleCluster(t *testing.T) {
	t.Parallel()
	d := newDiskTrial(t, func(cfg *cluster.Config) { cfg.Store.HibernateReportTicks = 50 })
	d.inject(delayPatterns["constant"], d.Stores()...)
	d.wait(5 * time.Second)
	d.isIdle = true
	d.wait(2 * time.Minute)

	before := xslices.Sum(d.Stores(), d.DiskOperationsAffected)
	d.wait(5 * time.Second)
	require.Equal(t, before, xslices.Sum(d.Stores(), d.DiskOperationsAffected))
}

func TestLeadersStayAfterHiccup(t *testing.T) {
	t.Parallel()
	d := newDiskTrial(t)
	d.inject(world.DiskFault{Slow: 3 * time.Second, Every: 1e6}, d.Regions()[0].Leader, d.PDLeader())
	d.wait(45 * time.Second)
	require.EqualValues(t, 2, xslices.Sum(slices.Concat(d.Stores(), d.PDs()), d.DiskOperationsAffected))
	require.Zero(t, d.elections)
}
