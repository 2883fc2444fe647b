package situations

import (
	"bytes"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/raft"
	"ordeal/world"
)

// change is a kind of change to a region that a replica can miss.
type change string

const (
	missedSplit      change = "split"
	missedFreeze     change = "freeze"      // the region was frozen for a merge
	missedAbort      change = "merge-abort" // a merge was rolled back or declined
	missedMergeIn    change = "merge-in"    // the region absorbed another
	missedMergeOut   change = "merge-out"   // another region absorbed it
	missedConfChange change = "conf-change" // the replica is still a member
	missedRemoval    change = "removal"     // it is not
)

// way is the way in which a replica's lag ends.
type way string

const (
	byLog         way = "log"
	bySnapshot    way = "snapshot"
	byMerge       way = "merge"       // the local peer of the target absorbs the replica
	byDestruction way = "destruction" // a message, a snapshot or an entry destroys it
)

// demand is something that is asked of a replica while it lags.
type demand string

const (
	noDemand      demand = "nothing"
	demandRead    demand = "read"     // it has accepted a read
	demandVote    demand = "vote"     // a candidate has requested its vote
	demandElect   demand = "campaign" // it has requested votes
	demandLead    demand = "transfer" // it was the target of a leader transfer
	demandRestart demand = "restart"
	demandMerge   demand = "merge"   // a further merge of its region was proposed
	demandOverlap demand = "overlap" // its store has received a message for another region in its range
)

var demands = []demand{
	noDemand, demandRead, demandVote, demandElect, demandLead, demandRestart, demandMerge, demandOverlap,
}

// replica identifies a store's replica of a region.
type replica struct {
	store  world.NodeID
	region uint64
}

// lag is a period in which a replica has not applied a change that another replica has.
type lag struct {
	// known is the descriptor that the replica had when the lag began.
	known   *metapb.Region
	since   world.Time
	missed  []change
	demands []demand
}

// CatchUps counts the triples of a change that a replica has missed, the way in which the replica
// caught up, and what it was asked meanwhile. An example is "split/snapshot/read".
type CatchUps struct {
	// Counts holds the count of each triple. It has all demands, even with a count of 0, for each
	// pair of a change and a way that has occurred.
	Counts map[string]uint64

	now func() world.Time
	// lagMin is the duration of the shortest lag that counts.
	lagMin time.Duration
	// newest holds the latest descriptor of each region.
	newest map[uint64]*metapb.Region
	// applied holds the descriptor of each initialized replica.
	applied map[replica]*metapb.Region
	// lags holds the current lags on each store.
	lags map[world.NodeID][]*lag
}

// WatchCatchUps counts the lags of the stores that publish on bus. Every follower lags briefly, so a
// lag counts only if it lasts for lagMin.
func WatchCatchUps(bus *event.Bus, now func() world.Time, lagMin time.Duration) *CatchUps {
	c := &CatchUps{
		Counts:  map[string]uint64{},
		now:     now,
		lagMin:  lagMin,
		newest:  map[uint64]*metapb.Region{},
		applied: map[replica]*metapb.Region{},
		lags:    map[world.NodeID][]*lag{},
	}
	c.watchChanges(bus)
	c.watchDemands(bus)
	return c
}

// watchChanges subscribes to the events that begin and end lags.
func (c *CatchUps) watchChanges(bus *event.Bus) {
	bus.RegionChanged.On(c.onRegionChanged)
	// Both events follow RegionChanged, and reveal its cause.
	bus.RegionState.On(func(e event.RegionState) {
		if e.Changed {
			c.endIfCaughtUp(replica{store: e.Store, region: e.Region}, byLog)
		}
	})
	bus.SnapshotApplied.On(func(e event.SnapshotApplied) {
		c.endIfCaughtUp(replica{store: e.Store, region: e.Region.GetId()}, bySnapshot)
	})

	bus.MergeCommitted.On(func(e event.MergeCommitted) {
		c.end(replica{store: e.Store, region: e.Source.GetId()}, byMerge)
		if c.newest[e.Source.GetId()] != nil {
			delete(c.newest, e.Source.GetId())
			c.recordMissed(e.Source, e.Store, func(*metapb.Peer) change { return missedMergeOut })
		}
	})
	// A new peer can replace a destroyed one before the destruction is durable.
	onDestroyed := func(e event.PeerDestroyed) {
		c.end(replica{store: e.Store, region: e.Region}, byDestruction)
		delete(c.applied, replica{store: e.Store, region: e.Region})
	}
	bus.PeerDestroyed.On(onDestroyed)
	bus.PeerCreated.On(func(e event.PeerCreated) { onDestroyed(event.PeerDestroyed(e)) })
}

// onRegionChanged records a replica's descriptor. If no replica had it yet, the others now lag.
func (c *CatchUps) onRegionChanged(e event.RegionChanged) {
	id := e.Region.GetId()
	rep := replica{store: e.Store, region: id}
	c.applied[rep] = e.Region
	if l := c.find(rep); l != nil && slices.Contains(l.missed, missedMergeOut) {
		return // the region no longer exists
	}

	old := c.newest[id]
	if old != nil && !region.IsEpochStale(old.GetRegionEpoch(), e.Region.GetRegionEpoch()) {
		return
	}
	c.newest[id] = e.Region
	c.recordMissed(old, e.Store, func(p *metapb.Peer) change { return classify(old, e.Region, p) })
}

