package steps

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A real-size run has the production settings, with all amounts of data divided by knobs.Scale. It
// ends with this step, which limits links and disks by the same factor. One load then continues
// through three stages: a region fills and splits, a store restarts, and a new store joins. A
// cluster that only converges once the writes stop therefore fails.
//
// Messages state amounts of data as they would be in production.

var (
	// CheckRegionSize bounds the size of each region in a real-size run.
	CheckRegionSize = state.NewCheck("region grows beyond twice its limit",
		"Under continuous writes at real size, a region is split before it holds twice its limit.")
	// CheckSustainsLoad is violated if a real-size cluster cannot keep up with its load.
	CheckSustainsLoad = state.NewCheck("cluster does not sustain its load",
		"At real size, writes that fit the links and disks are acknowledged at half their rate or more.")
	// CheckRestartSnapshot is violated if a short absence of a store has cost it a snapshot.
	CheckRestartSnapshot = state.NewCheck("short restart needs a snapshot",
		"A replica that has missed less than a quarter of a full region catches up from the log.")
	// CheckCatchesUp bounds the time that a restarted store needs in a real-size run.
	CheckCatchesUp = state.NewCheck("restarted store does not catch up",
		"Under continuous writes, a restarted store catches up in the time that its link needs.")
	// CheckFillsStore bounds the time until a new store has its share in a real-size run.
	CheckFillsStore = state.NewCheck("new store is not filled in time",
		"Under continuous writes, a new store gets its share of the replicas in the time that its link needs.")
)

const (
	// regionSizeFactor bounds the size of a region, as a multiple of the split limit.
	regionSizeFactor = 2
	// fillPercent is the amount of data that the first stage writes, in percent of the split limit.
	// It exceeds the bound, so a region that does not split is noticed.
	fillPercent = 250
	// A leader must retain the log for a follower that lags by up to 1/retainedShare of the split
	// limit. Up to that size, the log is much cheaper to send than a typical region.
	retainedShare = 4
	// catchUpElections is the time that a restarted store may take in addition to the transfer, in
	// election timeouts. The store registers, its regions may have to wake up or elect a leader,
	// and each leader probes the store's log.
	catchUpElections = 5
	// transferPercent is the time that a transfer may take, in percent of the time that its bytes
	// occupy the link. The rest is for round trips and for the unequal progress of streams.
	transferPercent = 150
	// moveHeartbeats is the time that the steps of a move may take in addition to the transfer, in
	// region heartbeats. A leader reports each step at once, but PD may have to wait for one
	// periodic heartbeat to start the move, and for another to see that the learner has caught up.
	moveHeartbeats = 2
	// joinHeartbeats is the time until PD uses a new store and sees the result, in store
	// heartbeats.
	joinHeartbeats = 5
	// realSizePoll is the interval at which the step checks its bounds.
	realSizePoll = 200 * time.Millisecond
)

// RealSizeStep runs the step of a real-size run.
type RealSizeStep struct {
	state.Script
	// quiescence compares the replicas after the load.
	quiescence *checks.Quiescence
	// load writes throughout the step.
	load *steadyLoad
	// transfers accounts for all snapshots of the step.
	transfers *transfers
}

// RunUnderLoad performs the stages of the step. It leaves the bandwidths limited.
func (rs *RealSizeStep) RunUnderLoad(rng *rand.Rand, outage func(func()) func()) {
	k := rs.Knobs.RealSize
	rs.Note("limits the links of all stores to %s/s, and their disks to %s/s",
		realBytes(k.Bandwidth/knobs.Scale), realBytes(k.DiskBandwidth/knobs.Scale))
	for _, n := range rs.Cluster.Stores() {
		rs.World.SetBandwidth(n, k.Bandwidth/knobs.Scale)
		rs.World.SetDiskBandwidth(n, k.DiskBandwidth/knobs.Scale)
	}
	regions := rs.Cluster.Regions()
	rs.transfers = watchTransfers(rs.Script)
	rs.load = newSteadyLoad(rs.Script, rs.Cluster.FirstKey(regions[rng.IntN(len(regions))]))
	rs.load.offerBytes(k.FillRate)
	stopLoad := rs.load.start()
	rs.UntilViolated(
		rs.fill,
		outage(func() { rs.restartStore(rng) }),
		rs.addStore,
		stopLoad,
		rs.quiescence.SettleAndCompare,
	)
}

// await runs the simulation until done returns true, or a violation is found. It checks the sizes
// of the regions meanwhile, and reports whether the run is still without a violation.
func (rs *RealSizeStep) await(done func() bool) bool {
	for !rs.HasViolation() && !done() {
		rs.Advance(realSizePoll)
		rs.checkRegionSizes()
	}
	return !rs.HasViolation()
}

// awaitTime is like await for a fixed duration.
func (rs *RealSizeStep) awaitTime(d time.Duration) bool {
	end := rs.World.Now().Add(d)
	return rs.await(func() bool { return rs.World.Now() >= end })
}

