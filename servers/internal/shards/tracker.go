package shards

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// Each store is polled for its list of shards. During faults these lists differ: a partitioned store has
// an old one, and a restarted coordinator knows only some shards. The tracker derives one list from
// them, which covers all keys and whose epochs never decrease. Faults see its shards as regions.

const (
	// shardPollsPerElection is the number of polls of a store in one election time. The interval stays
	// between shardPollMin and shardPollMax.
	shardPollsPerElection = 10
	shardPollMin          = 50 * time.Millisecond
	shardPollMax          = time.Second
	// listTimeout is the timeout for one list of shards.
	listTimeout = 2 * time.Second
)

// errNotPolled is the state of a store that has not returned a list yet.
var errNotPolled = errors.New("no response yet")

// listing is the result of the latest poll of one store.
type listing struct {
	node *servers.Node
	// shards is normalized. It is nil if err is not.
	shards []servers.Shard
	// fingerprint is that of shards.
	fingerprint string
	// ownersErr is nil if each key belongs to exactly one of the shards.
	ownersErr error
	// err is the reason why the poll has failed, or nil.
	err error
}

// shardRecord holds the knowledge about one shard that outlasts a list.
type shardRecord struct {
	// region is the shard's ID as a region.
	region uint64
	// highest holds the highest value of each counter of the epoch that any store has listed.
	highest []uint64
	// replicaChanges and keyChanges count the changes that the tracker has seen. They replace the epoch
	// of a shard with fewer than two counters.
	replicaChanges, keyChanges uint64
	// transferee is the target of the latest requested transfer that no new leader has followed, or 0.
	transferee world.NodeID
	// transferDeadline is the time after which that transfer has failed, so that its target can only be elected.
	transferDeadline world.Time
	// mayStayJoint is set once a joint configuration with an explicit end has been requested. It is never
	// cleared, because a delayed request may still take effect.
	mayStayJoint bool
}

// Cluster is the part of machines.Cluster that a tracker needs.
type Cluster interface {
	// WasReady reports whether the system has become ready.
	WasReady() bool
	// Request runs a call of the adapter, and notifies the faults that wait for state once it has sent its
	// request.
	Request(ctx context.Context, state string, roles target.Match, call func(context.Context) error) error
	// NoteAction adds an action on a node to its log and to the report.
	NoteAction(n *servers.Node, text string)
	// NoteReplicaRemoval announces the removal of a replica, or returns an error if none may be removed.
	NoteReplicaRemoval() error
}

// Tracker implements target.RegionMap for an adapter that implements Shards. It is safe for
// concurrent use.
type Tracker struct {
	cluster  Cluster
	params   machines.Params
	adapter  servers.Shards
	sharding scheme
	// stores is indexed by ID-1, and includes the spares.
	stores []*servers.Node
	// findings counts the checks, and has the run's clock.
	findings *violations.Log
	// changer performs the faults.
	changer *changer

	// mu guards the fields below. It is never held during a request.
	mu sync.Mutex
	// stopPolling is nil until the polling begins.
	stopPolling func()
	// listings is indexed by the store's ID-1.
	listings []listing
	// current is the list that faults see. It is empty until some list has covered all keys. It is
	// replaced, and never modified.
	current []servers.Shard
	// records is keyed by Shard.ID, and has every shard that was ever listed.
	records map[string]*shardRecord
	// regionIDs is the set of the records' regions.
	regionIDs map[uint64]bool
	// keys holds the keys that clients have used, the newest last.
	keys []string
	// finalKeys holds all keys of the main workload once its clients have stopped, and is nil until then.
	finalKeys []string
	timeline  shardTimeline
	// watchers holds the arguments of WatchChanges.
	watchers []*func(target.Change)
	// listsLeaders is set if the system transfers leaders, or once any list has named one.
	listsLeaders bool
}

// NewTracker returns a tracker that does not poll yet. stores lists all stores in the order of their
// IDs, including the spares. The error describes a role that Ordeal could not use.
func NewTracker(
	cluster Cluster, params machines.Params, adapter servers.Shards, stores []*servers.Node, log *violations.Log,
) (*Tracker, error) {
	t := &Tracker{
		cluster:   cluster,
		params:    params,
		adapter:   adapter,
		sharding:  scheme(adapter.Sharding()),
		stores:    stores,
		findings:  log,
		records:   map[string]*shardRecord{},
		regionIDs: map[uint64]bool{},
	}
	t.changer = &changer{Tracker: t, reserved: map[string]bool{}}
	t.listsLeaders = t.sharding.can(servers.TransferShard)
	for _, n := range stores {
		t.listings = append(t.listings, listing{node: n, err: errNotPolled})
	}
	return t, t.sharding.check()
}

// node returns the store with the given ID.
func (t *Tracker) node(id world.NodeID) *servers.Node { return t.stores[id-1] }

// members returns the stores that belong to the cluster.
func (t *Tracker) members() []*servers.Node {
	return slices.DeleteFunc(slices.Clone(t.stores), (*servers.Node).IsAbsent)
}

