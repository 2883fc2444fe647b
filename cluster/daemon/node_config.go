package daemon

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

const (
	// defaultTick yields election timeouts of 1 to 2 seconds.
	defaultTick = 100 * time.Millisecond
	// scheduleTicks is PD's default scheduling interval, in ticks.
	scheduleTicks = 5
	// firstStoresMax is the number of stores that a new cluster awaits at most.
	firstStoresMax = 3
	// leasePromise is how long a store refuses to vote after a message from a leader. Leases depend
	// on this duration, so it is the same for all stores regardless of their settings. It fits into
	// the default election timeout down to a tick of 20 ms.
	leasePromise = 180 * time.Millisecond
)

// ClusterConfig returns the part of a node's configuration that depends only on its settings, which
// must have passed [Settings.Complete], and on the size of its disk. Every tunable value belongs
// here, where -set overrides it, and where a test compares it with the value that the simulation
// uses.
func (s *Settings) ClusterConfig() cluster.Config {
	c := s.defaultConfig()
	_ = s.Overrides.apply(&c, s.Role) // Complete reports the errors
	c.Replicas = c.PD.Replicas
	return c
}

// tick returns the node's Raft tick interval.
func (s *Settings) tick() time.Duration {
	if tick, err := time.ParseDuration(s.Overrides[s.Role.TickTunable()]); err == nil {
		return tick
	}
	return defaultTick
}

// defaultConfig returns the configuration that the overrides change. Some defaults follow the tick.
func (s *Settings) defaultConfig() cluster.Config {
	tick := s.tick()
	c := cluster.DefaultConfig()
	c.Stores = cluster.StoresMax

	// The rates of snapshots per second do not depend on the tick.
	scale := float64(tick) / float64(c.Store.TickInterval)
	c.Store.SnapshotBytesPerTick = int(scale * float64(c.Store.SnapshotBytesPerTick))
	c.Store.SnapshotBusyBytesPerTick = int(scale * float64(c.Store.SnapshotBusyBytesPerTick))
	c.Store.TickInterval = tick
	size := diskSize(s.Data)
	c.Store.CapacityBytes = cmp.Or(s.Capacity, size)
	c.Store.ReserveBytes = reserveBytes(size)
	c.Store.MeasureSizes = true
	c.Store.Txn = s.API == region.APITxn
	// A store keeps the promise on which the leases of others depend, although it uses none by default.
	c.Store.QuorumReads = true
	c.Store.LeaseReads = true
	c.Store.LeasePromise = leasePromise

	c.PD.Settings = pd.DefaultSettings()
	c.PD.Join = s.Join
	c.PD.Rebuild = s.Rebuild
	c.PD.BootstrapDelay = defaultBootstrapDelay
	c.PD.Tick = tick
	c.PD.ScheduleEvery = scheduleTicks * tick
	return c
}

// config returns the ClusterConfig, completed with the node's addresses, clock and log.
func (n *node) config() cluster.Config {
	c := n.ClusterConfig()
	c.PDNodes = n.pdMembers()
	c.PD.Addresses = n.pdAddrs
	c.PD.InitialCluster = n.initialCluster
	c.PD.OtherCluster = n.callers.otherCluster
	c.PD.FirstStores = n.firstStores(c.PD.Replicas)
	c.PD.RunsOnCopy, c.Store.RunsOnCopy = n.runsOnCopy.Load(), n.runsOnCopy.Load()

	began := time.Now()
	c.PD.ClockOrigin = time.Duration(began.UnixNano())
	j := journal.New(func() world.Time { return world.Time(time.Since(began)) }, n.logLine)

	// The subscribers run on the node's event loop.
	stores := &event.Bus{}
	pds := &pd.Events{}
	c.Store.Events = stores
	c.PD.Events = pds
	j.Listen(stores, pds, func(world.NodeID) string { return n.name() })
	event.On(&pds.PeerRemoved, func(event.PeerRemoved) { n.stopAsRemoved() })
	event.On(&pds.Fenced, func(event.Fenced) { n.stopAsFenced() })
	event.On(&stores.StoreRemoved, func(event.StoreRemoved) { n.stopAsRemoved() })
	event.On(&stores.PDMembersLearned, func(e event.PDMembersLearned) { n.receivedMembers.Store(e.Members) })
	event.On(&stores.VersionAdopted, n.onVersionAdopted)
	event.On(&pds.VersionAdopted, n.onVersionAdopted)
	event.On(&stores.Diverged, n.onDiverged)
	event.On(&pds.Diverged, n.onMemberDiverged)
	c.Store.KeepsPeer = n.keepsDiverged
	c.OnIncompatible = func(_ world.NodeID, err error) { n.stopIncompatible(err) }
	c.StopIfOutdated = true
	event.On(&stores.Load, func(e event.Load) { n.counts.load = e })

	c.Labels = n.storeLabels
	return c
}

// firstStores returns the stores that together create a cluster with the given number of replicas: the
// lowest in -stores, or else stores 1, 2 and 3. A PD of fewer members needs fewer of the latter.
func (s *Settings) firstStores(replicas int) []uint64 {
	ids := xslices.Map(s.configuredTopology().Stores, func(at NodeAddrs) uint64 { return at.ID })
	// A new cluster begins at the oldest version, which excludes some IDs.
	ids = slices.DeleteFunc(ids, func(id uint64) bool { return wire.OldestVersionForStore(id) > version.Oldest })
	if len(ids) == 0 {
		ids = []uint64{1, 2, 3}[:min(len(s.PD), firstStoresMax)]
	}
	slices.Sort(ids)
	return ids[:min(len(ids), replicas, firstStoresMax)]
}

// storeLabels returns the labels with which the store registers.
func (s *Settings) storeLabels(world.NodeID) []store.Label {
	// Other nodes discover the store's addresses in its labels.
	labels := []store.Label{
		{Key: peersLabel, Value: s.Advertise},
		{Key: region.ClientsLabel, Value: s.AdvertiseClients},
	}
	for _, l := range s.Labels {
		key, value, _ := strings.Cut(l, "=")
		labels = append(labels, store.Label{Key: key, Value: value})
	}
	return labels
}

// diskSize returns the size in bytes of the file system that holds dir or will hold it, or 0 if it
// is unknown.
func diskSize(dir string) uint64 {
	var st syscall.Statfs_t
	err := syscall.Statfs(dir, &st)
	if parent := filepath.Dir(dir); errors.Is(err, syscall.ENOENT) && parent != dir {
		return diskSize(parent)
	}
	if err != nil {
		return 0
	}
	return st.Blocks * uint64(st.Bsize)
}

const (
	// reserveDivisor makes a store reserve 1/reserveDivisor of its disk, within the bounds below.
	reserveDivisor = 20
	// reserveBytesMin covers the memtables, the entries in flight, and a small compaction.
	reserveBytesMin = 128 << 20
	// reserveBytesMax covers the largest compactions.
	reserveBytesMax = 1 << 30
	// reserveDivisorMin leaves most of a tiny disk to the data.
	reserveDivisorMin = 3
)

// reserveBytes returns the free space at which a store stops adding data, given the size of its
// disk, which is 0 if it is unknown.
func reserveBytes(diskBytes uint64) uint64 {
	if diskBytes == 0 {
		return reserveBytesMin
	}
	return min(max(diskBytes/reserveDivisor, reserveBytesMin), reserveBytesMax, diskBytes/reserveDivisorMin)
}