// checkRegionSizes checks the size of each region. It counts only the load's acknowledged pairs, so
// it does not depend on the stores' own estimates, and never overstates a size.
func (rs *RealSizeStep) checkRegionSizes() {
	limit := rs.Knobs.Store.RegionSplitBytes
	for _, g := range rs.Cluster.Regions() {
		size := rs.load.bytesIn(g)
		rs.CountChecks(CheckRegionSize, 1)
		if size > regionSizeFactor*limit {
			rs.Violate(CheckRegionSize, "%s holds %s under writes of %s, but should split at %s",
				phrase.Region(g.ID), realBytes(size), rs.load, realBytes(limit))
			return
		}
	}
}

// fill writes enough for several regions into one.
func (rs *RealSizeStep) fill() {
	rs.CountChecks(CheckSustainsLoad, 1)
	want := rs.Knobs.Store.RegionSplitBytes * fillPercent / 100
	// The writes may also wait for an election after each split.
	limit := 2*transferTime(want, rs.Knobs.RealSize.FillRate/knobs.Scale) + rs.Knobs.Elections(catchUpElections)
	began := rs.World.Now()
	rs.await(func() bool {
		if rs.World.Now().Sub(began) > limit {
			rs.Violate(CheckSustainsLoad, "only %s were written in %v at an offered %s",
				realBytes(rs.load.acknowledged), limit, rs.load)
		}
		return rs.load.acknowledged >= want
	})
}

// absence is the state of the cluster from the crash of a store until that store has caught up.
type absence struct {
	// store is the store that has crashed.
	store world.NodeID
	// current holds those of its peers that could continue from their leader's log, by region ID.
	current map[uint64]event.Peer
	// missed is the size of the entries that have been proposed since the crash, by region ID.
	missed map[uint64]uint64
	// ended is set once the store has caught up.
	ended bool
}

// restartStore powers off a store of the busiest region for a few seconds, under many small puts.
func (rs *RealSizeStep) restartStore(rng *rand.Rand) {
	if !rs.Allows("kill/store") {
		return
	}
	k := rs.Knobs.RealSize
	rs.load.offerSmallPuts()
	if !rs.awaitTime(rs.Knobs.Elections(1)) {
		return
	}
	peers := rs.load.hotRegion().Peers
	a := rs.watchAbsence(peers[rng.IntN(len(peers))].Store)
	defer func() { a.ended = true }()
	rs.Inject(catalog.PowerLoss(rs.Cluster, a.store))
	rs.transfers.outages++
	ok := rs.awaitTime(k.Downtime)
	rs.Heal()
	rs.transfers.outages++
	if !ok {
		return
	}

	began := rs.World.Now()
	link := rs.transfers.meterLink(a.store, k.Bandwidth/knobs.Scale)
	var missed uint64
	//tidy:maporder the result is a sum
	for id := range a.current {
		missed += a.missed[id]
	}
	rs.CountChecks(CheckCatchesUp, len(a.current))
	rs.CountChecks(CheckRestartSnapshot, len(a.current))
	// The store has caught up once it has applied all that was committed one poll earlier.
	committed := rs.commitIndexes()
	rs.await(func() bool {
		lagging := rs.findLagging(a, committed)
		committed = rs.commitIndexes()
		took := rs.World.Now().Sub(began)
		limit := rs.Knobs.Elections(catchUpElections) + link.timeFor(missed+rs.transfers.neededBy(a.store, began))
		if lagging != 0 && took > limit {
			rs.Violate(CheckCatchesUp, "%s was down for %v and missed %s, but still lags in %s after %v%s",
				phrase.Store(a.store), k.Downtime, realBytes(missed), phrase.Region(lagging), took,
				phrase.Detail(" (%s)", rs.Cluster.Describe(lagging)))
		}
		return lagging == 0
	})
}

// watchAbsence starts to check that the peers of a store, which is about to crash, will need no
// snapshot.
func (rs *RealSizeStep) watchAbsence(store world.NodeID) *absence {
	a := &absence{store: store, current: map[uint64]event.Peer{}, missed: map[uint64]uint64{}}
	peers := rs.Cluster.Peers(nil)
	for _, p := range peers {
		// Any replica may become the leader, and one that started from a snapshot has a short log.
		lacksEntries := func(q event.Peer) bool {
			return q.Region.GetId() == p.Region.GetId() && q.Truncated > p.Applied
		}
		if p.Store == store && p.Initialized && !slices.ContainsFunc(peers, lacksEntries) {
			a.current[p.Region.GetId()] = p
		}
	}

	event.On(&rs.Observer.Stores.EntryProposed, func(e event.EntryProposed) {
		a.missed[e.Region] += uint64(len(e.Payload.Data))
	})
	event.On(&rs.Observer.Stores.SnapshotApplied, func(e event.SnapshotApplied) {
		id := e.Region.GetId()
		p, isCurrent := a.current[id]
		switch {
		case a.ended || !isCurrent:
		case e.Store != store || region.FindPeerByID(e.Region, p.Peer) == nil:
			delete(a.current, id) // PD has moved a replica
		case a.missed[id] <= rs.Knobs.Store.RegionSplitBytes/retainedShare:
			rs.Violate(CheckRestartSnapshot, "%s was down for %v and missed %d entries (%s) of %s, "+
				"but received a snapshot of the whole region",
				phrase.Store(store), rs.Knobs.RealSize.Downtime, e.Index-p.Applied, realBytes(a.missed[id]),
				phrase.Region(id))
		}
	})
	return a
}

