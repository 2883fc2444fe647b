package invariants

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ordeal/checker/health"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A liveness failure, such as a region that stays frozen or has no leader, produces no event. To
// detect these failures, the whole cluster is polled every 100 ms of simulated time.

// Limits holds the liveness bounds that follow from a cluster's configuration.
type Limits struct {
	// Election is the election timeout.
	Election time.Duration
	// Lease is the least time for which a promise not to vote lasts, on any other store's clock.
	Lease time.Duration
	// Late is how long after a message the network may deliver a duplicate of it. Each duplicate
	// from a former leader restarts a follower's election timeout.
	Late time.Duration
	// Isolated is the number of ticks that a leader may remain leader without contact with a
	// majority.
	Isolated uint64
	// WakeUp is how long a peer may keep hibernating while a store that it relies on is down.
	WakeUp time.Duration
	// Hibernation is how long an idle leader may stay awake, or 0 if regions never hibernate.
	Hibernation time.Duration
	// PDView is how long PD may list a region that no longer exists.
	PDView time.Duration
	// StalePeer is how long a store may keep a peer for such a region.
	StalePeer time.Duration
}

// pollState is the state of the cluster at one poll. Subscribers must not retain it.
type pollState struct {
	event.View
	// model is Observer.Health, and period its result, or nil until a check has needed it.
	model  func() *health.Period
	period *health.Period
	// at is the time of this poll.
	at world.Time
	// previousAt is the time of the poll before it.
	previousAt world.Time
	// peers holds the peers on all stores that are up.
	peers []event.Peer
	// groups holds the same peers by region, except those of merged regions.
	groups []group
}

// group holds a region's peers on the stores that are up.
type group struct {
	region uint64
	peers  []event.Peer
}

// Poll polls the current state of the cluster. large is true if the cluster has so many regions
// that a full poll would dominate the run time. Poll then checks only the cheap invariants.
func (ob *Observer) Poll(large bool) {
	ps := &ob.lastPoll
	ps.View = ob.View
	ps.model, ps.period = ob.Health, nil
	ps.previousAt = ps.at
	ps.at = ob.clock()
	event.Publish(&ob.anyPolled, ps)
	if !large {
		ps.peers = ps.Peers(ps.peers[:0])
		ps.groups = groupsOf(ps.peers, ps.groups)
		event.Publish(&ob.polled, ps)
	}
}

// groupsOf groups peers by region, sorted by ID, and omits regions that are known to be merged. It
// reuses the memory of earlier, which is the result of a previous call.
func groupsOf(peers []event.Peer, earlier []group) []group {
	all := earlier[:0]
	merged := map[uint64]bool{}
	for i := range peers {
		for _, id := range peers[i].Merged {
			merged[id] = true
		}
	}
	for _, p := range peers {
		id := p.Region.GetId()
		if merged[id] {
			continue
		}
		i, known := slices.BinarySearchFunc(all, id, compareGroup)
		if !known {
			// Take over the memory of the earlier group that lies just beyond the end of the slice.
			var spare []event.Peer
			if len(all) < cap(all) {
				extended := all[:len(all)+1]
				spare = extended[len(all)].peers[:0]
			}
			all = slices.Insert(all, i, group{region: id, peers: spare})
		}
		all[i].peers = append(all[i].peers, p)
	}
	return all
}

// durationTracker tracks, for each key, the span of consecutive polls in which it was seen.
type durationTracker[K comparable] map[K]timeSpan

// timeSpan holds the times of the first and the last poll in which a key was seen.
type timeSpan struct {
	first world.Time
	last  world.Time
}

// observe records that k is present at this poll and returns how long it has been continuously
// present.
func (t durationTracker[K]) observe(ps *pollState, k K) time.Duration {
	s, known := t[k]
	if !known || s.last < ps.previousAt {
		// The key starts a new span. Drop all spans that have ended, which bounds the map.
		maps.DeleteFunc(t, func(_ K, s timeSpan) bool { return s.last < ps.previousAt })
		s.first = ps.at
	}
	s.last = ps.at
	t[k] = s
	return ps.at.Sub(s.first)
}

// leader returns the leader with the highest term. A deposed leader may still consider itself
// leader.
func (g *group) leader() (top event.Peer, ok bool) {
	for i := range g.peers {
		if p := &g.peers[i]; p.Leader && p.Term > top.Term {
			top = *p
		}
	}
	return top, top.Leader
}

// health returns the health of the nodes at this poll.
func (ps *pollState) health() *health.Period {
	if ps.period == nil {
		ps.period = ps.model()
	}
	return ps.period
}

// isFit reports whether a running store is healthy, and processes messages. All such stores can reach each
// other.
func (ps *pollState) isFit(store world.NodeID) bool {
	return ps.health().IsHealthy(store) && ps.ResponsiveFor(store) > 0
}

// availableLeader returns a region's leader, and reports whether it is fit, and has a majority of fit voters
// that need no snapshot.
func (ps *pollState) availableLeader(g group) (leader event.Peer, ok bool) {
	leader, ok = g.leader()
	if !ok || region.IsJoint(leader.Region) || !ps.isFit(leader.Store) {
		return leader, false
	}
	fit := xslices.Count(g.peers, func(p event.Peer) bool {
		m := region.FindPeerByID(leader.Region, p.Peer)
		needsSnapshot := !p.Initialized || p.Last < leader.Truncated
		return m != nil && region.IsVoter(m) && !needsSnapshot && ps.isFit(p.Store)
	})
	return leader, fit > region.CountVoters(leader.Region)/2
}

// wouldWin reports whether p would win an election. That requires a majority of the voters in p's
// configuration to be fit, awake and free to vote, with logs that are no more up to date than p's log.
func (ps *pollState) wouldWin(p event.Peer, all []event.Peer, isFree func(event.Peer, *metapb.Peer) bool) bool {
	canVote := func(q event.Peer) bool {
		m := region.FindPeerByID(p.Region, q.Peer)
		isAwake := q.Initialized && !q.Hibernating && !q.Paced
		isAhead := cmp.Or(cmp.Compare(q.LastTerm, p.LastTerm), cmp.Compare(q.Last, p.Last)) > 0
		return m != nil && region.IsVoter(m) && isAwake && !isAhead && ps.isFit(q.Store) && isFree(q, m)
	}
	return !region.IsJoint(p.Region) && canVote(p) && xslices.Count(all, canVote) > region.CountVoters(p.Region)/2
}

// hasNoPromise reports whether peer p, described by m, is not bound by a promise to a leader.
func (ps *pollState) hasNoPromise(p event.Peer, m *metapb.Peer) bool {
	return ps.CanVote(p.Region.GetId(), m)
}

// group returns the group of a region, which is empty if the region has no peer on a running store.
func (ps *pollState) group(id uint64) group {
	if i, found := slices.BinarySearchFunc(ps.groups, id, compareGroup); found {
		return ps.groups[i]
	}
	return group{region: id}
}

// compareGroup orders groups by the IDs of their regions.
func compareGroup(g group, id uint64) int { return cmp.Compare(g.region, id) }
