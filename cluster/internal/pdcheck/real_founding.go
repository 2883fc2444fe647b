package pdcheck

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/setting"
	"ordeal/internal/version"
	"ordeal/internal/xrand"
	"ordeal/pd/schedule"
	"ordeal/world"
)

const (
	// foundingWaitTicks is how long founders wait for a missing one, or a sole founder listens.
	foundingWaitTicks = 2 * raftElectionTicks
	// bootstrapWaitTicks is how long a new member of the exercise refuses to bootstrap.
	bootstrapWaitTicks = 2
)

// foundCluster starts the members and the stores, and brings the cluster to the current version.
// In two cases of three, they first run a build that does not store the settings.
func (g *realGroup) foundCluster() {
	g.settings = g.cfg.Settings
	g.settings.Replicas = xrand.Pick(g.rng, 3, 4, 4, 5)
	g.settings.GCLifeTime = xrand.Pick(g.rng, g.cfg.GCLifeTime, time.Hour, 0)
	flags := g.settings
	flags.Stores.RegionSplitKeys = 1 // the flag of a store takes precedence
	g.settings.Stores.RegionSplitKeys = 2
	g.settings.Stores.ClockDrift = xrand.Pick(g.rng, 0.05, 0.2)

	otherCluster := uint64(1)
	g.cfg.OtherCluster = func(uint64) uint64 { return otherCluster }
	g.cfg.BootstrapDelay = bootstrapWaitTicks * roundTime
	for range xrand.Pick(g.rng, 1, 2, 3, 3, 3, 4, 5) {
		g.voters = append(g.voters, g.newMember())
	}
	for range g.settings.Replicas + 1 {
		g.newStore()
	}
	g.recordStart("in a group of %d real members", len(g.voters))
	isOld := !xrand.OneIn(g.rng, 3)
	if isOld {
		for _, m := range g.voters {
			m.cfg.Versions.Newest, m.cfg.Settings = version.V4, flags
		}
		for _, s := range g.stores {
			s.versions.Newest = uint32(version.V4)
		}
	}
	flagged := xrand.Pick(g.rng, g.voters...)
	flagged.cfg.Settings = flags
	if isOld && xrand.OneIn(g.rng, 2) {
		flagged = nil // the administrator forgets the flags in the upgrade
	}

	started := g.ticks
	g.foundGroup()
	g.register(g.stores[0], pdpb.ErrorType_UNKNOWN)
	otherCluster = 0
	// A surplus voter must not be mistaken for a higher number of replicas, if the flags tell.
	isMoving := isOld && (flagged != nil || flags.Replicas == g.cfg.Replicas) && xrand.OneIn(g.rng, 2)
	g.bootstrap(started, isMoving)
	if isOld {
		g.upgrade(flagged)
	}
	g.demandVersion(clusterVersion(version.Current))
	if isMoving {
		r := g.region.GetRegion()
		r.Peers = r.Peers[:g.settings.Replicas]
		r.RegionEpoch.ConfVer++
	}
	// PD can infer a forgotten life time only roughly.
	if life := g.leader().Settings().GCLifeTime; flagged == nil && life.Truncate(time.Minute) == time.Hour {
		g.settings.GCLifeTime += life - time.Hour
	}
	g.verifyState()
}

// foundGroup starts the voters, whose disks are empty. If all of several start, they must admit each
// other at once. Otherwise they must first wait for the missing ones, which may still join later.
func (g *realGroup) foundGroup() {
	for _, m := range g.voters {
		m.cfg.Members = g.addresses()
	}
	order := slices.Clone(g.voters)
	g.rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	punctual := xrand.Pick(g.rng, len(order), len(order)/2+1)
	g.start(order[:punctual]...)
	if punctual > 1 && punctual == len(order) {
		g.await(0, func() bool {
			return !slices.ContainsFunc(order, func(m *realMember) bool { return len(m.AwaitedMembers()) > 0 })
		}, "admitting all founders")
		g.awaitSettled(failoverTicks)
		return
	}
	for range foundingWaitTicks - 1 {
		g.tick()
	}
	g.require(g.leader() == nil, "%d of %d founders have elected a leader without waiting", punctual, len(order))
	g.awaitSettled(failoverTicks)
	g.start(order[punctual:]...)
	g.awaitSettled(raftHeartbeatTicks)
}

// newStore returns a store that has not registered. Only the second one proposes the expected
// settings, whereas the others propose a lower clock drift.
func (g *realGroup) newStore() *reportingStore {
	id := uint64(len(g.stores) + 1)
	defaults := setting.DefaultStores()
	flags := defaults
	flags.ClockDrift = 0.01
	if id == 2 {
		flags = g.settings.Stores
	}
	s := &reportingStore{
		meta:       storeMeta(id, "disk"),
		versions:   wire.ReportVersions(version.Supported(), 0 /* cluster */),
		checkpoint: &ordealpb.PDCheckpoint{},
	}
	s.versions.ProposedSettings = setting.Proposal(flags.Fields().Values(), defaults.Fields().Values())
	g.stores = append(g.stores, s)
	return s
}