// pollInterval returns the pause between two polls of a store.
func (t *Tracker) pollInterval() time.Duration {
	return min(max(t.params.Election/shardPollsPerElection, shardPollMin), shardPollMax)
}

// start begins the polling, unless it has begun or ended. Each store has a goroutine of its own, so that
// one which does not respond delays no other.
func (t *Tracker) start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopPolling != nil {
		return
	}
	t.stopPolling = wait.Background(context.Background(), func(ctx context.Context) {
		_ = wait.Each(t.stores, func(n *servers.Node) error {
			t.poll(ctx, n)
			for wait.Sleep(ctx, t.pollInterval()) {
				t.poll(ctx, n)
			}
			return nil
		})
	})
}

// Stop ends the polling permanently. t may be nil.
func (t *Tracker) Stop() {
	if t == nil {
		return
	}
	t.mu.Lock()
	stopPolling := t.stopPolling
	t.stopPolling = func() {}
	t.mu.Unlock()
	if stopPolling != nil {
		stopPolling()
	}
}

// poll requests the list of one store. A malformed one aborts the run, unless the system has been ready. A
// coordinator that has just restarted may omit fields, so the checks decide about later lists.
func (t *Tracker) poll(ctx context.Context, n *servers.Node) {
	l := listing{node: n, err: errors.New("the node is down")}
	if n.Up() {
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		l.shards, l.err = t.adapter.ListShards(ctx, n)
	}
	if l.err == nil {
		l.shards, l.err = t.sharding.normalize(l.shards)
	}
	if errors.Is(l.err, servers.ErrMalformedShards) && !t.cluster.WasReady() {
		n.Abort(fmt.Errorf("list the shards through %s: %w", n.Name, l.err))
	}
	t.update(l)
	t.changer.creditRequests()
}

// update records the result of a poll.
func (t *Tracker) update(l listing) {
	if l.err != nil {
		l.shards = nil
	}
	l.fingerprint = fingerprint(l.shards)
	l.ownersErr = t.sharding.checkOwners(l.shards)

	t.mu.Lock()
	defer t.mu.Unlock()
	previous := t.listings[l.node.ID-1]
	t.listings[l.node.ID-1] = l
	if l.fingerprint == previous.fingerprint {
		return
	}
	t.register(l.shards)
	if best, ok := t.bestListing(); ok {
		t.adopt(best)
	}
}

// register updates the records of a list's shards. A shard whose ID is a number keeps it as a region, so
// that reports agree with the system's logs. t.mu must be held.
func (t *Tracker) register(list []servers.Shard) {
	add := func(s servers.Shard, region uint64) {
		t.records[s.ID] = &shardRecord{region: region}
		t.regionIDs[region] = true
	}
	for _, s := range list {
		number, err := strconv.ParseUint(s.ID, 10, 64)
		if t.records[s.ID] == nil && err == nil && number != 0 && !t.regionIDs[number] {
			add(s, number)
		}
	}
	for _, s := range list {
		for region := uint64(1); t.records[s.ID] == nil; region++ {
			if !t.regionIDs[region] {
				add(s, region)
			}
		}
		t.listsLeaders = t.listsLeaders || s.Leader != nil
		record := t.records[s.ID]
		for i, counter := range s.Epoch {
			if i == len(record.highest) {
				record.highest = append(record.highest, 0)
			}
			record.highest[i] = max(record.highest[i], counter)
		}
	}
}

// isStale reports whether some store has listed a higher epoch of the shard. t.mu must be held.
func (t *Tracker) isStale(s servers.Shard) bool { return isBelow(s.Epoch, t.records[s.ID].highest) }

// bestListing returns the list that is most likely to be true, unless no store has returned one. That is
// the list with the fewest stale shards. Among those, it prefers one that covers all keys, and then the
// one that most stores have returned. t.mu must be held.
func (t *Tracker) bestListing() (best listing, ok bool) {
	var bestCosts []int
	for _, l := range t.listings {
		if l.err != nil {
			continue
		}
		stale := xslices.Count(l.shards, t.isStale)
		dissenters := xslices.Count(t.listings, func(other listing) bool { return other.fingerprint != l.fingerprint })
		incomplete := 0
		if l.ownersErr != nil {
			incomplete = 1
		}
		if costs := []int{stale, incomplete, dissenters}; !ok || slices.Compare(costs, bestCosts) < 0 {
			best, bestCosts, ok = l, costs, true
		}
	}
	return best, ok
}

// isSound reports whether a list covers each key once, and has no stale shard. t.mu must be held.
func (t *Tracker) isSound(l listing) bool {
	return l.ownersErr == nil && !slices.ContainsFunc(l.shards, t.isStale)
}

