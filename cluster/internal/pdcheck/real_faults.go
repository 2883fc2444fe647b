package pdcheck

import (
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine/simdisk"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/version"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/raft"
	"ordeal/raft/watermark"
	"ordeal/world"
)

// memberFaults lists the faults of members, each with the reaction that PD owes.
var memberFaults = []groupAction{
	failLeader(poweredOff, failoverTicks),
	failLeader(isolated, failoverTicks),
	// A member ignores all messages once a sync has taken four election timeouts.
	failLeader(stalledDisk, 4*raftElectionTicks+failoverTicks),
	// Three election timeouts count as a hiccup, and the disks are compared once per timeout.
	failLeader(slowDisk, 7*raftElectionTicks),
	{property: Failover, needs: isolated, perform: (*realGroup).changeMembersBehindOne},
	{property: Failover, needs: lostData, perform: (*realGroup).rebuild},
	{property: Admission, needs: leaderOnly, perform: (*realGroup).abortJoin},
	{property: Admission, needs: wipedDisk, perform: (*realGroup).wipeDisk},
	{property: Admission, needs: olderDisk, perform: (*realGroup).restoreOlderDisk},
	{property: Admission, perform: (*realGroup).tryWrongFlags},
}

// failLeader returns the action that gives the leader a fault while it handles a call. Another
// member must lead within limit ticks. A leader that survives must respond to the call in the end.
func failLeader(f *fault, limit int) groupAction {
	return groupAction{property: Failover, needs: f, perform: func(g *realGroup) {
		old := g.leader()
		g.timestamp()
		g.impair(f, old)
		allocate := func() uint64 {
			return g.sendTo(old, adminNode, wire.Wrap(&ordealpb.PDRequest{}, &pdpb.AllocIDRequest{Count: manyIDs}))
		}
		pending := allocate()
		g.deliverAll()
		if f == poweredOff {
			old.powerOff()
		}
		g.await(limit, func() bool { return g.leader() != nil && g.leader() != old }, "replacing %s", mention(old.id))
		g.allocateIDs()
		g.timestamp()

		switch f {
		case stalledDisk:
			refused := allocate()
			g.await(0, func() bool { return g.responses[refused].GetNotLeader() != nil }, "redirecting a call")
		case slowDisk:
			g.idle(raftHeartbeatTicks)
			slow := g.leader().SlowMembers()
			g.require(slices.Equal(slow, []uint64{uint64(old.id)}), "the slow members are %v, want [%d]", slow, old.id)
		}
		g.healAll()
		if f != poweredOff {
			g.await(raftHeartbeatTicks, func() bool {
				resp := g.responses[pending]
				return resp.GetNotLeader().GetDeposed() || (f != isolated && resp.GetAllocId() != nil)
			}, "ending a call that the former leader holds")
		}
		if f == poweredOff || f == slowDisk {
			old.powerOff() // it would otherwise consider its disk slow for long
			g.start(old)
		}
		g.awaitSettled(failoverTicks)
	}}
}

// changeMembersBehindOne replaces members while one is cut off. That one must learn the new list
// from followers and from removed members, because it might otherwise deny a vote that PD needs.
func (g *realGroup) changeMembersBehindOne() {
	lagging := g.anyFollower()
	g.impair(isolated, lagging)
	replacements := 1 + g.rng.IntN(2)
	for range replacements {
		g.addMember()
		g.removeMember(g.voters[g.rng.IntN(len(g.voters)-1)])
	}
	g.impair(leaderless, lagging)
	// It queries its contacts every two election timeouts, and each list may name the next contact.
	g.await(failoverTicks+replacements*2*raftElectionTicks, func() bool {
		return lagging.Removed() || proto.Equal(lagging.Contacts(), g.leader().Members())
	}, "informing %s of the members", mention(lagging.id))
	g.healAll()
	g.awaitSettled(failoverTicks)
}

