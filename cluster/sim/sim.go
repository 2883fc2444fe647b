package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/admin"
	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/raftjitter"
	worldsim "ordeal/world/sim"
)

// Sim is a cluster in a simulated world.
type Sim struct {
	// World provides the nemesis capabilities that need no knowledge of the cluster, such as
	// network partitions.
	*worldsim.World
	// Admin provides the nemesis capabilities that need only a client.
	*admin.Admin
	cfg cluster.Config

	// stores holds the existing stores, sorted by ID. storesCreated counts all stores ever created.
	stores        []*simStore
	storesCreated int
	pds           []*pd.Member
	// pdDisks holds the disk of each element of pds.
	pdDisks []*engine.SimDisk
	// fencedPDs holds the PD members that have lost their disks.
	fencedPDs map[world.NodeID]bool
	// pdReplacement is the member replacement in progress, or nil. The retired field lists the removed
	// members.
	pdReplacement *memberReplacement
	retired       []world.NodeID
	// pendingPDRemovals lists the members whose removal was requested and may still take effect.
	pendingPDRemovals []world.NodeID

	// pdRebuild is the latest rebuild of PD, and rebuiltPDs lists its members; see LosePD.
	pdRebuild  pd.Rebuild
	rebuiltPDs []world.NodeID

	// decommissioned lists the stores whose removal PD has accepted. The joined field lists their
	// replacements, in the same order.
	decommissioned, joined []world.NodeID

	// compared holds each node's last comparison with its disk.
	compared map[world.NodeID]comparison

	failpoints failpointState
	// waiters holds the conditions that faults are waiting for.
	waiters []*conditionWaiter
	// holds lists the active holds on messages between stores.
	holds       []*messageHold
	corruptions []*corruption
	destroyed   []*destroyedStore
	wiped       []nemesis.WipedStore
	// changesInFlight counts each region's membership change commands that await a response.
	// changesExpire is when its last failed command can no longer arrive.
	changesInFlight map[uint64]int
	changesExpire   map[uint64]world.Time

	// faults holds the faults of individual machines, and their union under the key wholeCluster.
	faults map[world.NodeID]faultState
	// resumedAt is when nodes were last resumed.
	resumedAt world.Time
	// linksHealthyFrom is when the effects of past link faults end.
	linksHealthyFrom world.Time
}

type simStore struct {
	id     world.NodeID
	disk   *engine.SimDisk
	store  *store.Store
	engine *engine.Engine
	// lastPeers is the state that the store's peers had when the store went down. downSince is the
	// time at which it went down.
	lastPeers []event.Peer
	downSince world.Time
	// upSince is when the store was last started.
	upSince world.Time
	// diskStalled is true while the store ignores messages because its disk is stalled.
	// responsiveSince is when the last such stall ended.
	diskStalled     bool
	responsiveSince world.Time
	// diskFault is the active fault of the store's disk.
	diskFault nemesis.DiskFault
	// inspectedAt is the commit count at the last inspection of the store's data, and inspectIn
	// counts down to the next; see InspectData.
	inspectedAt uint64
	inspectIn   int
	// lost is true if the store has lost its disk and will never restart.
	lost bool
}

