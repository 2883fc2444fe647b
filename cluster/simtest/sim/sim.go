package sim

import (
	"bytes"
	"cmp"
	"io"
	"path"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/admin"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// adminTimeout bounds one admin call that a nemesis makes.
const adminTimeout = 500 * time.Millisecond

// Sim is a cluster in a simulated world. It is not safe for concurrent use: call its methods from
// the world's procs, or between runs of the world.
//
// Its state is divided among components. Each component changes only its own fields and the
// machines of the stores, and calls the other components through its pointer to the Sim. The
// components are embedded, so that a nemesis finds their methods as capabilities of the Sim. Two
// components must not declare the same method, which Go would then omit from the Sim.
type Sim struct {
	base
	// cfg describes the cluster. Its PDNodes follow PD's membership.
	cfg cluster.Config
	// UsedKeys, if not nil, bounds the keys of the workload. Faults prefer the regions that have
	// any.
	UsedKeys *world.KeyRange
	// OnReadBack, if not nil, makes the transactional clients of the workload read back some of
	// their writes. It is called after each read; missed is set if the read did not see the write.
	OnReadBack func(key []byte, missed bool)
	// OnOutdatedAddress, if not nil, is called whenever a client calls a store at a former address.
	// calls counts such calls since that client last tried to look the store up.
	OnOutdatedAddress func(store world.NodeID, calls int)
	// OnFailedRestart, if not nil, is called if a node with a sound disk does not start after a
	// crash or an error at a file operation. crash describes that operation.
	OnFailedRestart func(node world.NodeID, crash string, err error)
	// OnWrongDisk, if not nil, is called after a store was started on a copy of the disk of owner,
	// which it must refuse.
	OnWrongDisk func(store, owner world.NodeID, refused bool)
	// watcher, if not nil, is told whenever a node starts or stops.
	watcher *target.NodeWatcher
	// sharedAddresses is the transport of the first client that shares its routes, or nil.
	sharedAddresses *addressCaller

	// storeSet holds the stores, with their disks and engines.
	storeSet
	// pdGroup holds PD's members and changes its membership.
	pdGroup
	replacements
	reconfigurations
	// damage corrupts and destroys disks, and tracks whether the cluster has repaired the loss.
	damage
	machineFaults
	failpoints
	// fileCrashes crashes stores at the file operations of their disks.
	fileCrashes
	// fileErrors makes single file operations of stores and PD members fail.
	fileErrors
	// conditions lets a nemesis wait until a node reaches a coverage state.
	conditions
	// clientSteps lets a nemesis wait until a client makes a certain call.
	clientSteps
	// messageFilter garbles, drops and holds back selected messages.
	messageFilter
	// changeFeed reports the changes of regions.
	changeFeed
	// heldWork holds back the application of entries, and background tasks.
	heldWork
	// workCosts makes the work of stores take time.
	workCosts
	// confChanges tracks the membership changes that may still take effect.
	confChanges
	// comparisons checks each node's memory against what it would load from its disk.
	comparisons
	// audits checks each store's memory against itself.
	audits
}

// base provides the capabilities that need no state of the components. It embeds them one level
// deeper than the components, so that a component's method, such as Pause, overrides the one here.
type base struct {
	// World provides the capabilities that need no knowledge of the cluster, such as network
	// partitions.
	*worldsim.World
	// Admin provides the capabilities that need only a client.
	*admin.Admin
}

// New adds the nodes of a cluster to w. Call [Sim.Start] to bootstrap the cluster. The cluster
// subscribes to cfg's event buses, which it creates if they are nil. Subscribers that were added
// earlier see each event first.
func New(w *worldsim.World, cfg cluster.Config) (*Sim, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	c := &Sim{base: base{World: w}, cfg: cfg}
	c.storeSet = storeSet{sim: c}
	c.pdGroup = pdGroup{sim: c, fencedPDs: map[world.NodeID]bool{}}
	c.replacements = replacements{sim: c}
	c.reconfigurations = reconfigurations{sim: c, changes: map[world.NodeID][]cluster.Change{}}
	c.damage = damage{sim: c}
	c.workCosts = workCosts{sim: c}
	c.machineFaults = machineFaults{sim: c, failedOps: map[world.NodeID]uint64{}}
	c.failpoints = failpoints{sim: c}
	c.fileCrashes = fileCrashes{sim: c, hits: map[string]uint64{}}
	c.fileErrors = fileErrors{sim: c, log: simdisk.NewFileErrors()}
	c.conditions = conditions{sim: c}
	c.clientSteps = clientSteps{sim: c, lastCall: map[callShape]world.Time{}}
	c.messageFilter = messageFilter{sim: c}
	c.confChanges = confChanges{sim: c, inFlight: map[uint64]int{}, expires: map[uint64]world.Time{}}
	c.comparisons = comparisons{sim: c, compared: map[world.NodeID]comparison{}}
	c.audits = audits{sim: c}

	c.changeFeed = changeFeed{sim: c, regions: map[uint64]*regionChanges{}}
	c.subscribe()
	c.Admin = admin.New(admin.Config{
		FindRegion: func(_ world.Proc, id uint64) *metapb.Region { return c.region(id) },
		PDMembers:  c.pdMembersLeaderFirst,
		Timeout:    adminTimeout,
		Replies:    &c.cfg.Store.Events.AdminReplied,
		SplitEmpty: len(cfg.SplitKeys) >= manyRegions,
		Txn:        cfg.Store.Txn,
	})
	w.OnPower(c.onPower)
	w.OnCrash(c.onCrash)
	w.OnTurn(c.publishRequests)
	w.OnDeparture(c.publishDeparture)

	for _, id := range cfg.PDIDs() {
		if err := c.addPD(id, false /* join */); err != nil {
			return nil, err
		}
	}
	for range cfg.Stores {
		if _, err := c.AddEmptyStore(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// subscribe subscribes to the events of all nodes, after any existing subscribers.
func (c *Sim) subscribe() {
	c.cfg.Store.Events = cmp.Or(c.cfg.Store.Events, &event.Bus{})
	c.cfg.PD.Events = cmp.Or(c.cfg.PD.Events, &pd.Events{})
	stores := c.cfg.Store.Events
	pds := c.cfg.PD.Events
	event.On(&stores.Quarantined, c.countQuarantined)

	// A change of a peer's range or existence makes its store due for a comparison of memory and
	// disk, and for an inspection of its data.
	reshaped := func(n world.NodeID) {
		c.markChanged(n)
		c.store(n).inspectIn = 0
	}
	event.On(&stores.RegionChanged, func(e event.RegionChanged) { reshaped(e.Store) })
	event.On(&stores.PeerDestroyed, func(e event.PeerDestroyed) { reshaped(e.Store) })
	event.On(&stores.SnapshotApplied, func(e event.SnapshotApplied) { c.store(e.Store).inspectIn = 0 })
	event.On(&stores.Quarantined, func(e event.Quarantined) { c.markChanged(e.Store) })
	event.On(&pds.Applied, func(e event.Applied) { c.markChanged(e.Store) })

	event.On(&stores.Load, c.recordDiskStall)
	event.On(&stores.PDMembersLearned, c.recordPDMembers)
	c.subscribeAudits(stores)
	c.subscribeChanges(stores, pds)
	event.On(&stores.RegistrationRefused, c.onRegistrationRefused)
	event.On(&stores.Reached, func(e event.Reached) {
		match := target.Match{Store: e.Store, Region: e.Region, Other: e.Other}
		c.notifyWaiters(target.Condition{State: e.State}, match)
	})
	event.On(&pds.Reached, func(e event.Reached) {
		c.notifyWaiters(target.Condition{State: e.State}, target.Match{Region: e.Region})
	})
}

// newDisk returns an empty disk for a node, whose changes are published on bus.
func (c *Sim) newDisk(id world.NodeID, bus *event.Bus) *simdisk.Disk {
	disk := simdisk.New()
	disk.Observe(diskPublisher{node: id, bus: bus})
	disk.Rand = c.World.NewRand("disk", id)
	return disk
}

// disk returns the disk of a store or a PD member, or nil.
func (c *Sim) disk(id world.NodeID) *simdisk.Disk {
	if s := c.store(id); s != nil {
		return s.disk
	}
	return c.pdDisk(id)
}

// DiskProbes returns the number of commits with which stores or PD members have only probed their
// disks.
func (c *Sim) DiskProbes(nodes []world.NodeID) uint64 {
	return xslices.Sum(xslices.Map(nodes, c.disk), (*simdisk.Disk).Touches)
}

// NodeFiles yields the files on the disks of the stores and of PD, as harness.NodeFiles specifies.
func (c *Sim) NodeFiles(yield func(path string, content io.Reader) bool) {
	for _, n := range c.Nodes() {
		disk := c.disk(n.ID)
		if disk == nil {
			continue
		}
		for name, content := range disk.Files {
			if !yield(path.Join(n.Name, name), bytes.NewReader(content)) {
				return
			}
		}
	}
}

// onCrash is called when a failpoint or a disk failure has brought a node down.
func (c *Sim) onCrash(n world.NodeID, crash *world.Crash) {
	c.recordStoreCrash(n)
	c.restartAfterFileCrash(n, crash.Point)
	c.restartAfterFileError(n, crash.Point)
}
