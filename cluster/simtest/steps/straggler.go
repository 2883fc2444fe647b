package steps

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Under random faults, a replica seldom misses more than one change of its region, and nearly always
// catches up from the log before anything is asked of it. The step straggler chooses each dimension
// independently, for one store and a few adjacent regions:
//
//  1. The store becomes absent in one of several ways.
//  2. It misses a sequence of splits, merges and membership changes.
//  3. Some of the regions compact their logs, so that the store needs their snapshots.
//  4. The store returns, but one region or all of them still cannot catch up.
//  5. Something is asked of its replicas: before, while and after they catch up.
//
// The invariants check the outcome. situations.CatchUps counts the combinations that were reached.

const (
	// stragglerRegions is the number of adjacent regions with which the step starts.
	stragglerRegions = 3
	// missedChangesMax bounds the number of changes that the store misses.
	missedChangesMax = 4
	// lateDemandsMax bounds the number of demands while the store cannot catch up.
	lateDemandsMax = 3
	// changeAttemptsMax bounds the requests for one change. A new leader rejects the first.
	changeAttemptsMax = 3
	// stragglerWaitElections bounds each wait for the regions, in election timeouts. The step continues
	// after it, since the invariants check the deadlines.
	stragglerWaitElections = 5
	// staleElectionsMax bounds the time for which the store is left alone with its stale replicas. It
	// lets them campaign, and query PD.
	staleElectionsMax = 5
)

// A missingWay is a way in which a store misses changes.
type missingWay struct {
	family string
	// leads is set if the store leads one of the regions when the absence begins.
	leads bool
	// begin starts the absence, and returns the function that ends it.
	begin func(*straggler) (end func())
}

// missingWays lists the ways to miss changes. One that is listed twice is twice as likely.
var missingWays = []missingWay{
	{family: state.DropFamily, begin: (*straggler).dropLogs},
	{family: state.DropFamily, begin: (*straggler).dropLogs},
	{family: "partition", begin: (*straggler).isolate},
	{family: "kill", begin: func(s *straggler) func() { return s.Crash(s.victim) }},
	{family: "partition", leads: true, begin: (*straggler).deafen},
}

// missedChanges lists the changes that the store may miss. Merges are frequent, because they fail
// once the store has missed another change of the source.
var missedChanges = []regionOperation{
	opMergeOut, opMergeOut, opMergeOut, opMergeIn, opMergeIn, opRollback, opSplit, opSplit, opSplit,
	opAddLearner, opDemote, opRemove, opReplace, opTransfer,
}

// stragglerDemands lists what is asked of the store's replicas. A transfer between the other stores
// requests a vote.
var stragglerDemands = []regionOperation{
	opStaleRead, opStaleRead, opTransfer, opTransfer, opLead, opRestart, opRestart, opNeglect,
	opMergeOut, opMergeIn, opSplit, opWrite,
}

// These operations concern only the victim.
var (
	opStaleRead = regionOperation{name: "read", request: (*administrator).readFromVictim}
	opLead      = regionOperation{
		name:     "leader transfer",
		families: []string{"transfer-leader"},
		request:  (*administrator).makeVictimLead,
	}
	opRestart = regionOperation{name: "restart", families: []string{"restart"}, request: (*administrator).restartVictim}
	opNeglect = regionOperation{name: "wait", request: (*administrator).neglectVictim}
)

// straggler is the state of the step.
type straggler struct {
	state.Script
	// rng makes the choices that belong to no numbered action.
	rng *rand.Rand
	// victim is the store that lags.
	victim world.NodeID
	// start and end bound the range of the regions. An empty end is the end of the key space.
	start, end []byte
	// actions counts the numbered actions, whether or not they were performed.
	actions int
	// background holds the functions that wait for the procs which outlive their actions.
	background []func(limit time.Duration) bool
}

// runStraggler performs the step straggler.
func runStraggler(sc state.Script) {
	candidates := sc.RegionsWithSpareReplica()
	if len(candidates) == 0 {
		sc.Skip("no region can continue without one of its replicas")
		return
	}
	rng := sc.Step.Rand(0)
	g := xrand.Pick(rng, candidates...)
	s := &straggler{Script: sc, rng: rng, victim: xrand.Pick(rng, state.VoterStores(g)...), start: g.Start, end: g.End}
	how := xrand.Pick(rng, xslices.Filter(missingWays, func(w missingWay) bool { return sc.Allows(w.family) })...)

	s.prepare(g, how.leads)
	endAbsence := how.begin(s)
	for range 1 + rng.IntN(missedChangesMax) {
		s.awaitOthers()
		s.perform(missedChanges)
	}
	s.awaitOthers()
	s.compactLogs()

	endDelay := s.dropLogs()
	endAbsence()
	for range 1 + rng.IntN(lateDemandsMax) {
		s.pause()
		s.perform(stragglerDemands)
	}
	s.pause()
	endDelay()
	s.pause()
	s.perform(stragglerDemands)

	s.useRecoveredReplicas()
	s.Cluster.Disarm() // a region that was merged away has not compacted its log
	for _, wait := range s.background {
		wait(state.DrainTimeout)
	}
	s.Settle(checks.Settles, "after %s has missed changes of its regions", phrase.Store(s.victim))
}