// New adds the nodes of a cluster to w. Call [Sim.Start] to bootstrap the cluster.
func New(w *worldsim.World, cfg cluster.Config) (*Sim, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Sim{World: w, cfg: cfg, fencedPDs: map[world.NodeID]bool{}, faults: map[world.NodeID]faultState{},
		compared: map[world.NodeID]comparison{}, changesInFlight: map[uint64]int{}, changesExpire: map[uint64]world.Time{}}
	c.subscribe()
	c.Admin = admin.New(admin.Config{
		FindRegion: func(_ world.Proc, id uint64) *metapb.Region { return c.region(id) },
		PDMembers:  c.pdMembersLeaderFirst,
		Timeout:    adminTimeout,
		Replies:    &c.cfg.Store.Events.AdminReplied,
		SplitEmpty: len(cfg.SplitKeys) >= manyRegions,
		Txn:        cfg.Store.Txn,
	})
	w.OnCrash(c.onCrash)
	for _, id := range cfg.PDIDs() {
		if err := c.addPD(id, false); err != nil {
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
	stores, pds := c.cfg.Store.Events, c.cfg.PD.Events
	if c.cfg.Journal != nil {
		c.cfg.Journal.Listen(stores, pds, cluster.PDName)
	}
	stores.Quarantined.On(c.countQuarantined)
	reshaped := func(n world.NodeID) {
		c.markChanged(n)
		c.store(n).inspectIn = 0
	}
	stores.RegionChanged.On(func(e event.RegionChanged) { reshaped(e.Store) })
	stores.PeerDestroyed.On(func(e event.PeerDestroyed) { reshaped(e.Store) })
	stores.SnapshotApplied.On(func(e event.SnapshotApplied) { c.store(e.Store).inspectIn = 0 })
	stores.Quarantined.On(func(e event.Quarantined) { c.markChanged(e.Store) })
	pds.Applied.On(func(e event.Applied) { c.markChanged(e.Store) })
	stores.Load.On(c.recordDiskStall)
	stores.RegistrationRefused.On(c.onRegistrationRefused)
	stores.Reached.On(func(e event.Reached) {
		c.notifyWaiters(nemesis.Condition{State: e.State}, nemesis.Match{Store: e.Store, Region: e.Region, Other: e.Other})
	})
	pds.Reached.On(func(e event.Reached) {
		c.notifyWaiters(nemesis.Condition{State: e.State}, nemesis.Match{Region: e.Region})
	})
}

// addPD adds a PD member. If the last argument is true, the member joins the running members.
// Otherwise it is one of the initial members.
func (c *Sim) addPD(id world.NodeID, join bool) error {
	i := len(c.pds)
	c.pds = append(c.pds, nil)
	c.pdDisks = append(c.pdDisks, engine.NewSimDisk())
	return c.World.AddNode(cluster.NewPDNode(c.cfg, id, c.pdDisks[i], func(cfg pd.Config, env world.Env, eng *engine.Engine) (world.Actor, error) {
		jitter := env.Rand.Uint64()
		cfg.Jitter = func(member, term uint64) int { return int(raftjitter.Hash(jitter, member, term) >> 1) }
		cfg.DiskReplaced, cfg.Join = c.fencedPDs[id], join
		rebuilt := slices.Contains(c.rebuiltPDs, id)
		if rebuilt {
			cfg.Rebuild, cfg.Members, cfg.Join = c.pdRebuild, c.cfg.PDAddrs(), false
		}
		if c.cfg.Store.Txn || rebuilt {
			// Locks expire by timestamp, and timestamps would stall for hours if a previous
			// leader's clock had been ahead. A rebuilt PD runs on new machines.
			cfg.ClockOrigin -= c.World.ClockAhead(id)
		}
		m, err := pd.New(cfg, env, eng)
		if err != nil {
			return nil, err
		}
		c.pds[i] = m
		if !cfg.Events.LeaderReplied.HasSubscribers() {
			return m, nil
		}
		return &watchedPD{Member: m, c: c, id: id, pending: map[world.CallID]pendingRequest{}}, nil
	}))
}

// AddEmptyStore adds a new, empty store to the cluster and returns its ID.
func (c *Sim) AddEmptyStore() (world.NodeID, error) {
	if len(c.stores) >= cluster.StoresMax {
		return 0, fmt.Errorf("cluster: cannot add a store: %d exist, and the limit is %d", len(c.stores), cluster.StoresMax)
	}
	id := c.allocStoreID()
	s := &simStore{id: id, disk: engine.NewSimDisk()}
	c.stores, s.disk.Shrink = append(c.stores, s), c.cfg.DiskShrink
	return id, c.World.AddNode(cluster.NewStoreNode(c.cfg, id, s.disk, func(cfg store.Config, env world.Env, eng *engine.Engine) (*store.Store, error) {
		jitter, ticks := env.Rand.Uint64(), uint64(cfg.ElectionTicks)
		cfg.Jitter = func(peer, term uint64) int { return int(raftjitter.Hash(jitter, peer, term) % ticks) }
		cfg.PD = c.cfg.PDAddrs() // members may have been replaced since the store was created
		cfg.Failpoint = func(point string, region uint64) bool { return c.onFailpoint(id, point, region) }
		n, err := store.New(cfg, env, eng)
		if err == nil {
			s.store, s.engine, s.upSince = n, eng, c.World.Now()
			c.publishRecovered(s)
		}
		return n, err
	}))
}

// allocStoreID allocates a store ID that has never been used.
func (c *Sim) allocStoreID() world.NodeID {
	c.storesCreated++
	if c.storesCreated <= cluster.StoresMax {
		return world.NodeID(c.storesCreated)
	}
	return cluster.FirstOverflowStore + world.NodeID(c.storesCreated-cluster.StoresMax-1)
}

// PD returns the current PD leader, or the first member if there is no leader.
func (c *Sim) PD() *pd.Member { return c.pds[cmp.Or(c.PDLeader(), cluster.PDNode)-cluster.PDNode] }

// IsFenced reports whether a PD member has lost its disk and no longer participates.
func (c *Sim) IsFenced(n world.NodeID) bool { return c.fencedPDs[n] }

// PDMember returns the current incarnation of a PD member, or nil if it is down.
func (c *Sim) PDMember(n world.NodeID) *pd.Member {
	if !c.World.Up(n) {
		return nil
	}
	return c.pds[n-cluster.PDNode]
}

// PDLeader implements nemesis.PDMembers.
func (c *Sim) PDLeader() world.NodeID {
	leader, term := world.NodeID(0), uint64(0)
	for i, m := range c.pds {
		n := cluster.PDNode + world.NodeID(i)
		if c.World.Up(n) && m.Term() > term { // a deposed leader may not know it yet
			leader, term = n, m.Term()
		}
	}
	return leader
}

// pdMembersLeaderFirst returns the addresses of the PD members, with the leader first.
func (c *Sim) pdMembersLeaderFirst() []world.Addr {
	all := c.cfg.PDAddrs()
	if i := slices.Index(all, world.Addr{Node: c.PDLeader()}); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// store returns the store with the given ID, or nil.
func (c *Sim) store(id world.NodeID) *simStore {
	return xslices.Find(c.stores, func(s *simStore) bool { return s.id == id })
}

// disk returns the disk of a store or a PD member, or nil.
func (c *Sim) disk(id world.NodeID) *engine.SimDisk {
	if s := c.store(id); s != nil {
		return s.disk
	}
	if id >= cluster.PDNode && int(id-cluster.PDNode) < len(c.pdDisks) {
		return c.pdDisks[id-cluster.PDNode]
	}
	return nil
}

// hash calls HashRegion on the store with disk faults disabled.
func (s *simStore) hash(r *metapb.Region) (hash uint64, pairs int, err error) {
	s.disk.WithoutFaults(func() { hash, pairs, err = s.store.HashRegion(r) })
	return hash, pairs, err
}

// peersOf returns the state of a store's peers, or their last known state if the store is down.
func (c *Sim) peersOf(s *simStore) []event.Peer {
	if c.World.Up(s.id) {
		return s.store.Peers()
	}
	return s.lastPeers
}

// runningStores returns the stores that are up.
func (c *Sim) runningStores() []*simStore {
	return xslices.Filter(c.stores, func(s *simStore) bool { return c.World.Up(s.id) })
}

// adminTimeout bounds one admin call that a nemesis makes.
const adminTimeout = 500 * time.Millisecond
