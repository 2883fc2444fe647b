package sim

import (
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/system/store"
	"ordeal/world"
)

// storeSet is the component of [Sim] that creates the stores and finds them by ID.
type storeSet struct {
	sim *Sim
	// stores holds the existing stores, sorted by ID. It includes those that are down or lost.
	stores []*simStore
	// storesCreated counts all stores ever created.
	storesCreated int
}

// simStore is the machine of one store. It outlives the store's incarnations.
type simStore struct {
	// id is both the node ID and the store ID.
	id world.NodeID
	// disk holds the data that survives a crash.
	disk *simdisk.Disk
	// store is the latest incarnation. It is nil until the first start has completed, and stale
	// while the node is down.
	store *store.Store
	// engine is the engine of that incarnation.
	engine *engine.Engine
	// pds lists the members of PD with which the store starts: those at its creation, until it
	// learns of others. A real store keeps this list in a file.
	pds []world.NodeID
	// labels are the labels of that incarnation.
	labels []store.Label
	// relabeled is set once an incarnation has had other labels than its predecessor.
	relabeled bool
	// lastPeers is the state that the store's peers had when the store went down.
	lastPeers []event.Peer
	// downSince is when the store last went down.
	downSince world.Time
	// upSince is when the store was last started.
	upSince world.Time
	// diskStalled is true while the store ignores messages because its disk is stalled.
	diskStalled bool
	// responsiveSince is when the last such stall ended.
	responsiveSince world.Time
	// inspectedAt is the commit count at the last inspection of the store's data.
	inspectedAt uint64
	// inspectIn counts the calls of InspectData down to the next inspection.
	inspectIn int
	// pacer decides after which turns the store is audited.
	pacer audit.Pacer
	// lost is true if the store has lost its disk or has failed permanently. Restart refuses such a
	// store.
	lost bool
}

// AddEmptyStore adds a new, empty store to the cluster, starts it and returns its ID. It fails if
// cluster.StoresMax stores exist.
func (ss *storeSet) AddEmptyStore() (world.NodeID, error) {
	if len(ss.stores) >= cluster.StoresMax {
		return 0, fmt.Errorf("cluster: cannot add a store: %d exist, and the limit is %d",
			len(ss.stores), cluster.StoresMax)
	}
	s := &simStore{id: ss.allocStoreID(), pds: ss.sim.cfg.PDIDs()}
	ss.sim.omitFlags(s.id)
	s.disk = ss.sim.newDisk(s.id, ss.sim.cfg.Store.Events)
	s.disk.Shrink = ss.sim.cfg.DiskShrink
	ss.stores = append(ss.stores, s)
	node := cluster.NewNode(cluster.NodeSpec{
		ID:      s.id,
		Disk:    s.disk,
		Config:  ss.storeConfig,
		Opened:  ss.onStoreOpened,
		Started: ss.onStoreStarted,
	})
	if err := ss.sim.World.AddNode(node); err != nil {
		return s.id, err
	}
	ss.sim.includeNewStore(s.disk)
	return s.id, nil
}

// storeConfig returns the settings of a store's next incarnation.
func (ss *storeSet) storeConfig(id world.NodeID) cluster.Config {
	cfg := ss.sim.cfg
	cfg.PDNodes = ss.store(id).pds
	cfg = ss.sim.withChanges(id, cfg.ForNode(id))
	cfg.Store.Failpoint = func(point string, region uint64) bool { return ss.sim.onFailpoint(id, point, region) }
	cfg.Store.HoldsApply = func(region uint64, entries int) bool { return ss.sim.holdsApply(id, region, entries) }
	return cfg
}

// onStoreOpened starts to observe the disk of a store that is starting.
func (ss *storeSet) onStoreOpened(inc cluster.Incarnation) {
	cfg := inc.Config.Store
	loader := store.NewChangeLoader(cfg, cfg.Address, inc.Engine)
	ss.sim.watchCrashStates(cfg.Address.Node, inc.Engine, cfg.Events, loader.Load)
}

