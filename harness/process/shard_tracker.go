package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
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

	// keyPollInterval is the interval at which the tracker copies the keys that clients have used.
	keyPollInterval = 50 * time.Millisecond
	// usedKeysMax is the number of the newest keys that it keeps.
	usedKeysMax = 256
	// hotKeysMax is the number of those that count as in use. Workloads retire their older keys.
	hotKeysMax = 8
)

// errNotPolled is the state of a store that has not returned a list yet.
var errNotPolled = errors.New("no response yet")

// listing is the result of the latest poll of one store.
type listing struct {
	node *Node
	// shards is normalized. It is nil if err is not.
	shards []Shard
	// fingerprint is that of shards.
	fingerprint string
	// owners is the result of Sharding.checkOwners.
	owners error
	err    error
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
}

// shardTracker implements nemesis.RegionMap for an adapter that implements Shards. It is safe for
// concurrent use.
type shardTracker struct {
	sys      *System
	adapter  Shards
	sharding Sharding
	// election is the system's election time.
	election time.Duration
	// now returns the time of the run.
	now func() world.Time

	// mu guards the fields below. It is never held during a request.
	mu sync.Mutex
	// stopPolling is nil until the polling begins.
	stopPolling func()
	// listings is indexed by the store's ID-1.
	listings []listing
	// current is the list that faults see. It is empty until some list has covered all keys. It is
	// replaced, and never modified.
	current []Shard
	// records is keyed by Shard.ID, and has every shard that was ever listed.
	records map[string]*shardRecord
	// regionIDs is the set of the records' regions.
	regionIDs map[uint64]bool
	// keys holds the keys that clients have used, the newest last.
	keys     []string
	timeline shardTimeline
	// reserved is the set of the IDs of the shards for which a change is in progress.
	reserved map[string]bool
	// move is the move in progress, or nil.
	move *shardMove
	// listsLeaders is set if the system transfers leaders, or once any list has named one.
	listsLeaders bool
	// removedReplicas is set once a fault has requested the removal or the move of a replica.
	removedReplicas bool
}

// newShardTracker returns a tracker that does not poll yet, or nil if the adapter does not implement
// Shards.
func newShardTracker(s *System, now func() world.Time) (*shardTracker, error) {
	adapter, ok := As[Shards](s.cfg.Adapter)
	if !ok {
		return nil, nil
	}
	t := &shardTracker{
		sys:       s,
		adapter:   adapter,
		sharding:  adapter.Sharding(),
		election:  electionMax(s.cfg.Adapter),
		now:       now,
		records:   map[string]*shardRecord{},
		regionIDs: map[uint64]bool{},
		reserved:  map[string]bool{},
	}
	t.listsLeaders = t.sharding.can(TransferShard)
	for _, m := range s.allStores() {
		t.listings = append(t.listings, listing{node: m.Node, err: errNotPolled})
	}
	return t, t.sharding.check()
}

// pollInterval returns the pause between two polls of a store.
func (t *shardTracker) pollInterval() time.Duration {
	return min(max(t.election/shardPollsPerElection, shardPollMin), shardPollMax)
}

// start begins the polling, unless it has begun or ended. Each store has a goroutine of its own, so that
// one which does not respond delays no other.
func (t *shardTracker) start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopPolling != nil {
		return
	}
	stores := t.sys.allStores()
	t.stopPolling = startBackground(context.Background(), func(ctx context.Context) {
		_ = eachConcurrently(stores, func(m *machine) error {
			t.poll(ctx, m)
			for Sleep(ctx, t.pollInterval()) {
				t.poll(ctx, m)
			}
			return nil
		})
	})
}

