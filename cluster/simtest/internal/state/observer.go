package state

import (
	"slices"

	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apiclient"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/pdcheck"
	"ordeal/cluster/simtest/invariants"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness/runs"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/pd"
	"ordeal/world"
	"ordeal/world/sim"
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

	// Roles records the roles of the stores' replicas, and PDRoles those of PD's members.
	Roles, PDRoles *report.RoleLog
	// Waiting counts the pending client requests in each store.
	Waiting map[world.NodeID]uint64
	// Placement checks PD's operators and counts peer moves.
	Placement *Placement
	// Timeline records key ranges and operators for the report.
	Timeline *Timeline
	// Reached counts how often the run reached each coverage state.
	Reached map[string]uint64
	// counts holds the number of events and messages of each kind.
	counts *eventCounts
	// KeepsNodeEvents makes the observer fill NodeEvents.
	KeepsNodeEvents bool
	// NodeEvents holds the latest times at which states were reached, if KeepsNodeEvents is set.
	NodeEvents []runs.NodeEvent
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
		w:         w,
		Stores:    &event.Bus{},
		PDs:       &pd.Events{},
		Reached:   map[string]uint64{},
		Placement: newPlacement(w.Now),
		Timeline:  newTimeline(w.Now, regions),
		Waiting:   map[world.NodeID]uint64{},
	}
	ob.Invariants = invariants.New(w.Now, ob.Stores)
	ob.Invariants.WatchDisks(w.Commits)
	ob.Members = ob.Invariants.NewChild(pdNames, &ob.PDs.Bus)
	ob.subscribe()
	ob.Roles, ob.PDRoles = watchRoles(w, ob.Stores), watchRoles(w, &ob.PDs.Bus)
	ob.counts = countEvents(ob.Stores, ob.PDs)
	return ob
}

// subscribe subscribes to the events that the report and the checks need.
// The invariants have subscribed before, so these handlers see their updated state.
func (ob *Observer) subscribe() {
	// The invariants listen on the stores' bus, so forward the heartbeats that PD receives.
	event.On(&ob.PDs.RegionHeartbeat, func(e event.RegionReported) {
		if e.Store != apiclient.UnknownID { // such a heartbeat is forged by apiclient.PDCaller
			event.Publish(&ob.Stores.RegionReported, e)
		}
	})
	event.On(&ob.Stores.Load, func(e event.Load) { ob.Waiting[e.Store] = e.Requests })

	// A state that is never reached must appear in the summary too.
	for _, s := range clustersim.States() {
		ob.Reached[s.Name] = 0
	}
	event.On(&ob.Stores.Reached, func(e event.Reached) { ob.noteReached(e.State, e.Store) })
	event.On(&ob.PDs.Reached, func(e event.Reached) { ob.noteReached(e.State, 0 /* store */) })

	event.On(&ob.Stores.RegionChanged, func(e event.RegionChanged) { ob.Timeline.recordRange(e.Region) })
	event.On(&ob.Stores.Split, func(e event.Split) {
		for _, r := range e.Parts {
			ob.Timeline.recordRange(r)
		}
	})
	event.On(&ob.Stores.MergeCommitted, func(e event.MergeCommitted) {
		ob.Timeline.onMerged(e.Source.GetId())
		ob.Timeline.recordRange(e.Region)
	})
	event.On(&ob.Stores.MergeHistory, func(e event.MergeHistory) {
		for _, m := range e.Merged.GetRegions() {
			ob.Timeline.onMerged(m.GetId())
		}
	})

	event.On(&ob.PDs.TookOver, func(e pd.TookOver) {
		ob.Placement.onNewLeader(e.Cluster.View(e.Now))
		ob.Timeline.onNewLeader()
	})
	pdcheck.Watch(ob.PDs, ob.Placement.fail)
	event.On(&ob.PDs.OperatorStarted, func(e pd.OperatorStarted) {
		ob.Placement.onOperatorStarted(e.Operator)
		ob.Timeline.onOperatorStarted(e.Operator)
	})
	event.On(&ob.PDs.OperatorEnded, func(e pd.OperatorEnded) { ob.Timeline.onOperatorEnded(e.OperatorRecord) })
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

// noteReached counts a state, and keeps its event if KeepsNodeEvents is set. store is 0 for a state
// of PD.
func (ob *Observer) noteReached(state string, store world.NodeID) {
	ob.Reached[state]++
	if !ob.KeepsNodeEvents {
		return
	}
	if len(ob.NodeEvents) == runs.NodeEventsKeptMax {
		ob.NodeEvents = slices.Delete(ob.NodeEvents, 0, len(ob.NodeEvents)/2)
	}
	ob.NodeEvents = append(ob.NodeEvents, runs.NodeEvent{At: ob.w.Now(), Node: store, State: state})
}
