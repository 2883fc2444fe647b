package daemon

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"

	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// scheduleTicks is PD's scheduling interval, in ticks.
const scheduleTicks = 5

// leasePromise is how long a store refuses to vote after a message from a leader. Leases depend
// on this duration, so it is the same for all stores regardless of their settings. It is
// shorter than the election timeout even when the tick is tickMin.
const leasePromise = 180 * time.Millisecond

// ClusterConfig returns the part of a node's configuration that depends only on its settings, which
// must have passed [Settings.Complete], and on the size of its disk. Every tunable value belongs here,
// where -set overrides it, and where a test compares it with the value that the simulation uses.
func (s *Settings) ClusterConfig() cluster.Config {
	c := cluster.DefaultConfig()
	c.Stores = cluster.StoresMax

	c.Store.TickInterval = s.Tick
	size := diskSize(s.Data)
	c.Store.CapacityBytes = cmp.Or(s.Capacity, size)
	c.Store.ReserveBytes = reserveBytes(size)
	c.Store.MeasureSizes = true
	c.Store.Txn = s.API == region.APITxn
	// A store keeps the promise on which the leases of others depend, even if it serves no lease
	// reads itself.
	c.Store.LeaseReads = true
	c.Store.LeasePromise = leasePromise
	c.Store.QuorumReads = !s.LeaseReads
	if s.Role == Store {
		s.Snapshots.apply(&c.Store, s.Tick)
	}

	c.PD.Join = s.Join
	c.PD.Rebuild = s.Rebuild
	c.PD.Tick = s.Tick
	c.PD.ScheduleEvery = scheduleTicks * s.Tick
	if s.Role == RolePD {
		c.PD.BootstrapDelay = s.BootstrapDelay
		c.PD.Replicas = s.Replicas
		c.PD.GCLifeTime = s.GCLifeTime
		c.PD.StoreDownAfter = s.DownAfter
		c.PD.OperatorsPerStoreMax = s.MovesPerStore
		c.PD.Merging = s.Merging
	}

	_ = s.Overrides.apply(&c, s.Role) // Complete reports the errors
	c.Replicas = c.PD.Replicas
	return c
}

