package checks

import (
	"iter"
	"slices"
	"sort"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// regionRecord holds the history of the regions, which shows the nodes that a request has needed.
type regionRecord struct {
	state.Script
	// periods lists the states of all regions, in the order of their start.
	periods []*regionPeriod
	// checkpoints divides periods, so that a search need not begin with the first one.
	checkpoints []checkpoint
	// current holds the latest period of each region.
	current map[uint64]*regionPeriod
	// children holds the IDs of the regions that were split from each region.
	children map[uint64][]uint64
	// changes lists the steps of the regions' changes, in order.
	changes []regionChange
	// currentFrom holds the time from which each peer has needed no snapshot. A peer without an element has
	// never had its data.
	currentFrom map[uint64]world.Time
}

// regionPeriod is a period in which a region has kept its descriptor and its leader.
type regionPeriod struct {
	from, to world.Time
	region   *metapb.Region
	// leader is the store that has won the latest election, in the term term. For a new region, it is the
	// store that has last led the parent.
	leader world.NodeID
	term   uint64
	// transferee is the peer to which that leader has last begun to transfer, or 0.
	transferee uint64
	// transfereeHadData is set if that peer needed no snapshot when the transfer began.
	transfereeHadData bool
	// target is the ID of the region into which a frozen region is being merged, or 0.
	target uint64
}

// checkpoint lists the periods that had not ended at a time.
type checkpoint struct {
	at   world.Time
	open []*regionPeriod
	// next is the index of the first later period.
	next int
}

// checkpointDistance is the least number of periods between two checkpoints.
const checkpointDistance = 64

// regionChange is a step in a change of a region.
type regionChange struct {
	at     world.Time
	region *metapb.Region
	store  world.NodeID
	step   changeStep
}

// changeStep is a predicate whose subject is a store, and whose object is a region.
type changeStep string

const (
	beganTransfer changeStep = "began to transfer the leadership of"
	wasElected    changeStep = "was elected in"
	splitRegion   changeStep = "split"
	froze         changeStep = "froze"
	merged        changeStep = "completed the merge into"
	rolledBack    changeStep = "rolled back the merge of"
)

// isRequested reports whether the step begins a change that may interrupt requests.
func (c regionChange) isRequested() bool {
	return c.step == beganTransfer || c.step == splitRegion || c.step == froze
}

// describe returns a clause about the step.
func (c regionChange) describe() phrase.Text {
	return phrase.Format("%s %s %s at %.3f s", phrase.Store(c.store), c.step, phrase.Region(c.region.GetId()), c.at.Seconds())
}

// watchRegions returns a record that follows the cluster's events.
func watchRegions(sc state.Script) *regionRecord {
	h := &regionRecord{
		Script:      sc,
		checkpoints: []checkpoint{{at: checker.Beginning}},
		current:     map[uint64]*regionPeriod{},
		children:    map[uint64][]uint64{},
		currentFrom: map[uint64]world.Time{},
	}
	h.watchRanges()
	h.watchLeaders()
	h.watchSnapshots()
	h.watchIncidents()
	return h
}

// begin ends the current period of a region, and returns its successor, which starts as a copy.
func (h *regionRecord) begin(id uint64) *regionPeriod {
	next := &regionPeriod{}
	if previous := h.current[id]; previous != nil {
		previous.to = min(previous.to, h.World.Now())
		*next = *previous
	}
	next.from, next.to = h.World.Now(), checker.Never
	h.current[id] = next
	h.periods = append(h.periods, next)
	if last := h.checkpoints[len(h.checkpoints)-1]; len(h.periods)-last.next >= max(checkpointDistance, len(last.open)) {
		open := slices.Collect(h.during(next.from, next.from))
		h.checkpoints = append(h.checkpoints, checkpoint{at: next.from, open: open, next: len(h.periods)})
	}
	return next
}

// during yields the periods that overlap [from, to].
func (h *regionRecord) during(from, to world.Time) iter.Seq[*regionPeriod] {
	return func(yield func(*regionPeriod) bool) {
		c := h.checkpoints[sort.Search(len(h.checkpoints), func(i int) bool { return h.checkpoints[i].at > from })-1]
		for _, periods := range [][]*regionPeriod{c.open, h.periods[c.next:]} {
			for _, p := range periods {
				if p.from > to || (from <= p.to && !yield(p)) {
					return
				}
			}
		}
	}
}

// note records a step of a change.
func (h *regionRecord) note(store world.NodeID, step changeStep, r *metapb.Region) {
	h.changes = append(h.changes, regionChange{at: h.World.Now(), region: r, store: store, step: step})
}

// adopt records a descriptor that a store has applied or loaded.
func (h *regionRecord) adopt(store world.NodeID, r *metapb.Region) {
	if id := region.FindPeer(r, uint64(store)).GetId(); id != 0 && h.currentFrom[id] == 0 {
		h.currentFrom[id] = h.World.Now()
	}
	old := h.current[r.GetId()]
	isNewer := old == nil || (old.to == checker.Never && region.IsEpochStale(old.region.GetRegionEpoch(), r.GetRegionEpoch()))
	if isNewer && len(r.GetPeers()) > 0 {
		h.begin(r.GetId()).region = r
	}
}

// isLatest reports whether a store is the first to apply the change that has resulted in r.
func (h *regionRecord) isLatest(r *metapb.Region) bool {
	p := h.current[r.GetId()]
	return p != nil && p.region == r && p.to == checker.Never
}

// watchRanges records descriptors, splits and merges.
func (h *regionRecord) watchRanges() {
	bus := h.Observer.Stores
	event.On(&bus.Started, func(e event.Started) { h.adopt(e.Store, e.Region) })
	event.On(&bus.RegionChanged, func(e event.RegionChanged) { h.adopt(e.Store, e.Region) })
	event.On(&bus.Split, func(e event.Split) {
		if !h.isLatest(e.Region) {
			return
		}
		for _, part := range e.Parts {
			h.adopt(e.Store, part)
			h.note(e.Store, splitRegion, part)
			if child := h.current[part.GetId()]; child.term == 0 {
				child.leader = h.current[e.Region.GetId()].leader
				h.children[e.Region.GetId()] = append(h.children[e.Region.GetId()], part.GetId())
			}
		}
	})
	targets := map[uint64]uint64{}
	event.On(&bus.Proposed, func(e event.Proposed) {
		if target := e.Command.GetPrepareMerge().GetTarget(); target != nil {
			targets[e.Region.GetId()] = target.GetId()
		}
	})
	event.On(&bus.MergePrepared, func(e event.MergePrepared) {
		if h.isLatest(e.Region) {
			h.current[e.Region.GetId()].target = targets[e.Region.GetId()]
			h.note(e.Store, froze, e.Region)
		}
	})
	event.On(&bus.MergeRolledBack, func(e event.MergeRolledBack) {
		if h.isLatest(e.Region) {
			h.current[e.Region.GetId()].target = 0
			h.note(e.Store, rolledBack, e.Region)
		}
	})
	event.On(&bus.MergeCommitted, func(e event.MergeCommitted) {
		if source := h.current[e.Source.GetId()]; source != nil && source.to == checker.Never {
			source.to = h.World.Now()
			h.note(e.Store, merged, e.Region)
		}
	})
}

// watchLeaders records transfers and elections.
func (h *regionRecord) watchLeaders() {
	bus := h.Observer.Stores
	exists := func(id uint64) bool { return h.current[id] != nil && h.current[id].to == checker.Never }
	event.On(&bus.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
		if exists(e.Region) {
			p := h.begin(e.Region)
			p.transferee = e.Peer
			p.transfereeHadData = h.currentFrom[e.Peer] != 0 && h.currentFrom[e.Peer] != checker.Never
			h.note(e.Store, beganTransfer, p.region)
		}
	})
	event.On(&bus.Elected, func(e event.Elected) {
		if !exists(e.Region) || e.Term <= h.current[e.Region].term {
			return
		}
		p := h.begin(e.Region)
		p.leader, p.term, p.transferee = e.Store, e.Term, 0
		h.note(e.Store, wasElected, p.region)
		for _, child := range h.children[e.Region] {
			if exists(child) && h.current[child].term == 0 {
				h.begin(child).leader = e.Store
			}
		}
	})
}

