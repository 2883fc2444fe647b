package state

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

// Observer observes a running cluster. It checks the invariants and records the data that the
// report shows in addition to the history.
type Observer struct {
	w *sim.World
	// Stores is the bus on which all stores publish their events.
	Stores *event.Bus
	// PDs is the same for PD's members.
	PDs *pd.Events
	// Invariants checks the invariants of the stores' regions.
	Invariants *invariants.Observer
	// Members checks the invariants of PD's own Raft group.
	Members *invariants.Observer

	// Leaders lists the elections of all regions, in the order in which they happened.
	Leaders []report.Leader
	// leadersMax bounds the length of Leaders.
	leadersMax int
	// Waiting counts the pending client requests in each store.
	Waiting map[world.NodeID]uint64
	// Placement checks PD's operators and counts peer moves.
	Placement *placement
	// Timeline records key ranges and operators for the report.
	Timeline *timeline
	// Reached counts how often the run reached each coverage state.
	Reached map[string]uint64
	// counts holds the result of Counts.
	counts *eventCounts
	// KeepsMoments is Config.Observe.
	KeepsMoments bool
	// Moments holds the latest times at which states were reached, if KeepsMoments is set.
	Moments []harness.Moment
	// CatchUps counts what lagging replicas have missed. It is nil until WatchSituations is called.
	CatchUps *situations.CatchUps
	// Retries counts consecutive failures. It is set together with CatchUps.
	Retries *situations.Retries
}

// pdNames holds the names for violations in PD's own Raft group. The invariants see that group as
// their only region, and its members as stores.
var pdNames = phrase.Names{
	Region: func(uint64) string { return "PD's group" },
	Store:  cluster.PDName,
}

// NewObserver returns an observer for a cluster that starts with the given number of regions. The
// cluster must be configured to publish on the observer's buses.
func NewObserver(w *sim.World, regions int) *Observer {
	ob := &Observer{
		w:          w,
		Stores:     &event.Bus{},
		PDs:        &pd.Events{},
		Reached:    map[string]uint64{},
		Placement:  newPlacement(w.Now),
		Timeline:   newTimeline(w.Now, regions),
		Waiting:    map[world.NodeID]uint64{},
		leadersMax: leadersMax + leadersPerRegion*regions,
	}
	ob.Invariants = invariants.New(w.Now, ob.Stores)
	ob.Invariants.WatchDisks(w.Commits)
	ob.Members = ob.Invariants.NewChild(pdNames, &ob.PDs.Bus)
	ob.subscribe()
	ob.counts = countEvents(ob.Stores, ob.PDs)
	return ob
}

// subscribe subscribes to the events that the report and the checks need.
// The invariants have subscribed before, so these handlers see their updated state.
func (ob *Observer) subscribe() {
	// The invariants listen on the stores' bus, so forward the heartbeats that PD receives.
	ob.PDs.RegionHeartbeat.On(func(e event.RegionReported) {
		if e.Store != apiclient.UnknownID { // such a heartbeat is forged by apiclient.PDCaller
			ob.Stores.RegionReported.Publish(e)
		}
	})
	ob.Stores.Elected.On(func(e event.Elected) {
		if len(ob.Leaders) < ob.leadersMax {
			ob.Leaders = append(ob.Leaders, report.Leader{
				Region: e.Region,
				Store:  e.Store,
				From:   ob.w.Now(),
				Term:   e.Term,
			})
		}
	})
	ob.Stores.Load.On(func(e event.Load) { ob.Waiting[e.Store] = e.Requests })

	// A state that is never reached must appear in the summary too.
	for _, s := range clustersim.States() {
		ob.Reached[s.Name] = 0
	}
	ob.Stores.Reached.On(func(e event.Reached) { ob.noteReached(e.State, e.Store) })
	ob.PDs.Reached.On(func(e event.Reached) { ob.noteReached(e.State, 0 /* store */) })

	ob.Stores.RegionChanged.On(func(e event.RegionChanged) {
		// A lagging replica may still report a region that has been merged away.
		if ob.Invariants.MergeTarget(e.Region.GetId()) == 0 {
			ob.Placement.onRegionChanged(e.Region)
		}
		ob.Timeline.recordRange(e.Region)
	})
	ob.Stores.Split.On(func(e event.Split) {
		for _, r := range e.Parts {
			ob.Timeline.recordRange(r)
		}
	})
	ob.Stores.MergeCommitted.On(func(e event.MergeCommitted) {
		ob.onMerged(e.Source.GetId())
		ob.Timeline.recordRange(e.Region)
	})
	ob.Stores.MergeHistory.On(func(e event.MergeHistory) {
		for _, m := range e.Merged.GetRegions() {
			ob.onMerged(m.GetId())
		}
	})

	ob.PDs.TookOver.On(func(e pd.TookOver) {
		ob.Placement.onNewLeader(e.Cluster.View(e.Now))
		ob.Timeline.onNewLeader()
	})
	pdcheck.Watch(ob.PDs, ob.Placement.fail)
	ob.PDs.OperatorStarted.On(func(e pd.OperatorStarted) {
		ob.Placement.onOperatorStarted(e.Operator)
		ob.Timeline.onOperatorStarted(e.Operator)
	})
	ob.PDs.OperatorEnded.On(func(e pd.OperatorEnded) {
		ob.Placement.onOperatorEnded(e.OperatorRecord)
		ob.Timeline.onOperatorEnded(e.OperatorRecord)
	})
}

// WatchSituations starts to count situations. A lag counts once the replica has missed a heartbeat,
// and a retry if it follows the previous attempt by half an election timeout.
func (ob *Observer) WatchSituations(k *knobs.Knobs) {
	ob.CatchUps = situations.WatchCatchUps(ob.Stores, ob.w.Now, k.Ticks(k.Store.HeartbeatTicks))
	ob.Retries = situations.WatchRetries(ob.Stores, ob.PDs, ob.w.Now, k.Elections(1)/2)
}

// onMerged records that a region was merged into another.
func (ob *Observer) onMerged(region uint64) {
	ob.Timeline.onMerged(region)
	ob.Placement.onMerged(region)
}

// ComparePDMembers checks that PD members with the same applied index hold the same data.
// Members that are down or have lost their disks are skipped.
func (ob *Observer) ComparePDMembers(c *clustersim.Sim) {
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
	ob.Members.CheckHashes(hashes)
}

// noteReached counts a state, and keeps its moment if the run is observed. store is 0 for a state of PD.
func (ob *Observer) noteReached(state string, store world.NodeID) {
	ob.Reached[state]++
	if !ob.KeepsMoments {
		return
	}
	if len(ob.Moments) == harness.MomentsObservedMax {
		ob.Moments = slices.Delete(ob.Moments, 0, len(ob.Moments)/2)
	}
	ob.Moments = append(ob.Moments, harness.Moment{At: ob.w.Now(), Node: store, State: state})
}
