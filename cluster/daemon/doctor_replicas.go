package daemon

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/store"
)

// A read wakes its region, and PD's view of a hibernating region can be a minute old. The diagnosis
// therefore asks the stores for the states of their replicas, and reads only from the regions whose
// health these do not show.

// replicasPath is the path at which a store lists the states of its replicas.
const replicasPath = "/replicas.json"

// replicaState is a replica's own view of its region.
type replicaState struct {
	Region uint64 `json:"region"`
	// Leader is the ID of the leader's store, or 0 if the replica knows no leader.
	Leader  uint64 `json:"leader"`
	Term    uint64 `json:"term"`
	Applied uint64 `json:"applied"`
	// Hibernating is false as soon as the replica waits for its turn to wake, since it may have
	// lost its leader or its majority.
	Hibernating bool `json:"hibernating"`
}

// serveReplicas serves replicasPath.
func (n *node) serveReplicas(w http.ResponseWriter, r *http.Request) {
	var peers []event.Peer
	if err := n.inspect(r.Context(), func(s *store.Store, _ *pd.Member) { peers = s.Peers() }); err != nil {
		writeStatus(w, err)
		return
	}
	writeJSON(w, xslices.Map(peers, func(p event.Peer) replicaState {
		return replicaState{
			Region:      p.Region.GetId(),
			Leader:      uint64(p.LeaderStore),
			Term:        p.Term,
			Applied:     p.Applied,
			Hibernating: p.Hibernating && !p.Paced,
		}
	}))
}

// replicaID identifies a replica by the IDs of its region and its store.
type replicaID struct{ region, store uint64 }

// replicaStates holds the states that the stores have reported.
type replicaStates map[replicaID]replicaState

// replicaStates returns the states of the replicas on the stores. It omits a store that does not
// respond, or whose build cannot list them.
func (c *StatusClient) replicaStates(ctx context.Context, stores []NodeAddrs) replicaStates {
	all := replicaStates{}
	for i, states := range fetchFromEach[[]replicaState](ctx, c, stores, replicasPath) {
		for _, s := range states {
			all[replicaID{region: s.Region, store: stores[i].ID}] = s
		}
	}
	return all
}

// leader returns the state of the leader that a majority of r's voters follows, if there is one.
func (all replicaStates) leader(r RegionView) (state replicaState, ok bool) {
	for _, candidate := range r.Voters {
		state = all[replicaID{region: r.ID, store: candidate}]
		follows := func(store uint64) bool {
			other := all[replicaID{region: r.ID, store: store}]
			return other.Leader == candidate && other.Term == state.Term
		}
		if state.Leader == candidate && 2*xslices.Count(r.Voters, follows) > len(r.Voters) {
			return state, true
		}
	}
	return replicaState{}, false
}

// isAtRest reports whether a majority of r's voters hibernates in the state of its leader. They
// would wake if they lost contact with each other.
func (all replicaStates) isAtRest(r RegionView, leader replicaState) bool {
	agrees := func(store uint64) bool { return all[replicaID{region: r.ID, store: store}] == leader }
	return leader.Hibernating && 2*xslices.Count(r.Voters, agrees) > len(r.Voters)
}

// dropCaughtUp removes the replicas that hibernate in the state of their leader from those that PD
// lists as down or pending.
func (all replicaStates) dropCaughtUp(regions []RegionView) {
	for i := range regions {
		r := &regions[i]
		leader, _ := all.leader(*r)
		agrees := func(store uint64) bool { return all[replicaID{region: r.ID, store: store}] == leader }
		if leader.Hibernating {
			r.Down = slices.DeleteFunc(r.Down, agrees)
			r.Pending = slices.DeleteFunc(r.Pending, agrees)
		}
	}
}

// readRegions calls probe for the regions that are not at rest, and returns the errors by region
// ID. Those without a leader come first.
//
// One region at rest is also read on each store, in case the store cannot serve clients. If that
// read fails, so may those of all regions that the store leads, and they are probed too.
func (all replicaStates) readRegions(regions []RegionView, probe func([]RegionView) map[uint64]error) map[uint64]error {
	var leaderless, awake, samples []RegionView
	atRest := map[uint64][]RegionView{} // by the leader's store
	for _, r := range regions {
		switch leader, ok := all.leader(r); {
		case !ok:
			leaderless = append(leaderless, r)
		case !all.isAtRest(r, leader):
			awake = append(awake, r)
		default:
			atRest[leader.Leader] = append(atRest[leader.Leader], r)
		}
	}
	stores := slices.Sorted(maps.Keys(atRest))
	for _, id := range stores {
		samples = append(samples, atRest[id][0])
	}

	errs := map[uint64]error{}
	maps.Copy(errs, probe(slices.Concat(samples, leaderless, awake)))
	var doubtful []RegionView
	for _, id := range stores {
		if errs[atRest[id][0].ID] != nil {
			doubtful = append(doubtful, atRest[id][1:]...)
		}
	}
	if len(doubtful) > 0 {
		maps.Copy(errs, probe(doubtful))
	}
	return errs
}