// config returns the ClusterConfig, completed with the node's addresses, clock and log.
func (n *node) config() cluster.Config {
	c := n.ClusterConfig()
	c.PDNodes = n.pdMembers()
	c.PD.Addresses = n.pdAddrs
	c.PD.InitialCluster = n.initialCluster
	c.PD.OtherCluster = n.callers.otherCluster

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
	c.OnIncompatible = func(_ world.NodeID, err error) { n.stopIncompatible(err) }
	c.StopIfOutdated = true
	event.On(&stores.Load, func(e event.Load) { n.counts.load = e })

	c.Labels = n.storeLabels
	return c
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

// These flags are named after the settings of TiKV's PD.
const (
	mergeSizeFlag     = "max-merge-region-size"
	mergeKeysFlag     = "max-merge-region-keys"
	mergeIntervalFlag = "split-merge-interval"
)

// RegisterMerging sets m to the defaults, and adds the flags that change it to fs.
func RegisterMerging(fs *flag.FlagSet, m *pd.Merging) {
	*m = pd.DefaultSettings().Merging
	fs.Var((*byteSize)(&m.RegionBytesMax), mergeSizeFlag,
		"`size` up to which a region is merged into a neighbor, with a unit (0: never merge)")
	fs.Uint64Var(&m.RegionKeysMax, mergeKeysFlag, m.RegionKeysMax,
		"`number` of keys up to which a region is merged into a neighbor (0: never merge)")
	fs.DurationVar(&m.SplitInterval, mergeIntervalFlag, m.SplitInterval,
		"time after a split, or after the election of a PD leader, during which regions are not merged")
}

// checkMerging returns an error if the flags of [RegisterMerging] have invalid values.
func (s *Settings) checkMerging() error {
	if s.Merging.SplitInterval < 0 {
		return fmt.Errorf("%s = %v: want 0 or more", mergeIntervalFlag, s.Merging.SplitInterval)
	}
	return pd.Settings{Merging: s.Merging, Stores: s.ClusterConfig().Store.Stores}.CheckMerging()
}

// AddMergeSettings adds the values of the flags of [RegisterMerging] to a settings file's values.
func AddMergeSettings(settings map[string]any, m pd.Merging) {
	settings[mergeSizeFlag] = fmt.Sprintf("%dB", m.RegionBytesMax)
	settings[mergeKeysFlag] = m.RegionKeysMax
	settings[mergeIntervalFlag] = m.SplitInterval.String()
}

// byteSize is a flag value that holds a number of bytes, written with a unit, such as 20MiB.
type byteSize uint64

// String implements flag.Value.
func (b *byteSize) String() string { return humanize.IBytes(uint64(*b)) }

// Set rejects a nonzero number without a unit, which means MiB in TiKV but bytes in -capacity.
func (b *byteSize) Set(text string) error {
	n, err := humanize.ParseBytes(text)
	endsInUnit := text != "" && unicode.IsLetter(rune(text[len(text)-1]))
	if err != nil || (n != 0 && !endsInUnit) {
		return errors.New("want a size with a unit, such as 20MiB, or 0")
	}
	*b = byteSize(n)
	return nil
}

// snapshotRateMin is the lowest rate limit of snapshots. A store sends a chunk every few ticks
// whatever its limit, so it could not keep a lower one.
const snapshotRateMin = 1 << 20

// SnapshotLimits limits the snapshots with which a store copies replicas.
type SnapshotLimits struct {
	// Rate is the number of bytes per second that the store sends in all its snapshots together.
	Rate uint64
	// BusyRate is the number of bytes per second that the store receives from stores that serve
	// clients.
	BusyRate uint64
	// Sending is the number of snapshots that the store sends at a time.
	Sending int
	// Receiving is the number of snapshots that the store receives at a time.
	Receiving int
}

// register sets l to the defaults, and adds the flags that change it to fs.
func (l *SnapshotLimits) register(fs *flag.FlagSet) {
	def := store.DefaultConfig()
	l.Rate = uint64(def.SnapshotBytesPerTick) * uint64(time.Second/def.TickInterval)
	fs.Var((*byteSize)(&l.Rate), "snapshot-rate",
		"`size` that the store may send per second to copy replicas, with a unit")
	l.BusyRate = uint64(def.SnapshotBusyBytesPerTick) * uint64(time.Second/def.TickInterval)
	fs.Var((*byteSize)(&l.BusyRate), "snapshot-busy-rate",
		"`size` that the store may receive per second from stores that are serving clients, with a unit")
	fs.IntVar(&l.Sending, "snapshots-sending", def.SnapshotsSendingMax,
		"`number` of snapshots that the store sends at a time")
	fs.IntVar(&l.Receiving, "snapshots-receiving", def.SnapshotsReceivingMax,
		"`number` of snapshots that the store receives at a time")
}

// check returns an error for each invalid limit.
func (l SnapshotLimits) check() error {
	var errs []error
	if l.Rate < snapshotRateMin {
		errs = append(errs, fmt.Errorf("snapshot-rate = %v: want %v or more",
			(*byteSize)(&l.Rate), new(byteSize(snapshotRateMin))))
	}
	if l.BusyRate < snapshotRateMin {
		errs = append(errs, fmt.Errorf("snapshot-busy-rate = %v: want %v or more",
			(*byteSize)(&l.BusyRate), new(byteSize(snapshotRateMin))))
	}
	if l.Sending < 1 || l.Sending > store.SnapshotsSendingMax {
		errs = append(errs, fmt.Errorf("snapshots-sending = %d: want 1 to %d", l.Sending, store.SnapshotsSendingMax))
	}
	if l.Receiving < 1 {
		errs = append(errs, fmt.Errorf("snapshots-receiving = %d: want 1 or more", l.Receiving))
	}
	return errors.Join(errs...)
}

// apply sets the limits in the configuration of a store with the given tick interval.
func (l SnapshotLimits) apply(c *store.Config, tick time.Duration) {
	c.SnapshotBytesPerTick = int(float64(l.Rate) * tick.Seconds())
	c.SnapshotBusyBytesPerTick = int(float64(l.BusyRate) * tick.Seconds())
	c.SnapshotsSendingMax = l.Sending
	c.SnapshotsReceivingMax = l.Receiving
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
