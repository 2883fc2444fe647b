package state

import (
	"bytes"
	"math"
	"slices"

	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/pdcheck"
	clustersim "ordeal/cluster/internal/sim"
	"ordeal/cluster/invariants"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/wire"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/raft"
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

	event.On(&ob.Stores.RegionChanged, func(e event.RegionChanged) {
		// A lagging replica may still report a region that has been merged away.
		if ob.Invariants.MergeTarget(e.Region.GetId()) == 0 {
			ob.Placement.onRegionChanged(e.Region)
		}
		ob.Timeline.recordRange(e.Region)
	})
	event.On(&ob.Stores.Split, func(e event.Split) {
		for _, r := range e.Parts {
			ob.Timeline.recordRange(r)
		}
	})
	event.On(&ob.Stores.MergeCommitted, func(e event.MergeCommitted) {
		ob.onMerged(e.Source.GetId())
		ob.Timeline.recordRange(e.Region)
	})
	event.On(&ob.Stores.MergeHistory, func(e event.MergeHistory) {
		for _, m := range e.Merged.GetRegions() {
			ob.onMerged(m.GetId())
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
	event.On(&ob.PDs.OperatorEnded, func(e pd.OperatorEnded) {
		ob.Placement.onOperatorEnded(e.OperatorRecord)
		ob.Timeline.onOperatorEnded(e.OperatorRecord)
	})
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

// eventCounts counts what the nodes do, for harness.Summary.Counts. A new topic, message or operator is
// counted without a change here.
type eventCounts struct {
	// counters is keyed by a group and a name, such as "store event Elected".
	counters map[kindOfEvent]*uint64
}

// kindOfEvent is the key of a counter. Its parts are not joined for each event.
type kindOfEvent struct{ group, name string }

// countEvents starts to count the events on the buses of the stores and of PD.
func countEvents(stores *event.Bus, pds *pd.Events) *eventCounts {
	c := &eventCounts{counters: map[kindOfEvent]*uint64{}}
	event.CountAll(stores, func(name string) *uint64 { return c.counter("store event", name) })
	event.CountAll(pds, func(name string) *uint64 { return c.counter("PD event", name) })

	event.On(&stores.MessageSent, func(e event.PeerMessage) {
		if m, ok := e.Raft.(*raft.Message); ok && m != nil {
			*c.counter(groupOf(m), m.GetType().String())++
		}
	})
	event.On(&stores.PDRequestSent, func(e event.PDRequestSent) { *c.counter("request to PD", wire.BodyName(e.Request))++ })
	event.On(&pds.OperatorStarted, func(e pd.OperatorStarted) { *c.counter("PD operator", string(e.Operator.Kind))++ })
	return c
}

// groupOf returns the group of a Raft message. The heartbeats that confirm reads have a context, and would
// otherwise hide the periodic ones.
func groupOf(m *raft.Message) string {
	if len(m.GetContext()) > 0 {
		return "store message with a context"
	}
	return "store message"
}

// counter returns the counter of a kind of event.
func (c *eventCounts) counter(group, name string) *uint64 {
	kind := kindOfEvent{group: group, name: name}
	n := c.counters[kind]
	if n == nil {
		n = new(uint64)
		c.counters[kind] = n
	}
	return n
}

// Counts returns the number of events and messages of each kind. It includes the topics without an event.
func (ob *Observer) Counts() map[string]uint64 {
	counts := map[string]uint64{}
	//tidy:maporder the result is a map
	for kind, n := range ob.counts.counters {
		counts[kind.group+" "+kind.name] = *n
	}
	return counts
}

// A report holds at most timelineMax operators, and at most timelineMax key ranges plus
// timelinePerRegion for each initial region.
const (
	timelineMax       = 5000
	timelinePerRegion = 4
)

// timeline records the key ranges of regions and PD's operators over time, for the report. No
// verdict depends on it.
type timeline struct {
	// now returns the simulator's time, which is the report's time axis.
	now func() world.Time

	// Ranges is sorted by start time.
	Ranges []report.Range
	// rangesMax bounds the length of Ranges. Later changes are not recorded.
	rangesMax int
	// last maps a region's ID to the index of its newest range.
	last map[uint64]int
	// version holds each region's newest version, or the maximum if the region was merged.
	version map[uint64]uint64
	// Operators is sorted by start time.
	Operators []report.Operator
	// open holds the index in Operators of each running operator.
	open map[*schedule.Operator]int
	// Dropped counts the operators beyond timelineMax.
	Dropped int
}

// newTimeline returns an empty timeline for a cluster that starts with the given number of regions.
func newTimeline(now func() world.Time, regions int) *timeline {
	return &timeline{
		now:       now,
		rangesMax: timelineMax + timelinePerRegion*regions,
		last:      map[uint64]int{},
		version:   map[uint64]uint64{},
		open:      map[*schedule.Operator]int{},
	}
}

// recordRange records the key range and the stores of a region that a store has applied. It uses the
// version to ignore old ranges from lagging stores.
func (tl *timeline) recordRange(r *metapb.Region) {
	id := r.GetId()
	version := r.GetRegionEpoch().GetVersion()
	if version < tl.version[id] || len(tl.Ranges) >= tl.rangesMax {
		return
	}
	tl.version[id] = version
	i, known := tl.last[id]
	if !known || !bytes.Equal(tl.Ranges[i].Start, r.GetStartKey()) || !bytes.Equal(tl.Ranges[i].End, r.GetEndKey()) {
		if known {
			tl.Ranges[i].To = tl.now()
		}
		i = len(tl.Ranges)
		tl.last[id] = i
		tl.Ranges = append(tl.Ranges, report.Range{
			Region: id,
			Start:  slices.Clone(r.GetStartKey()),
			End:    slices.Clone(r.GetEndKey()),
			From:   tl.now(),
			To:     report.Open,
		})
	}
	current := &tl.Ranges[i]
	for _, p := range r.GetPeers() {
		if store := world.NodeID(p.GetStoreId()); !slices.Contains(current.Stores, store) {
			current.Stores = append(current.Stores, store)
		}
	}
}

// onMerged ends the range of a source region.
func (tl *timeline) onMerged(source uint64) {
	if i, known := tl.last[source]; known {
		tl.Ranges[i].To = tl.now()
	}
	delete(tl.last, source)
	// No later report of a lagging replica may open the range again.
	tl.version[source] = math.MaxUint64
}

// onOperatorStarted opens an operator's interval. It uses the simulator's clock, because the clock
// of a PD member may drift or jump.
func (tl *timeline) onOperatorStarted(o *schedule.Operator) {
	if len(tl.Operators) >= timelineMax {
		tl.Dropped++
		return
	}
	tl.open[o] = len(tl.Operators)
	tl.Operators = append(tl.Operators, report.Operator{
		Kind:   string(o.Kind),
		Region: o.Region,
		Why:    o.Reason,
		Steps:  o.StepsText(),
		From:   tl.now(),
		To:     report.Open,
	})
}

// onOperatorEnded closes an operator's interval, and records its outcome.
func (tl *timeline) onOperatorEnded(e schedule.OperatorRecord) {
	i, known := tl.open[e.Operator]
	if !known {
		return // started by an earlier PD leader, or dropped
	}
	delete(tl.open, e.Operator)
	op := &tl.Operators[i]
	op.To = tl.now()
	op.Outcome = string(e.Outcome)
	op.End = e.Reason
}

// onNewLeader ends all running operators, because a new PD leader does not inherit them.
func (tl *timeline) onNewLeader() {
	//tidy:maporder each is ended in the same way
	for _, i := range tl.open {
		op := &tl.Operators[i]
		op.To = tl.now()
		op.Outcome = report.Forgotten
		op.End = "PD leader changed"
	}
	clear(tl.open)
}
