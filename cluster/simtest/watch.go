package simtest

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/internal/coverage"
	"ordeal/internal/event"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
	"ordeal/world/sim"
)

// A report holds at most leadersMax leader changes, plus leadersPerRegion for each initial region,
// which has one leader at first and another after leaders are balanced.
const (
	leadersMax       = 5000
	leadersPerRegion = 2
)

// observer observes a running cluster. It checks the invariants and records the data that the
// report shows in addition to the history.
type observer struct {
	w      *sim.World
	stores *event.Bus
	pds    *pd.Events
	inv    *invariants.Observer
	// members checks the invariants of PD's own Raft group.
	members *invariants.Observer

	leaders []leadership
	// leadersMax bounds leaders.
	leadersMax int
	// waiting counts the pending client requests in each store.
	waiting map[world.NodeID]uint64
	// placement tracks peer moves, and timeline records them for the report.
	placement *placement
	timeline  *timeline
	// reached counts how often the run reached each coverage state.
	reached coverage.Counts
	// hibernations counts how often a peer began to hibernate.
	hibernations int
}

// leadership records the election of a leader.
type leadership struct {
	at     world.Time
	region uint64
	store  world.NodeID
	term   uint64
}

var storeNamed = regexp.MustCompile(`\bstore (\d+)`)

// renameForPD rewrites an invariant's message for PD's own Raft group, in which members are stores.
func renameForPD(text string) string {
	text = strings.ReplaceAll(text, fmt.Sprintf("region %d", pd.GroupID), "PD's group")
	return storeNamed.ReplaceAllStringFunc(text, func(store string) string {
		// the pattern matches only digits
		id, _ := strconv.Atoi(storeNamed.FindStringSubmatch(store)[1])
		return cluster.PDName(world.NodeID(id))
	})
}

func newWatch(w *sim.World, regions int) *observer {
	v := &observer{
		w: w, stores: &event.Bus{}, pds: &pd.Events{}, reached: coverage.NewCounts(cluster.States()),
		placement: newPlacement(w.Now), timeline: newTimeline(w.Now, regions), waiting: map[world.NodeID]uint64{},
		leadersMax: leadersMax + leadersPerRegion*regions,
	}
	v.inv = invariants.New(w.Now, v.stores)
	v.inv.WatchDisks(w.Commits)
	v.members = v.inv.Of(renameForPD, &v.pds.Bus)
	v.listen()
	return v
}

// follow attaches the observer to a cluster that publishes to the observer's event buses.
func (v *observer) follow(c *cluster.Sim, l invariants.Limits) {
	v.inv.View, v.members.View, v.inv.Limits = c, c, l
}

// listen subscribes to the events that the report and the phases need.
func (v *observer) listen() {
	v.pds.RegionHeartbeat.On(v.stores.RegionReported.Publish)
	v.stores.Elected.On(func(e event.Elected) {
		if len(v.leaders) < v.leadersMax {
			v.leaders = append(v.leaders, leadership{v.w.Now(), e.Region, e.Store, e.Term})
		}
	})
	v.stores.Hibernated.On(func(event.Hibernated) { v.hibernations++ })
	v.stores.Load.On(func(e event.Load) { v.waiting[e.Store] = e.Requests })
	reached := func(e event.Reached) { v.reached.Reached(e.State) }
	v.stores.Reached.On(reached)
	v.pds.Reached.On(reached)

	v.stores.RegionChanged.On(func(e event.RegionChanged) {
		if v.inv.MergeTarget(e.Region.GetId()) == 0 {
			v.placement.changed(e.Region)
		}
		v.timeline.region(e.Region)
	})
	v.stores.Split.On(func(e event.Split) {
		for _, r := range e.Parts {
			v.timeline.region(r)
		}
	})
	v.stores.MergeCommitted.On(func(e event.MergeCommitted) {
		v.ended(e.Source.GetId())
		v.timeline.region(e.Region)
	})
	v.stores.MergeHistory.On(func(e event.MergeHistory) {
		for _, m := range e.Merged.GetRegions() {
			v.ended(m.GetId())
		}
	})
	v.pds.TookOver.On(func(s *core.Snapshot) {
		v.placement.booted(s)
		v.timeline.booted()
	})
	v.pds.StoreChanged.On(v.placement.storeChanged)
	v.pds.OperatorStarted.On(func(e pd.OperatorStarted) {
		v.placement.started(e.Operator, e.Input, e.Running)
		v.timeline.started(e.Operator)
	})
	v.pds.OperatorEnded.On(func(e pd.OperatorEnded) {
		v.placement.ended(e.OperatorRecord)
		v.timeline.stopped(e.OperatorRecord)
	})
}

// ended records that a region was merged into another.
func (v *observer) ended(region uint64) {
	v.timeline.merged(region)
	v.placement.merged(region)
}

// forget drops the pending requests of a lost store.
func (v *observer) forget(s world.NodeID) { delete(v.waiting, s) }

// anyWaiting reports whether any store has a pending client request.
func (v *observer) anyWaiting() bool {
	//tidy:maporder any one will do
	for _, n := range v.waiting {
		if n > 0 {
			return true
		}
	}
	return false
}

// checkNoPendingRequests checks that no client request is still pending. It is called when all clients have
// finished.
func (v *observer) checkNoPendingRequests() {
	for _, s := range slices.Sorted(maps.Keys(v.waiting)) {
		v.inv.Queue(s, "client requests that never complete", v.waiting[s], 0)
	}
}

// compareReplicas checks that the replicas of a quiescent cluster hold the same data.
func (v *observer) compareReplicas(replicas []cluster.Replica) {
	hashes := make([]invariants.ReplicaHash, 0, len(replicas))
	for _, r := range replicas {
		hashes = append(hashes, invariants.ReplicaHash(r))
	}
	v.inv.CheckHashes(hashes)
}

// comparePDMembers checks that PD members with the same applied index hold the same data.
func (v *observer) comparePDMembers(c *cluster.Sim) {
	if len(c.Regions()) > manyRegions {
		return // a snapshot may omit some regions
	}
	var hashes []invariants.ReplicaHash
	for _, n := range c.PDs() {
		if m := c.PDMember(n); m != nil && !c.Fenced(n) {
			applied, hash, pairs := m.Data()
			hashes = append(hashes, invariants.ReplicaHash{Store: n, Region: pd.GroupID, Applied: applied, Hash: hash,
				Pairs: pairs})
		}
	}
	v.members.CheckHashes(hashes)
}