// regions returns the current regions in the step's range.
func (s *straggler) regions() []nemesis.Region {
	return xslices.Filter(s.Cluster.Regions(), func(g nemesis.Region) bool {
		return region.Overlaps(g.Start, g.End, s.start, s.end)
	})
}

// peers returns the running, initialized peers in the step's range.
func (s *straggler) peers() []event.Peer {
	return xslices.Filter(s.Cluster.Peers(nil), func(p event.Peer) bool {
		return p.Initialized && region.Overlaps(p.Region.GetStartKey(), p.Region.GetEndKey(), s.start, s.end)
	})
}

// run calls f in a proc as the next numbered action, unless the plan omits that action or the run has
// failed.
func (s *straggler) run(f func(*administrator)) {
	s.actions++
	if !s.Step.Performs(s.actions) || s.HasViolation() {
		return
	}
	a := &administrator{Script: s.Numbered(s.actions), rng: s.Step.Rand(s.actions), victim: s.victim}
	s.Do("straggler", 2*state.DrainTimeout, func(p world.Proc) {
		a.p = p
		f(a)
	})
}

// perform performs one of the operations on a random region, unless none applies. Half of the time, it
// first writes to that region.
func (s *straggler) perform(operations []regionOperation) {
	allowed := xslices.Filter(operations, func(op regionOperation) bool { return s.AllowsAll(op.families) })
	s.run(func(a *administrator) {
		regions := s.regions()
		if len(allowed) == 0 || len(regions) == 0 {
			return
		}
		key := xrand.Pick(a.rng, regions...).Start
		op := xrand.Pick(a.rng, allowed...)
		if a.rng.IntN(2) == 0 {
			_ = a.perform(opWrite, key)
		}
		for range changeAttemptsMax {
			err := a.perform(op, key)
			if err == nil {
				return
			}
			if errors.Is(err, errInapplicable) {
				op = xrand.Pick(a.rng, allowed...)
			}
		}
	})
}

// prepare splits g, so that it yields neighbors on the same stores, and writes to each part. The victim
// then leads one part if victimLeads is set, and none otherwise.
func (s *straggler) prepare(g nemesis.Region, victimLeads bool) {
	s.run(func(a *administrator) {
		_ = a.splitInto(g, stragglerRegions)
		for i, part := range s.regions() {
			_ = a.writeKey(part) // which also waits for a leader
			switch part = s.RegionAt(part.Start); {
			case victimLeads && i == 0:
				_ = a.makeVictimLead(part)
			case part.Leader == s.victim:
				_ = a.transfer(part)
			}
		}
		a.p.Sleep(s.Knobs.Ticks(1))
	})
}

// dropLogs keeps one of the regions, or all, from catching up on the victim. Heartbeats still arrive.
// The region may be one that only the victim still has.
func (s *straggler) dropLogs() (end func()) {
	const allRegionsOdds = 3
	drop := clustersim.MessageDrop{Types: []clustersim.MessageType{"MsgApp", clustersim.SnapshotChunk}, To: s.victim}
	peers := s.peers()
	// One number makes both choices, so that later choices do not depend on the number of peers.
	choice := s.rng.Uint64()
	if len(peers) > 0 && choice%allRegionsOdds > 0 {
		drop.Region = peers[choice/allRegionsOdds%uint64(len(peers))].Region.GetId()
	}
	return s.DropMessages(drop)
}

// isolate cuts the victim off from the other stores. It can still reach PD.
func (s *straggler) isolate() (end func()) {
	s.Partition(s.victim, s.Cluster.Stores()...)
	return s.HealNetwork
}

// deafen drops all messages from the other stores to the victim, and writes to its regions. The others
// thus commit entries whose outcome the victim does not learn.
func (s *straggler) deafen() (end func()) {
	for _, n := range s.Cluster.Stores() {
		if n != s.victim {
			s.CutOneWay(n, s.victim)
		}
	}
	led := xslices.Filter(s.regions(), func(g nemesis.Region) bool { return g.Leader == s.victim })
	wait := s.Spawn(cluster.ProbeNode, "straggler-writer", len(led), func(p world.Proc, i int) {
		_ = (&administrator{Script: s.Script, p: p, rng: p.Rand()}).writeKey(led[i])
	})
	s.background = append(s.background, wait)
	return s.HealNetwork
}