// stop ends the polling permanently. t may be nil.
func (t *shardTracker) stop() {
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
func (t *shardTracker) poll(ctx context.Context, m *machine) {
	l := listing{node: m.Node, err: errors.New("the node is down")}
	if m.isUp() {
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		l.shards, l.err = t.adapter.ListShards(ctx, m.Node)
	}
	if l.err == nil {
		l.shards, l.err = t.sharding.normalize(l.shards)
	}
	if errors.Is(l.err, ErrMalformedShards) && !t.sys.ready.Load() {
		m.Abort(fmt.Errorf("list the shards through %s: %w", m.Name, l.err))
	}
	t.update(l)
}

// update records the result of a poll.
func (t *shardTracker) update(l listing) {
	if l.err != nil {
		l.shards = nil
	}
	l.fingerprint = fingerprint(l.shards)
	l.owners = t.sharding.checkOwners(l.shards)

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
func (t *shardTracker) register(list []Shard) {
	add := func(s Shard, region uint64) {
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
func (t *shardTracker) isStale(s Shard) bool { return isBelow(s.Epoch, t.records[s.ID].highest) }

// bestListing returns the list that is most likely to be true, unless no store has returned one. That is
// the list with the fewest stale shards. Among those, it prefers one that covers all keys, and then the
// one that most stores have returned. t.mu must be held.
func (t *shardTracker) bestListing() (best listing, ok bool) {
	var bestCosts []int
	for _, l := range t.listings {
		if l.err != nil {
			continue
		}
		var stale, incomplete, dissenters int
		for _, s := range l.shards {
			if t.isStale(s) {
				stale++
			}
		}
		if l.owners != nil {
			incomplete = 1
		}
		for _, other := range t.listings {
			if other.fingerprint != l.fingerprint {
				dissenters++
			}
		}
		if costs := []int{stale, incomplete, dissenters}; !ok || slices.Compare(costs, bestCosts) < 0 {
			best, bestCosts, ok = l, costs, true
		}
	}
	return best, ok
}

// isSound reports whether a list covers each key once, and has no stale shard. t.mu must be held.
func (t *shardTracker) isSound(l listing) bool {
	return l.owners == nil && !slices.ContainsFunc(l.shards, t.isStale)
}

// adopt makes a sound list the current one. Any other list only updates the shards that have kept their
// keys, because a shard that is missing from it has probably not been merged. t.mu must be held.
func (t *shardTracker) adopt(l listing) {
	next := l.shards
	if !t.isSound(l) {
		next = slices.Clone(t.current)
		for i, old := range next {
			if s, ok := findShard(l.shards, old.ID); ok && s.sameKeys(old) && !t.isStale(s) {
				next[i] = s
			}
		}
	}
	for _, s := range next {
		old, existed := findShard(t.current, s.ID)
		if existed && !slices.Equal(s.stores(), old.stores()) {
			t.records[s.ID].replicaChanges++
		}
		if existed && !s.sameKeys(old) {
			t.records[s.ID].keyChanges++
		}
	}
	t.current = next
	t.timeline.record(t.now(), t.regionsLocked())
}

// Regions implements nemesis.RegionMap. There are none before the stores serve.
func (t *shardTracker) Regions() []nemesis.Region {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.regionsLocked()
}

// regionsLocked is Regions for a caller that holds t.mu.
func (t *shardTracker) regionsLocked() (regions []nemesis.Region) {
	for _, s := range t.current {
		record := t.records[s.ID]
		r := nemesis.Region{
			ID:      record.region,
			Start:   []byte(s.Start),
			End:     []byte(s.End),
			ConfVer: record.replicaChanges,
			Version: record.keyChanges,
			Leader:  idOf(s.Leader),
			Idle:    len(t.keysIn(s, hotKeysMax)) == 0,
		}
		if len(s.Epoch) >= 2 {
			r.ConfVer, r.Version = s.Epoch[0], s.Epoch[1]
		}
		if t.sharding.Slots > 0 {
			r.Start, r.End = slotBoundary(r.ID), slotBoundary(r.ID+1)
		}
		for _, store := range s.stores() {
			r.Peers = append(r.Peers, nemesis.Peer{ID: uint64(store), Store: store})
		}
		regions = append(regions, r)
	}
	slices.SortFunc(regions, func(a, b nemesis.Region) int { return slices.Compare(a.Start, b.Start) })
	return regions
}

// slotBoundary returns the start key of a region that consists of slots. Its real keys form no range, so
// it gets one that holds no key of a workload. A report then shows each such region as one band.
func slotBoundary(region uint64) []byte { return fmt.Appendf(nil, "region %03d", region) }

// currentShard returns the first current shard that satisfies match, which is called with t.mu held.
func (t *shardTracker) currentShard(match func(Shard) bool) (s Shard, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(t.current, match); i >= 0 {
		return t.current[i], true
	}
	return Shard{}, false
}

// shardOf returns the current shard of a region.
func (t *shardTracker) shardOf(region uint64) (Shard, error) {
	s, ok := t.currentShard(func(s Shard) bool { return t.records[s.ID].region == region })
	if !ok {
		return s, fmt.Errorf("region %d no longer exists", region)
	}
	return s, nil
}

// followKeys copies the newest keys of the main workload until its clients stop. It needs a proc, because
// only procs may read them.
func (t *shardTracker) followKeys(run *harness.Handle) {
	run.Go(clientsNode, "keys of shards", func(p world.Proc) {
		for ; !run.Stopped(); p.Sleep(keyPollInterval) {
			used := run.Keys().Used()
			t.mu.Lock()
			t.keys = append(t.keys[:0], used[max(0, len(used)-usedKeysMax):]...)
			t.mu.Unlock()
		}
	})
}

// keysIn returns the keys of a shard among the n newest, the newest first. t.mu must be held.
func (t *shardTracker) keysIn(s Shard, n int) (keys []string) {
	for _, key := range slices.Backward(t.keys[max(0, len(t.keys)-n):]) {
		if t.sharding.holds(s, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// usedKeys returns the keys of a shard that are in use or, if there are none, those that were used
// earlier. It omits the first key of a range, at which a shard cannot be split.
func (t *shardTracker) usedKeys(s Shard) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	isFirst := func(key string) bool { return key == s.Start }
	if hot := slices.DeleteFunc(t.keysIn(s, hotKeysMax), isFirst); len(hot) > 0 {
		return hot
	}
	return slices.DeleteFunc(t.keysIn(s, usedKeysMax), isFirst)
}

// replicasWanted returns Sharding.Replicas, but not more than the number of stores.
func (t *shardTracker) replicasWanted() int { return min(t.sharding.Replicas, len(t.sys.stores())) }

// checkReady starts the polling, and returns nil once every key has a shard with a leader and enough
// replicas. A system that lists no leader at all, and transfers none, needs no leaders.
func (t *shardTracker) checkReady() error {
	t.start()
	t.mu.Lock()
	defer t.mu.Unlock()
	best, ok := t.bestListing()
	if !ok {
		return t.firstListError()
	}
	if best.owners != nil {
		return fmt.Errorf("in the list of shards from %s, %w", best.node.Name, best.owners)
	}
	for _, s := range best.shards {
		if wanted := t.replicasWanted(); len(s.Replicas) < wanted {
			return fmt.Errorf("shard %s has replicas on %s, but needs %d", s.ID, s.replicaNames(), wanted)
		}
		if t.listsLeaders && s.Leader == nil && t.sharding.hasKeys(s) {
			return fmt.Errorf("shard %s has no leader", s.ID)
		}
	}
	return nil
}

// firstListError returns the error of the first store whose latest poll has failed, or nil. t.mu must be
// held.
func (t *shardTracker) firstListError() error {
	for _, l := range t.listings {
		if l.err != nil && !l.node.isAbsent() {
			return fmt.Errorf("list the shards through %s: %w", l.node.Name, l.err)
		}
	}
	return nil
}