// adopt makes a sound list the current one. Any other list only updates the shards that have kept their
// keys, because a shard that is missing from it has probably not been merged. t.mu must be held.
func (t *Tracker) adopt(l listing) {
	next := l.shards
	if !t.isSound(l) {
		next = slices.Clone(t.current)
		for i, old := range next {
			if s, ok := findShard(l.shards, old.ID); ok && sameKeys(s, old) && !t.isStale(s) {
				next[i] = s
			}
		}
	}
	for _, s := range next {
		old, existed := findShard(t.current, s.ID)
		if existed && replicaNames(s) != replicaNames(old) {
			t.records[s.ID].replicaChanges++
		}
		if existed && !sameKeys(s, old) {
			t.records[s.ID].keyChanges++
		}
	}
	t.reportDifferences(next)
	t.recordRoles(next)
	t.current = next
	t.timeline.record(t.findings.Now(), t.regionsLocked())
}

// Regions implements target.RegionMap. There are none before the stores serve.
func (t *Tracker) Regions() []target.Region {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.regionsLocked()
}

// regionsLocked is Regions for a caller that holds t.mu.
func (t *Tracker) regionsLocked() (regions []target.Region) {
	for _, s := range t.current {
		record := t.records[s.ID]
		r := target.Region{
			ID:      record.region,
			Start:   []byte(s.Start),
			End:     []byte(s.End),
			ConfVer: record.replicaChanges,
			Version: record.keyChanges,
			Leader:  idOf(s.Leader),
			Joint:   isJoint(s),
			Idle:    t.isIdle(s),
		}
		r.ExplicitLeave = t.awaitsLeave(s)
		if hasChangeCounters(s) {
			r.ConfVer, r.Version = s.Epoch[replicaCounter], s.Epoch[keyCounter]
		}
		if t.sharding.Slots > 0 {
			r.Start, r.End = slotBoundary(r.ID), slotBoundary(r.ID+1)
		}
		r.Peers = peersOf(s)
		regions = append(regions, r)
	}
	slices.SortFunc(regions, func(a, b target.Region) int { return slices.Compare(a.Start, b.Start) })
	return regions
}

// peersOf returns the replicas of a shard.
func peersOf(s servers.Shard) (peers []target.Peer) {
	for _, n := range s.Replicas {
		peers = append(peers, target.Peer{
			ID:        uint64(n.ID),
			Store:     idOf(n),
			Learner:   hasNode(s.Learners, n),
			Demoting:  hasNode(s.Demoting, n),
			Promoting: hasNode(s.Promoting, n),
		})
	}
	return peers
}

// slotBoundary returns the start key of a region that consists of slots. Its real keys form no range, so
// it gets one that holds no key of a workload. A report then shows each such region as one band.
func slotBoundary(region uint64) []byte { return fmt.Appendf(nil, "region %03d", region) }

// currentShard returns the first current shard that satisfies match, which is called with t.mu held.
func (t *Tracker) currentShard(match func(servers.Shard) bool) (s servers.Shard, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(t.current, match); i >= 0 {
		return t.current[i], true
	}
	return servers.Shard{}, false
}

// shardByID returns the current shard with the given ID.
func (t *Tracker) shardByID(id string) (s servers.Shard, ok bool) {
	return t.currentShard(func(s servers.Shard) bool { return s.ID == id })
}

// shardOf returns the current shard of a region.
func (t *Tracker) shardOf(region uint64) (servers.Shard, error) {
	s, ok := t.currentShard(func(s servers.Shard) bool { return t.records[s.ID].region == region })
	if !ok {
		return s, fmt.Errorf("region %d no longer exists", region)
	}
	return s, nil
}

// replicasWanted returns Sharding.Replicas, but not more than the number of stores.
func (t *Tracker) replicasWanted() int { return min(t.sharding.Replicas, len(t.members())) }

// CheckReady starts the polling, and returns nil once every key has a shard with a leader and enough
// replicas. A system that lists no leader at all, and transfers none, needs no leaders.
func (t *Tracker) CheckReady() error {
	t.start()
	t.mu.Lock()
	defer t.mu.Unlock()
	best, ok := t.bestListing()
	if !ok {
		return t.firstListError()
	}
	if best.ownersErr != nil {
		return fmt.Errorf("in the list of shards from %s, %w", best.node.Name, best.ownersErr)
	}
	for _, s := range best.shards {
		if wanted := t.replicasWanted(); len(votersOf(s)) < wanted {
			return fmt.Errorf("shard %s has replicas on %s, but needs %d", s.ID, replicaNames(s), wanted)
		}
		if t.listsLeaders && s.Leader == nil && t.sharding.hasKeys(s) {
			return fmt.Errorf("shard %s has no leader", s.ID)
		}
	}
	return nil
}

// firstListError returns the error of the first store whose latest poll has failed, or nil. t.mu must be
// held.
func (t *Tracker) firstListError() error {
	for _, l := range t.listings {
		if l.err != nil && !l.node.IsAbsent() {
			return fmt.Errorf("list the shards through %s: %w", l.node.Name, l.err)
		}
	}
	return nil
}