// awaitOthers waits until each region has a leader other than the victim, and has completed its merge
// or joint change.
func (s *straggler) awaitOthers() {
	s.Poll(s.Knobs.Elections(stragglerWaitElections), s.Knobs.Ticks(1), func() bool {
		leaders := xslices.Filter(s.peers(), func(p event.Peer) bool {
			return p.Leader && p.Store != s.victim && !p.Merging && !region.IsJoint(p.Region)
		})
		isUnsettled := func(g nemesis.Region) bool {
			return !slices.ContainsFunc(leaders, func(p event.Peer) bool { return p.Region.GetId() == g.ID })
		}
		return s.HasViolation() || !slices.ContainsFunc(s.regions(), isUnsettled)
	})
}

// compactLogs makes none, some or all of the regions compact their logs.
func (s *straggler) compactLogs() {
	s.run(func(a *administrator) {
		percent := xrand.Pick(a.rng, 0, 50, 100)
		for _, g := range s.regions() {
			if a.rng.IntN(100) < percent {
				_ = a.writeKey(g) // which also wakes the region
				a.ForceCompaction(g.ID)
			}
		}
		if percent > 0 {
			a.p.Sleep(s.Knobs.Ticks(compactionTicks))
		}
	})
}

// pause waits for up to two heartbeats, in which a leader may or may not find the victim's position.
func (s *straggler) pause() {
	s.Advance(time.Duration(s.rng.Int64N(int64(s.Knobs.Ticks(2 * s.Knobs.Store.HeartbeatTicks)))))
}

// useRecoveredReplicas waits until the victim has caught up, makes it lead each region, and then
// changes one. Any wrong state of its replicas thus affects the whole region.
func (s *straggler) useRecoveredReplicas() {
	s.Poll(s.Knobs.Elections(stragglerWaitElections), s.Knobs.Ticks(1), func() bool {
		own := xslices.Filter(s.peers(), func(p event.Peer) bool { return p.Store == s.victim })
		victimLags := func(g nemesis.Region) bool {
			isCurrent := func(p event.Peer) bool {
				return p.Region.GetId() == g.ID && p.Region.GetRegionEpoch().GetVersion() == g.Version
			}
			return hasPeerOn(g, s.victim) && !slices.ContainsFunc(own, isCurrent)
		}
		return s.HasViolation() || !slices.ContainsFunc(s.regions(), victimLags)
	})
	s.run(func(a *administrator) {
		for _, g := range s.regions() {
			_ = a.makeVictimLead(g)
			_ = a.writeKey(g)
		}
	})
	s.perform([]regionOperation{opMergeOut, opMergeIn})
}

// makeVictimLead transfers the leadership of a region to the victim.
func (a *administrator) makeVictimLead(g nemesis.Region) error {
	if g.Leader == a.victim || !slices.Contains(state.VoterStores(g), a.victim) {
		return errInapplicable
	}
	return a.transferTo(g, a.victim)
}

// restartVictim briefly cuts the victim's power.
func (a *administrator) restartVictim(nemesis.Region) error {
	a.PowerCycle(a.victim)
	return nil
}

// neglectVictim only waits.
func (a *administrator) neglectVictim(nemesis.Region) error {
	d := a.Knobs.Elections(1 + a.rng.IntN(staleElectionsMax))
	a.Note("waits for %v", d)
	a.p.Sleep(d)
	return nil
}

// readFromVictim sends a replica read to each of the victim's peers in g's range. Each read has the
// epoch that its peer knows, like that of a client with a cache as stale as the peer. The reads stay
// pending while the step continues.
func (a *administrator) readFromVictim(g nemesis.Region) error {
	peers := xslices.Filter(a.Cluster.Peers(nil), func(p event.Peer) bool {
		overlaps := region.Overlaps(p.Region.GetStartKey(), p.Region.GetEndKey(), g.Start, g.End)
		return p.Store == a.victim && p.Initialized && overlaps
	})
	if len(peers) == 0 {
		return errInapplicable
	}
	for _, p := range peers {
		key := a.Cluster.FirstKey(nemesis.Region{Start: p.Region.GetStartKey(), End: p.Region.GetEndKey()})
		ctx := &kvrpcpb.Context{
			RegionId:    p.Region.GetId(),
			RegionEpoch: p.Region.GetRegionEpoch(),
			Peer:        &metapb.Peer{Id: p.Peer, StoreId: uint64(p.Store)},
			ReplicaRead: true,
		}
		var read wire.Call = &kvrpcpb.RawGetRequest{Context: ctx, Key: []byte(key)}
		if a.Workload.Transactions {
			read = &kvrpcpb.GetRequest{Context: ctx, Key: []byte(key), Version: 1}
		}
		what := phrase.Format("reads %q from the replica of %s on %s",
			phrase.Key(key), phrase.Region(ctx.GetRegionId()), phrase.Store(p.Store))
		_ = a.Request(state.NoFamily, what, func() error {
			_, err := kvclient.ProcCaller(a.p).CallStore(world.Addr{Node: p.Store}, read, a.Knobs.Ticks(1))
			return err
		})
	}
	return nil
}