// commitIndexes returns the highest commit index of each region on the running stores.
func (rs *RealSizeStep) commitIndexes() map[uint64]uint64 {
	committed := map[uint64]uint64{}
	for _, p := range rs.Cluster.Peers(nil) {
		committed[p.Region.GetId()] = max(committed[p.Region.GetId()], p.Commit)
	}
	return committed
}

// findLagging returns a region whose replica on the restarted store has not applied the given
// commit index, or 0. Regions that were split off meanwhile count too.
func (rs *RealSizeStep) findLagging(a *absence, committed map[uint64]uint64) uint64 {
	applied := map[uint64]uint64{}
	for _, p := range rs.Cluster.Peers(nil) {
		if p.Store == a.store {
			applied[p.Region.GetId()] = p.Applied
		}
	}
	isVoter := func(m target.Peer) bool { return m.Store == a.store && !m.Learner }
	lags := func(g target.Region) bool {
		return slices.ContainsFunc(g.Peers, isVoter) && applied[g.ID] < committed[g.ID]
	}
	return xslices.Find(rs.Cluster.Regions(), lags).ID
}

// addStore adds an empty store behind a slow link, and waits until PD has filled it.
func (rs *RealSizeStep) addStore() {
	k := rs.Knobs.RealSize
	s := &rs.Knobs.Store
	id := rs.AddEmptyStore(state.AddStoreVariant)
	if id == 0 {
		return
	}
	rs.load.offerBytes(k.JoinRate)
	rs.Note("limits the link of %s to %s/s", phrase.Store(id), realBytes(k.NewStoreBandwidth/knobs.Scale))
	rs.World.SetBandwidth(id, k.NewStoreBandwidth/knobs.Scale)
	rs.World.SetDiskBandwidth(id, k.DiskBandwidth/knobs.Scale)

	began := rs.World.Now()
	link := rs.transfers.meterLink(id, k.NewStoreBandwidth/knobs.Scale)
	joinTime := rs.Knobs.Ticks(joinHeartbeats * s.StoreHeartbeatTicks)
	roundTime := rs.Knobs.PD.ScheduleEvery + rs.Knobs.Ticks(moveHeartbeats*s.RegionHeartbeatTicks)
	rs.CountChecks(CheckFillsStore, 1)
	rs.await(func() bool {
		problem := rs.describeUnfilled(id)
		took := rs.World.Now().Sub(began)
		needed := rs.transfers.neededBy(id, began)
		// Moves run concurrently, so the time for their steps is not simply added to the transfers.
		moves := rs.transfers.movesTo(id)
		rounds := 1 + moves/rs.concurrentMoves()
		limit := joinTime + time.Duration(rounds)*roundTime + link.timeFor(needed)
		if problem != "" && took > limit {
			rs.Violate(CheckFillsStore, "%s is not filled after %v, although its link carries the %s of its %d "+
				"regions in %v: %s", phrase.Store(id), took, realBytes(needed), moves,
				transferTime(needed, link.bandwidth).Round(state.ProgressInterval), problem)
		}
		return problem == "" && took >= joinTime
	})
}

// concurrentMoves returns the number of replicas that can move to one store at a time.
func (rs *RealSizeStep) concurrentMoves() int {
	return min(rs.Knobs.PD.OperatorsPerStoreMax, rs.Knobs.Store.SnapshotsReceivingMax)
}

// describeUnfilled describes why a new store does not have its share of the replicas, or returns
// "".
func (rs *RealSizeStep) describeUnfilled(store world.NodeID) string {
	voters, all := 0, 0
	for _, g := range rs.Cluster.Regions() {
		for _, m := range g.Peers {
			if !m.Learner {
				all++
			}
			if m.Store == store && m.Learner {
				return fmt.Sprintf("its replica of region %d is still a learner", g.ID)
			}
			if m.Store == store {
				voters++
			}
		}
	}
	if clustersim.IsUnderfilled(rs.Cluster.PD(), store) {
		return fmt.Sprintf("it has %d of the cluster's %d replicas", voters, all)
	}
	return ""
}

// transferTime returns the time that the bytes take at a rate in bytes per second.
func transferTime(bytes, rate uint64) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(rate)
}

// realBytes formats an amount of data of a real-size run as the amount that it stands for.
func realBytes(bytes uint64) string {
	return fmt.Sprintf("%.1f MiB", float64(bytes)*knobs.Scale/(1<<20))
}