// watchSnapshots records when peers have lacked entries that the log no longer had.
func (h *regionRecord) watchSnapshots() {
	bus := h.Observer.Stores
	event.On(&bus.MessageSent, func(e event.PeerMessage) {
		if msg, _ := e.Raft.(*raft.Message); raft.KindOf(msg) == raft.KindSnapshot {
			h.currentFrom[e.Envelope.GetToPeer().GetId()] = checker.Never
		}
	})
	event.On(&bus.SnapshotApplied, func(e event.SnapshotApplied) {
		h.currentFrom[region.FindPeer(e.Region, uint64(e.Store)).GetId()] = h.World.Now()
	})
}

// droppingLimits lists the queues that drop messages or calls when they are full. A seed may make them so
// short that a healthy cluster fills them, and then needs a retry.
var droppingLimits = []*event.Limit{event.LimitVotes, event.LimitPDCalls, event.LimitBarriers}

// watchIncidents records the full queues of the stores, and the transfers of PD's leadership.
func (h *regionRecord) watchIncidents() {
	event.On(&h.Observer.Stores.Measured, func(e event.Measured) {
		if e.Value == e.Bound && slices.Contains(droppingLimits, e.Limit) {
			h.NoteIncident("full queue")
		}
	})
	event.On(&h.Observer.PDs.LeaderTransferStarted, func(event.LeaderTransferStarted) {
		h.NoteIncident("transfer of PD's leadership")
	})
}

// changesOf returns the steps of the changes of a key's regions within [from, to].
func (h *regionRecord) changesOf(key []byte, from, to world.Time) []regionChange {
	return xslices.Filter(h.changes, func(c regionChange) bool {
		return key != nil && from <= c.at && c.at <= to && region.Contains(c.region, key)
	})
}