// classify returns the kind of the change from old to next, as it concerns the given member of old.
func classify(old, next *metapb.Region, member *metapb.Peer) change {
	sameRange := bytes.Equal(old.GetStartKey(), next.GetStartKey()) && bytes.Equal(old.GetEndKey(), next.GetEndKey())
	sameVersion := old.GetRegionEpoch().GetVersion() == next.GetRegionEpoch().GetVersion()
	switch {
	case region.FindPeerByID(next, member.GetId()) == nil:
		return missedRemoval
	case sameVersion:
		return missedConfChange
	case sameRange && old.GetRegionEpoch().GetConfVer() < next.GetRegionEpoch().GetConfVer():
		return missedFreeze
	case sameRange:
		return missedAbort
	case region.Contains(old, next.GetStartKey()) && region.EndsIn(old, next.GetEndKey()):
		return missedSplit
	}
	return missedMergeIn
}

// recordMissed records that the initialized replicas of r have missed a change, except for the one on
// the store that has applied it. r may be nil.
func (c *CatchUps) recordMissed(r *metapb.Region, first world.NodeID, kind func(*metapb.Peer) change) {
	for _, member := range r.GetPeers() {
		rep := replica{store: world.NodeID(member.GetStoreId()), region: r.GetId()}
		if rep.store == first || c.applied[rep] == nil {
			continue
		}
		l := c.find(rep)
		if l == nil {
			l = &lag{known: c.applied[rep], since: c.now()}
			c.lags[rep.store] = append(c.lags[rep.store], l)
		}
		l.missed = appendNew(l.missed, kind(member))
	}
}

// watchDemands subscribes to the events that ask something of a replica.
func (c *CatchUps) watchDemands(bus *event.Bus) {
	ask := func(store world.NodeID, region uint64, d demand) {
		if l := c.find(replica{store: store, region: region}); l != nil {
			l.demands = appendNew(l.demands, d)
		}
	}
	onVoteRequest := func(d demand) func(event.PeerMessage) {
		return func(e event.PeerMessage) {
			if m, _ := e.Raft.(*raft.Message); raft.KindOf(m) == raft.KindVote {
				ask(e.Store, e.Envelope.GetRegionId(), d)
			}
		}
	}
	bus.MessageAccepted.On(onVoteRequest(demandVote))
	bus.MessageSent.On(onVoteRequest(demandElect))
	bus.ReadReceived.On(func(e event.ReadReceived) { ask(e.Store, e.Region, demandRead) })
	bus.Started.On(func(e event.Started) { ask(e.Store, e.Region.GetId(), demandRestart) })
	bus.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) {
		ask(world.NodeID(region.FindPeerByID(c.newest[e.Region], e.Peer).GetStoreId()), e.Region, demandLead)
	})
	bus.Proposed.On(func(e event.Proposed) {
		if target := e.Command.GetPrepareMerge().GetTarget(); target != nil {
			for _, member := range e.Region.GetPeers() {
				ask(world.NodeID(member.GetStoreId()), e.Region.GetId(), demandMerge)
				ask(world.NodeID(member.GetStoreId()), target.GetId(), demandMerge)
			}
		}
	})
	bus.PacketReceived.On(c.onPacket)
}

// onPacket records the messages whose regions overlap a lagging replica.
func (c *CatchUps) onPacket(e event.PacketReceived) {
	for _, l := range c.lags[e.Store] {
		for _, m := range e.Packet.GetRaft() {
			hasRange := len(m.GetStartKey())+len(m.GetEndKey()) > 0
			if hasRange && m.GetRegionId() != l.known.GetId() &&
				region.Overlaps(m.GetStartKey(), m.GetEndKey(), l.known.GetStartKey(), l.known.GetEndKey()) {
				l.demands = appendNew(l.demands, demandOverlap)
			}
		}
	}
}

// find returns the current lag of a replica, or nil.
func (c *CatchUps) find(rep replica) *lag {
	for _, l := range c.lags[rep.store] {
		if l.known.GetId() == rep.region {
			return l
		}
	}
	return nil
}

// endIfCaughtUp ends a replica's lag if the replica has its region's newest descriptor.
func (c *CatchUps) endIfCaughtUp(rep replica, by way) {
	newest := c.newest[rep.region]
	if newest != nil && region.SameEpoch(c.applied[rep].GetRegionEpoch(), newest.GetRegionEpoch()) {
		c.end(rep, by)
	}
}

// end ends a replica's lag, if it has one, and counts its triples.
func (c *CatchUps) end(rep replica, by way) {
	l := c.find(rep)
	if l == nil {
		return
	}
	c.lags[rep.store] = slices.DeleteFunc(c.lags[rep.store], func(other *lag) bool { return other == l })
	if c.now().Sub(l.since) < c.lagMin {
		return
	}

	if len(l.demands) == 0 {
		l.demands = []demand{noDemand}
	}
	for _, missed := range l.missed {
		for _, d := range demands {
			name := string(missed) + "/" + string(by) + "/" + string(d)
			count := c.Counts[name]
			if slices.Contains(l.demands, d) {
				count++
			}
			c.Counts[name] = count
		}
	}
}

// appendNew appends an element unless the list already has it.
func appendNew[T comparable](list []T, element T) []T {
	if slices.Contains(list, element) {
		return list
	}
	return append(list, element)
}
