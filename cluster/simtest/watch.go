package simtest

import (
	"slices"

	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/pdcheck"
	"ordeal/cluster/internal/situations"
	"ordeal/cluster/invariants"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/pd"
	"ordeal/world"
	"ordeal/world/sim"
)

// A report holds at most leadersMax leader changes, plus leadersPerRegion for each initial region.
// Each initial region has one leader at first, and another after leaders are balanced.
const (
	leadersMax       = 5000
	leadersPerRegion = 2
)

// observer observes a running cluster. It checks the invariants and records the data that the
// report shows in addition to the history.
type observer struct {
	w *sim.World
	// stores is the bus on which all stores publish their events.
	stores *event.Bus
	// pds is the same for PD's members.
	pds *pd.Events
	// inv checks the invariants of the stores' regions.
	inv *invariants.Observer
	// members checks the invariants of PD's own Raft group.
	members *invariants.Observer

	// leaders lists the elections of all regions, in the order in which they happened.
	leaders []report.Leader
	// leadersMax bounds the length of the leaders slice.
	leadersMax int
	// waiting counts the pending client requests in each store.
	waiting map[world.NodeID]uint64
	// placement checks PD's operators and counts peer moves.
	placement *placement
	// timeline records key ranges and operators for the report.
	timeline *timeline
	// changes counts the changes to regions for the summary.
	changes *changeCounter
	// reached counts how often the run reached each coverage state.
	reached map[string]uint64
	// keepsMoments is Config.Observe.
	keepsMoments bool
	// moments holds the latest times at which states were reached, if keepsMoments is set.
	moments []harness.Moment
	// catchUps counts what lagging replicas have missed. It is nil until watchSituations is called.
	catchUps *situations.CatchUps
	// retries counts consecutive failures. It is set together with catchUps.
	retries *situations.Retries
}

// pdNames holds the names for violations in PD's own Raft group. The invariants see that group as
// their only region, and its members as stores.
var pdNames = phrase.Names{
	Region: func(uint64) string { return "PD's group" },
	Store:  cluster.PDName,
}

// newObserver returns an observer for a cluster that starts with the given number of regions. The
// cluster must be configured to publish on the observer's buses.
func newObserver(w *sim.World, regions int) *observer {
	ob := &observer{
		w:          w,
		stores:     &event.Bus{},
		pds:        &pd.Events{},
		reached:    map[string]uint64{},
		placement:  newPlacement(w.Now),
		timeline:   newTimeline(w.Now, regions),
		waiting:    map[world.NodeID]uint64{},
		leadersMax: leadersMax + leadersPerRegion*regions,
	}
	ob.inv = invariants.New(w.Now, ob.stores)
	ob.inv.WatchDisks(w.Commits)
	ob.members = ob.inv.NewChild(pdNames, &ob.pds.Bus)
	ob.changes = newChangeCounter(ob.stores)
	ob.subscribe()
	return ob
}

// subscribe subscribes to the events that the report and the phases need.
// The invariants have subscribed before, so these handlers see their updated state.
func (ob *observer) subscribe() {
	// The invariants listen on the stores' bus, so forward the heartbeats that PD receives.
	ob.pds.RegionHeartbeat.On(func(e event.RegionReported) {
		if e.Store != apiclient.UnknownID { // such a heartbeat is forged by apiclient.PDCaller
			ob.stores.RegionReported.Publish(e)
		}
	})
	ob.stores.Elected.On(func(e event.Elected) {
		if len(ob.leaders) < ob.leadersMax {
			ob.leaders = append(ob.leaders, report.Leader{
				Region: e.Region,
				Store:  e.Store,
				From:   ob.w.Now(),
				Term:   e.Term,
			})
		}
	})
	ob.stores.Load.On(func(e event.Load) { ob.waiting[e.Store] = e.Requests })

	// A state that is never reached must appear in the summary too.
	for _, s := range clustersim.States() {
		ob.reached[s.Name] = 0
	}
	ob.stores.Reached.On(func(e event.Reached) { ob.noteReached(e.State, e.Store) })
	ob.pds.Reached.On(func(e event.Reached) { ob.noteReached(e.State, 0 /* store */) })

	ob.stores.RegionChanged.On(func(e event.RegionChanged) {
		// A lagging replica may still report a region that has been merged away.
		if ob.inv.MergeTarget(e.Region.GetId()) == 0 {
			ob.placement.onRegionChanged(e.Region)
		}
		ob.timeline.recordRange(e.Region)
	})
	ob.stores.Split.On(func(e event.Split) {
		for _, r := range e.Parts {
			ob.timeline.recordRange(r)
		}
	})
	ob.stores.MergeCommitted.On(func(e event.MergeCommitted) {
		ob.onMerged(e.Source.GetId())
		ob.timeline.recordRange(e.Region)
	})
	ob.stores.MergeHistory.On(func(e event.MergeHistory) {
		for _, m := range e.Merged.GetRegions() {
			ob.onMerged(m.GetId())
		}
	})

	ob.pds.TookOver.On(func(e pd.TookOver) {
		ob.placement.onNewLeader(e.Cluster.View(e.Now))
		ob.timeline.onNewLeader()
	})
	pdcheck.Watch(ob.pds, ob.placement.fail)
	ob.pds.OperatorStarted.On(func(e pd.OperatorStarted) {
		ob.placement.onOperatorStarted(e.Operator)
		ob.timeline.onOperatorStarted(e.Operator)
	})
	ob.pds.OperatorEnded.On(func(e pd.OperatorEnded) {
		ob.placement.onOperatorEnded(e.OperatorRecord)
		ob.timeline.onOperatorEnded(e.OperatorRecord)
	})
}

// watchSituations starts to count situations. A lag counts once the replica has missed a heartbeat,
// and a retry if it follows the previous attempt by half an election timeout.
func (ob *observer) watchSituations(k *knobs.Knobs) {
	ob.catchUps = situations.WatchCatchUps(ob.stores, ob.w.Now, k.Ticks(k.Store.HeartbeatTicks))
	ob.retries = situations.WatchRetries(ob.stores, ob.pds, ob.w.Now, k.Elections(1)/2)
}

// onMerged records that a region was merged into another.
func (ob *observer) onMerged(region uint64) {
	ob.timeline.onMerged(region)
	ob.placement.onMerged(region)
}

// comparePDMembers checks that PD members with the same applied index hold the same data.
// Members that are down or have lost their disks are skipped.
func (ob *observer) comparePDMembers(c *clustersim.Sim) {
	if len(c.Regions()) > knobs.ManyRegions {
		return // a snapshot may omit some regions
	}
	var hashes []invariants.ReplicaHash
	for _, n := range c.PDs() {
		m := c.PDMember(n)
		if m == nil || c.IsFenced(n) {
			continue
		}
		applied, hash, pairs := m.Data()
		hashes = append(hashes, invariants.ReplicaHash{
			Store:  n,
			Region: pd.GroupID,
			Index:  applied,
			Hash:   hash,
			Pairs:  pairs,
		})
	}
	ob.members.CheckHashes(hashes)
}

// noteReached counts a state, and keeps its moment if the run is observed. store is 0 for a state of PD.
func (ob *observer) noteReached(state string, store world.NodeID) {
	ob.reached[state]++
	if !ob.keepsMoments {
		return
	}
	if len(ob.moments) == harness.MomentsObservedMax {
		ob.moments = slices.Delete(ob.moments, 0, len(ob.moments)/2)
	}
	ob.moments = append(ob.moments, harness.Moment{At: ob.w.Now(), Node: store, State: state})
}