// onStoreStarted records a store's new incarnation.
func (ss *storeSet) onStoreStarted(inc cluster.Incarnation) world.Actor {
	cfg := inc.Config.Store
	s := ss.store(cfg.Address.Node)
	s.relabeled = s.relabeled || s.store != nil && !slices.Equal(s.labels, cfg.Labels)
	s.store = inc.Store
	s.engine = inc.Engine
	s.labels = cfg.Labels
	s.upSince = ss.sim.World.Now()
	ss.sim.publishRecovered(s)
	return inc.Actor
}

// recordPDMembers keeps the members of PD that a store has learned, for its next start.
func (ss *storeSet) recordPDMembers(e event.PDMembersLearned) {
	nodeOf := func(m *ordealpb.PDMember) world.NodeID { return world.NodeID(m.GetId()) }
	ss.store(e.Store).pds = xslices.Map(e.Members.GetMembers(), nodeOf)
}

// allStores returns the existing stores, sorted by ID. The caller must not modify the slice.
func (ss *storeSet) allStores() []*simStore { return ss.stores }

// createdStores returns the number of stores ever created.
func (ss *storeSet) createdStores() int { return ss.storesCreated }

// forgetStore drops a store whose node has been removed from the world.
func (ss *storeSet) forgetStore(n world.NodeID) {
	ss.stores = slices.DeleteFunc(ss.stores, func(s *simStore) bool { return s.id == n })
}

// recordStoreCrash remembers the last state of node n, if it is a store, after it has crashed by
// itself.
func (ss *storeSet) recordStoreCrash(n world.NodeID) {
	s := ss.store(n)
	if s == nil {
		return
	}
	s.downSince = ss.sim.World.Now()
	if s.store != nil { // nil during the first start
		s.lastPeers = s.store.Peers()
	}
}

// allocStoreID allocates a store ID that has never been used.
func (ss *storeSet) allocStoreID() world.NodeID {
	ss.storesCreated++
	if ss.storesCreated <= cluster.StoresMax {
		return world.NodeID(ss.storesCreated)
	}
	return cluster.FirstOverflowStore + world.NodeID(ss.storesCreated-cluster.StoresMax-1)
}

// store returns the store with the given ID, or nil.
func (ss *storeSet) store(id world.NodeID) *simStore {
	return xslices.Find(ss.stores, func(s *simStore) bool { return s.id == id })
}

// peersOf returns the state of a store's peers, or their last known state if the store is down.
func (ss *storeSet) peersOf(s *simStore) []event.Peer {
	if ss.sim.World.Up(s.id) {
		return s.store.Peers()
	}
	return s.lastPeers
}

// runningStores returns the stores that are up.
func (ss *storeSet) runningStores() []*simStore {
	return xslices.Filter(ss.stores, func(s *simStore) bool { return ss.sim.World.Up(s.id) })
}

// hash calls HashRegion on the store with disk faults disabled.
func (s *simStore) hash(r *metapb.Region) (hash uint64, pairs int, err error) {
	s.disk.WithoutFaults(func() { hash, pairs, err = s.store.HashRegion(r) })
	return hash, pairs, err
}

// Stores returns all store nodes that are not lost, whether up or down, in ascending order.
func (ss *storeSet) Stores() []world.NodeID { return ss.storeIDs(false /* lost */) }

// storeIDs returns either the stores that are lost or the other stores, in ascending order.
func (ss *storeSet) storeIDs(lost bool) []world.NodeID {
	matches := func(s *simStore) bool { return s.lost == lost }
	return xslices.Select(ss.stores, matches, func(s *simStore) world.NodeID { return s.id })
}

// recordDiskStall records whether a store ignores messages because its disk is stalled.
func (ss *storeSet) recordDiskStall(e event.Load) {
	s := ss.store(e.Store)
	switch {
	case e.DiskStalled:
		s.diskStalled = true
	case s.diskStalled:
		s.diskStalled = false
		s.responsiveSince = ss.sim.World.Now()
	}
}

// StoreVersion returns the cluster version that a store's latest incarnation has learned, or 0.
func (ss *storeSet) StoreVersion(id world.NodeID) version.Version {
	if s := ss.store(id); s != nil && s.store != nil {
		return s.store.ClusterVersion()
	}
	return 0
}