// storeMeta returns the registration of a transactional store.
func storeMeta(id uint64, disk string) *metapb.Store {
	labels := []*metapb.StoreLabel{{Key: region.DiskLabel, Value: disk}, {Key: region.APILabel, Value: region.APITxn}}
	return &metapb.Store{Id: id, Address: fmt.Sprint("store-", id), Labels: labels}
}

// register sends the registration of s, which must have the given outcome.
func (g *realGroup) register(s *reportingStore, want pdpb.ErrorType) {
	g.postAs(s, &pdpb.PutStoreRequest{Store: s.meta})
	g.collect(want)
}

// bootstrap registers the stores, and creates the region once PD, which started at the given tick,
// allows it. A region that is moving has a surplus voter.
func (g *realGroup) bootstrap(started int, isMoving bool) {
	// The IDs are above those that PD would allocate first.
	r := &metapb.Region{Id: manyIDs, RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}}
	for i, s := range g.stores {
		g.register(s, pdpb.ErrorType_OK)
		if i < g.settings.Replicas || isMoving {
			g.lastID = r.GetId() + s.id()
			r.Peers = append(r.Peers, &metapb.Peer{Id: g.lastID, StoreId: s.id()})
		}
	}
	g.region = &pdpb.RegionHeartbeatRequest{Region: r, Leader: r.GetPeers()[0], Term: 1}
	request := &pdpb.BootstrapRequest{Store: g.stores[0].meta, Region: r}
	for ; g.ticks < started+bootstrapWaitTicks; g.tick() {
		g.callInVain(request)
		// A store would take an error for the success of another store.
		offer := g.sendTo(g.leader(), world.NodeID(g.stores[0].id()), wire.Wrap(&ordealpb.PDRequest{}, request))
		g.await(0, func() bool { return g.responses[offer].GetNotLeader() != nil }, "postponing a store's bootstrap")
	}
	g.call(request)
	g.allocateIDs()
}

// demandVersion lets all nodes report, and checks the cluster version after a scheduling tick.
func (g *realGroup) demandVersion(want *ordealpb.ClusterVersion) {
	g.sendHeartbeats()
	g.idle(max(schedulingTicks, raftHeartbeatTicks))
	g.version = want
	g.verifyVersion()
}

// upgrade uses the old build for a while, and then replaces it. The version must not rise before
// the last node has the new build, or while it is held. Only the member flagged, which may be nil,
// keeps its flags.
func (g *realGroup) upgrade(flagged *realMember) {
	g.demandVersion(clusterVersion(version.V4))
	if life := g.settings.GCLifeTime; life != 0 {
		now, _ := g.timestamp()
		g.safePoints = &pdpb.GCState{TxnSafePoint: now - uint64(life.Milliseconds())<<timestampShift}
		g.call(&ordealpb.SafePointsRequest{Raise: g.safePoints})
	}
	change := &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Remove{Remove: string(schedule.KindHotRegion)}}
	if xrand.OneIn(g.rng, 2) {
		g.settings.Rules = schedule.Rules{TolerancePercent: 100}
		change.Change = &ordealpb.PolicyRequest_Rules{Rules: &ordealpb.PlacementRules{TolerancePercent: 100}}
	}
	g.call(change)

	upgrades := []func(){func() {
		for _, s := range g.stores[1:] {
			s.versions.Newest = uint32(version.Current)
		}
	}, func() { g.stores[0].versions.Newest = uint32(version.Current) }}
	for _, m := range g.voters {
		upgrades = append(upgrades, func() { g.upgradeMember(m, m == flagged) })
	}
	for done, i := range g.rng.Perm(len(upgrades)) {
		if done == len(upgrades)-1 {
			g.demandVersion(clusterVersion(version.V4))
			g.holdVersion(true)
		}
		upgrades[i]()
	}
	g.demandVersion(&ordealpb.ClusterVersion{Version: uint32(version.V4), Held: true})
	g.holdVersion(false)
}

// holdVersion suspends or resumes the raising of the cluster version.
func (g *realGroup) holdVersion(hold bool) {
	g.call(&ordealpb.VersionsRequest{Change: &ordealpb.VersionsRequest_Hold{Hold: hold}})
}

// upgradeMember restarts a member with the current build.
func (g *realGroup) upgradeMember(m *realMember, keepsFlags bool) {
	g.note("upgrades %s", mention(m.id))
	m.powerOff()
	m.cfg.Versions = version.Supported()
	if !keepsFlags {
		m.cfg.Settings = g.cfg.Settings
	}
	g.start(m)
	g.awaitSettled(failoverTicks)
}
