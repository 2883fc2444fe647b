package pdcheck

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
)

// These bounds repeat PD's conditions for a store that receives a peer.
const (
	// freePercentMin is the share of its capacity that the store must have free.
	freePercentMin = 20
	// newStorePeers is the number of peers below which newStoreBytes suffice instead.
	newStorePeers = 30
	// newStoreBytes is the free space that suffices for such a store.
	newStoreBytes = 8 << 30
	// snapshotsMax is the number of incoming snapshots at which the store is overloaded.
	snapshotsMax = 4
)

// A heartbeat that arrives after its store was disconnected raises the store's slow score by
// latePenalty, and any other lowers it by timelyCredit.
const latePenalty, timelyCredit = 20, 2

// storeState records what a PD leader was told about a store.
type storeState struct {
	// isRegistered is false for a store that only regions have named.
	isRegistered bool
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
	// lateness is the part of the slow score that late heartbeats cause.
	lateness int
	// sentAt and receivedAt are the last times at which a snapshot from or to the store advanced.
	sentAt, receivedAt world.Time
	// peers counts the store's peers.
	peers int
	// load holds the totals of those peers.
	load [measureCount]int64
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
	if s.hasReported && l.now.Sub(s.silentSince) >= l.cfg.StoreDisconnectAfter {
		s.lateness = min(s.lateness+latePenalty, core.SlowScoreMax)
	} else if s.hasReported {
		s.lateness = max(s.lateness-timelyCredit, 0)
	}
	s.stats = stats
	s.silentSince = l.now
	s.hasReported = true
}

func (l *leader) onLivenessReset(e pd.LivenessReset) {
	stores := slices.Sorted(maps.Keys(l.stores))
	if e.Store != 0 {
		stores = []uint64{e.Store}
		l.store(e.Store).isRegistered = true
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
	load := [measureCount]int64{
		weight:   got.Counts.Weight,
		writes:   int64(got.Counts.WriteLoad),
		leaders:  int64(got.Counts.Leaders),
		requests: int64(got.Counts.LeaderLoad),
	}
	isRemoved := got.State == core.StoreOffline || got.State == core.StoreTombstone
	switch {
	case got.Meta.GetState() != s.admin || isRemoved != (s.admin != metapb.StoreState_Up):
		return fmt.Sprintf("its administrative state is %s", s.admin)
	case (got.Alive || got.State == core.StoreUp) && (s.stats == nil || silence >= l.cfg.StoreDisconnectAfter):
		return "it has sent no recent heartbeat"
	case got.State == core.StoreDown && silence < l.cfg.StoreDownAfter:
		return fmt.Sprintf("it has been silent for only %v", silence)
	case got.Counts.Regions != s.peers || load != s.load:
		return fmt.Sprintf("the heartbeats add up to %d peers and the loads %v, not %v", s.peers, s.load, load)
	}
	isAlive := s.hasReported && silence < l.cfg.StoreDisconnectAfter && s.admin != metapb.StoreState_Tombstone
	diskScore := int(min(s.stats.GetSlowScore(), core.SlowScoreMax))
	snapshots := core.SnapshotActivity{Sent: s.sentAt, Received: s.receivedAt}
	return cmp.Or(
		difference("alive", got.Alive, isAlive),
		difference("up", got.State == core.StoreUp, isAlive && !isRemoved),
		difference("down", got.State == core.StoreDown, silence >= l.cfg.StoreDownAfter && !isRemoved),
		difference("the slow score", got.SlowScore, max(s.lateness, diskScore)),
		difference("the progress of snapshots", got.Snapshots, snapshots),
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

// isSlow reports whether a store has a slow disk, or heartbeats that are often late.
func (l *leader) isSlow(store uint64) bool { return l.info(store).SlowScore >= core.SlowScoreThreshold }

// isOverloaded reports whether a store is busy, or receives too many snapshots for another.
func (l *leader) isOverloaded(store uint64) bool {
	stats := l.store(store).stats
	return stats.GetIsBusy() || stats.GetReceivingSnapCount() >= snapshotsMax
}

// isDead reports whether a store is silent, and has to lose its peers.
func (l *leader) isDead(store uint64) bool { return !l.keepsPeers(store) && !l.info(store).Alive }

// keepsPeers reports whether the peers on a store may stay there.
func (l *leader) keepsPeers(store uint64) bool {
	return l.isUp(store) || l.info(store).State == core.StoreDisconnected
}

// targetProblem returns the reason why a store must not be chosen for a new peer of r, or "".
func (l *leader) targetProblem(r *regionState, store uint64) string {
	s := l.store(store)
	switch {
	case r.peerOn(store) != nil:
		return "already has a peer"
	case !l.isUp(store):
		return "is not up"
	case s.isLow(0 /* growth */):
		return "is low on space"
	case s.isLow(int64(r.size)):
		return "would be low on space"
	case l.isOverloaded(store):
		return "is overloaded"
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
	case s.peers > 0:
		return fmt.Sprintf("PD knows of %d peers on it", s.peers)
	}
	if key, found := l.firstUnreported(s.adminSince); found {
		return fmt.Sprintf("no region has reported key %q to this leader since the store went offline", key)
	}
	return ""
}

// omittedTombstone returns the reason why a store must be a tombstone by now, or "".
func (l *leader) omittedTombstone(id uint64) string {
	s := l.store(id)
	if s.admin != metapb.StoreState_Offline || s.peers > 0 {
		return ""
	}
	if _, found := l.firstUnreported(s.adminSince); found {
		return ""
	}
	return "all regions have reported since it went offline, and none has a peer on it"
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