// abortJoin adds a member that reaches only the leader. It must accept no data, because no majority
// has registered its disk. It is then restarted and removed, and must find that out.
func (g *realGroup) abortJoin() {
	m := g.newMember()
	g.impair(leaderOnly, m)
	g.addLearner(m)
	g.idle(2 * raftHeartbeatTicks)
	g.require(m.Applied() == 0, "%s has applied entry %d although only the leader knows its disk",
		mention(m.id), m.Applied())
	m.powerOff()
	g.removeMember(m)
	g.healAll()
	g.start(m)
	g.await(failoverTicks, m.Removed, "stopping the removed %s", mention(m.id))
}

// wipeDisk restarts a member with an empty disk. It must wait while it is alone, and then be fenced
// permanently.
func (g *realGroup) wipeDisk() {
	m := xrand.Pick(g.rng, g.voters...)
	// A sole founder has no witnesses, and is protected only by the heartbeats of a leader.
	hasWitnesses := m.cfg.Join || len(m.cfg.Members) > 1
	if !hasWitnesses && m == g.leader() {
		g.transferLeadership()
	}
	g.impair(wipedDisk, m)
	m.powerOff()
	m.disk = simdisk.New()
	isAlone := hasWitnesses && g.Step.Allows(isolated.variant) && xrand.OneIn(g.rng, 2)
	if isAlone {
		g.impair(isolated, m)
	}
	g.start(m)
	if isAlone {
		for range foundingWaitTicks + 1 {
			g.tick()
		}
		g.require(m.cfg.Join || len(m.AwaitedMembers()) > 0, "%s has admitted its own empty disk", mention(m.id))
		g.healAll()
	}
	g.await(failoverTicks, m.Fenced, "fencing %s", mention(m.id))
	m.powerOff()
	err := g.tryStart(m)
	g.require(err != nil || m.Fenced(), "%s is no longer fenced after a restart", mention(m.id))
	g.replaceLost(m)
}

// replaceLost replaces a member whose data is lost.
func (g *realGroup) replaceLost(m *realMember) {
	m.powerOff()
	g.awaitSettled(failoverTicks)
	g.removeMember(m)
	g.addMember()
}

// restoreOlderDisk restarts all members, one of them with an older copy of its disk. That one must
// stop. The others must still know the watermarks of the stores.
func (g *realGroup) restoreOlderDisk() {
	m := xrand.Pick(g.rng, g.voters...)
	g.note("stops %s to copy its disk", mention(m.id))
	m.powerOff()
	older := m.disk.Copy()
	g.start(m)
	g.awaitSettled(failoverTicks)
	g.changeSetting()
	g.sendHeartbeats()
	// The member saves its watermark, the leader passes it on, and the others save it.
	g.idle(3 * (watermark.SaveTicks + raftHeartbeatTicks))

	g.impair(olderDisk, m)
	for _, voter := range g.voters {
		voter.powerOff()
	}
	m.disk = older
	g.start(g.voters...)
	g.await(failoverTicks, func() bool { return errors.Is(m.stopReason, raft.ErrEntriesLost) },
		"stopping %s", mention(m.id))
	g.replaceLost(m)
	s := xrand.Pick(g.rng, g.activeStores()...)
	g.register(s, pdpb.ErrorType_OK)
	g.require(s.echoed == s.watermark, "PD knows the watermark %d of %s, want %d", s.echoed, mention(s.id()), s.watermark)
}

