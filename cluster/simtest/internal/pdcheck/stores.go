package pdcheck

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
)

// storeState records what a PD leader was told about a store.
type storeState struct {
	// admin is the administrative state.
	admin metapb.StoreState
	// adminSince is the time at which this leader changed that state, or 0.
	adminSince world.Time
	// stats is the content of the last heartbeat, or nil.
	stats *pdpb.StoreStats
	// silentSince is the time of that heartbeat, or of a later reset, plus PD's later pauses. The
	// election and the registration are such resets.
	silentSince world.Time
	// hasReported is true if a heartbeat has arrived since the last reset.
	hasReported bool
	// peers and leaders are the totals of the regions with a peer, or their leader, on the store.
	peers, leaders load
}

// store returns the record of a store, which it creates if necessary.
func (l *leader) store(id uint64) *storeState {
	if l.stores[id] == nil {
		l.stores[id] = &storeState{silentSince: l.electedAt}
	}
	return l.stores[id]
}

func (l *leader) onStoreHeartbeat(stats *pdpb.StoreStats) {
	s := l.store(stats.GetStoreId())
	s.stats = stats
	s.silentSince = l.now
	s.hasReported = true
}

func (l *leader) onLivenessReset(e pd.LivenessReset) {
	stores := slices.Sorted(maps.Keys(l.stores))
	if e.Store != 0 {
		stores = []uint64{e.Store}
	}
	for _, id := range stores {
		l.store(id).silentSince = e.Now
		l.store(id).hasReported = false
	}
}

func (l *leader) onPaused(d time.Duration) {
	for _, id := range slices.Sorted(maps.Keys(l.stores)) {
		l.stores[id].silentSince = l.stores[id].silentSince.Add(d)
	}
}

// adoptStores checks the states that PD has derived for the stores, and makes them the basis of the
// current decision.
func (l *leader) adoptStores(view []core.StoreInfo) {
	l.view = view
	for i := range view {
		if problem := l.storeProblem(&view[i]); problem != "" {
			store := phrase.Format("%s", &view[i]).Briefly("%s wrongly", phrase.Store(view[i].ID()))
			l.verify(View, problem, "PD sees %s", store)
		}
	}
}

// storeProblem describes how PD's view of a store contradicts the record, or returns "".
func (l *leader) storeProblem(got *core.StoreInfo) string {
	s := l.store(got.ID())
	silence := l.now.Sub(s.silentSince)
	isRemoved := got.State == core.StoreOffline || got.State == core.StoreTombstone
	switch {
	case got.Meta.GetState() != s.admin || isRemoved != (s.admin != metapb.StoreState_Up):
		return fmt.Sprintf("its administrative state is %s", s.admin)
	case (got.Alive || got.State == core.StoreUp) && (s.stats == nil || silence >= l.cfg.StoreDisconnectAfter):
		return "it has sent no recent heartbeat"
	case got.State == core.StoreDown && silence < l.cfg.StoreDownAfter:
		return fmt.Sprintf("it has been silent for only %v", silence)
	case int64(got.Counts.Regions) != s.peers.count || int64(got.Counts.Leaders) != s.leaders.count:
		return fmt.Sprintf("the heartbeats add up to %d peers and %d leaders", s.peers.count, s.leaders.count)
	}
	isAlive := s.hasReported && silence < l.cfg.StoreDisconnectAfter && s.admin != metapb.StoreState_Tombstone
	return cmp.Or(
		difference("alive", got.Alive, isAlive),
		difference("up", got.State == core.StoreUp, isAlive && !isRemoved),
		difference("down", got.State == core.StoreDown, silence >= l.cfg.StoreDownAfter && !isRemoved),
	)
}

// info returns the state of a store. An unknown store counts as down.
func (l *leader) info(store uint64) *core.StoreInfo {
	for i := range l.view {
		if l.view[i].ID() == store {
			return &l.view[i]
		}
	}
	return &core.StoreInfo{State: core.StoreDown}
}

// isUp reports whether a store sends heartbeats and stays in the cluster.
func (l *leader) isUp(store uint64) bool { return l.info(store).State == core.StoreUp }

// keepsPeers reports whether the peers on a store may stay there.
func (l *leader) keepsPeers(store uint64) bool {
	return l.isUp(store) || l.info(store).State == core.StoreDisconnected
}

// targetProblem returns the reason why a store must not be chosen for a new peer of r, or "".
func (l *leader) targetProblem(r *regionState, store uint64) string {
	stats := l.store(store).stats
	switch {
	case r.peerOn(store) != nil:
		return "already has a peer"
	case !l.isUp(store):
		return "is not up"
	case stats.GetCapacity() > 0 && stats.GetAvailable() < max(r.size, 1):
		return fmt.Sprintf("has only %d B free", stats.GetAvailable())
	}
	return ""
}

// onStoreChanged checks and records the new administrative state of a store.
func (l *leader) onStoreChanged(e pd.StoreChanged) {
	l.view = e.Cluster.Stores(e.Now)
	id := e.Store.ID()
	next := e.Store.Meta.GetState()
	l.verify(StoreRemoval, l.transitionProblem(id, next, e.Failed), "%s entered the state %s", phrase.Store(id), next)
	l.store(id).admin = next
	l.store(id).adminSince = e.Now
}

// transitionProblem returns the reason why a store must not enter an administrative state, or "".
// failed is true if a recovery names the store.
func (l *leader) transitionProblem(id uint64, next metapb.StoreState, failed bool) string {
	s := l.store(id)
	others := xslices.Count(l.view, func(other core.StoreInfo) bool {
		return other.ID() != id && l.keepsPeers(other.ID())
	})
	switch {
	case s.admin == metapb.StoreState_Tombstone:
		return "it was a tombstone"
	case next == metapb.StoreState_Offline && others < l.cfg.Replicas:
		return fmt.Sprintf("only %d stores remain for %d replicas", others, l.cfg.Replicas)
	case next != metapb.StoreState_Tombstone:
		return ""
	case failed && l.now.Sub(s.silentSince) >= l.cfg.StoreDisconnectAfter:
		return ""
	case s.admin != metapb.StoreState_Offline:
		return "it was neither offline nor failed"
	case s.peers.count > 0:
		return fmt.Sprintf("PD knows of %d peers on it", s.peers.count)
	}
	if key, found := l.firstUnreported(s.adminSince); found {
		return fmt.Sprintf("no region has reported key %q to this leader since the store went offline", key)
	}
	return ""
}

// firstUnreported returns the first key whose region has sent no heartbeat after the given time.
func (l *leader) firstUnreported(since world.Time) (key []byte, found bool) {
	for _, r := range l.byStart.Values() {
		if !bytes.Equal(r.GetStartKey(), key) || r.leaderStore() == 0 || r.at <= since {
			break
		}
		key = r.GetEndKey()
		if len(key) == 0 {
			return nil, false
		}
	}
	return key, true
}