// tryWrongFlags checks which flags a member accepts together with its disk.
func (g *realGroup) tryWrongFlags() {
	m := xrand.Pick(g.rng, g.voters...)
	self := world.Addr{Node: m.id}
	stranger := func(i int) world.Addr { return world.Addr{Node: g.members[len(g.members)-1].id + world.NodeID(i)} }
	try := func(what string, isValid bool, addr world.Addr, change func(*pd.Config)) {
		cfg := m.cfg
		change(&cfg)
		_, err := pd.LoadInert(cfg, addr, m.engine)
		g.require(isValid || err != nil, "%s starts with %s", mention(m.id), what)
		g.require(!isValid || err == nil, "%s does not start with %s: %v", mention(m.id), what, err)
	}
	g.note("tries to start %s with other flags", mention(m.id))
	try("one unknown member of two", true, self, func(c *pd.Config) { c.Members = []world.Addr{self, stranger(1)} })
	try("two unknown members of three", false, self, func(c *pd.Config) {
		c.Members = []world.Addr{self, stranger(1), stranger(2)}
	})
	try("another member's ID", false, stranger(1), func(c *pd.Config) { c.Join = true })
	try("another cluster's ID", false, self, func(c *pd.Config) { c.ClusterID = g.clusterID + 1 })
	try("an older build", false, self, func(c *pd.Config) { c.Versions.Newest = version.Current - 1 })
	try("a new rebuild", false, self, func(c *pd.Config) {
		c.Rebuild = pd.NextRebuild(g.clusterID, m.Members().GetVersion())
	})
}

// rebuild shows PD that it has lost data, and replaces all disks. The new PD must serve as soon as
// each store has reported or was declared failed, and no sooner.
func (g *realGroup) rebuild() {
	stores := g.activeStores()
	g.rng.Shuffle(len(stores), func(i, j int) { stores[i], stores[j] = stores[j], stores[i] })
	last, others := stores[0], stores[1:]
	behind := xrand.Pick(g.rng, last, others[0])
	stale := behind.checkpoint
	g.changeSetting()
	g.timestamp()
	g.sendHeartbeats()
	behind.checkpoint = stale

	g.impair(lostData, g.leader())
	ahead := *last
	ahead.checkpoint = &ordealpb.PDCheckpoint{Index: g.leader().Applied() + 1}
	g.register(&ahead, pdpb.ErrorType_UNKNOWN)
	g.requireOutage()
	g.require(g.leader().Outdated(), "PD does not report that the stores have seen a later state")

	var flag pd.Rebuild
	err := flag.Set(pd.NextRebuild(g.clusterID, g.leader().Members().GetVersion()).String())
	g.require(err == nil, "parse the flag for a rebuild: %v", err)
	g.cfg.ClockOrigin -= time.Hour // only the stores now know the highest timestamp
	for _, m := range g.voters {
		m.powerOff()
		m.disk, m.cfg = simdisk.New(), g.cfg
		m.cfg.Rebuild = flag
	}
	g.foundGroup()

	moved := others[0].meta
	moved.Labels = append(moved.Labels, &metapb.StoreLabel{Key: "moved", Value: "true"})
	unadmitted, otherDisk := *last, *last
	unadmitted.checkpoint = &ordealpb.PDCheckpoint{}
	otherDisk.meta = storeMeta(last.id(), "another disk")
	for _, s := range append(others, &otherDisk, &unadmitted) {
		g.register(s, pdpb.ErrorType_UNKNOWN)
		g.requireOutage()
	}
	if xrand.OneIn(g.rng, 2) {
		g.register(last, pdpb.ErrorType_UNKNOWN)
	} else {
		g.note("declares %s failed", mention(last.id()))
		g.idle(disconnectTicks)
		g.callInVain(beginRecovery(last))
	}
	// The leader switches to the rebuilt state in its next step.
	g.await(schedulingTicks, func() bool {
		isRebuilding, _ := g.leader().Rebuilding()
		return !isRebuilding
	}, "the end of the rebuild")
	g.allocateIDs()
	g.timestamp()
}

// requireOutage checks that PD refuses to allocate, but still lets the nodes find each other.
func (g *realGroup) requireOutage() {
	g.callInVain(&pdpb.AllocIDRequest{})
	g.post(&pdpb.GetMembersRequest{})
	g.post(&pdpb.GetAllStoresRequest{})
	g.collect(pdpb.ErrorType_OK)
}
