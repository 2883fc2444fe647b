package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/world"
)

// This file presents the roles of Shards.ChangeShard as capabilities of package target. The faults are
// therefore those of the built-in store.

const (
	// A request for a change may take an election time, but at least changeTimeoutMin. changeTimeoutMax
	// lets the last fault end before the harness stops waiting for it.
	changeTimeoutMin = 3 * time.Second
	changeTimeoutMax = 8 * time.Second
	// changeElections is the number of election times for which a change of the replicas or the keys
	// stays in progress, unless the list shows its result earlier.
	changeElections = 2
)

// shardStates maps each role to the state that a store reaches when such a change is requested, and to
// the fault family that causes the state.
var shardStates = map[servers.ShardRole]target.TriggerState{
	servers.TransferShard:   {State: machines.StateTransfer, By: servers.TransferVariant, HasPeer: true},
	servers.AddReplica:      {State: "adding-replica", By: "conf-change/simple add", HasPeer: true},
	servers.RemoveReplica:   {State: "removing-replica", By: "conf-change/simple remove", HasPeer: true},
	servers.AddLearner:      {State: "adding-learner", By: "conf-change/learner", HasPeer: true},
	servers.ChangeVoters:    {State: "changing-voters", By: "conf-change/joint"},
	servers.BatchSplitShard: {State: "batch-splitting", By: "split/batch"},
	servers.SplitShard:      {State: "splitting", By: "split/single"},
	servers.MergeShard:      {State: "merging", By: "merge"},
	servers.MoveShard:       {State: "moving", By: "conf-change/move", HasPeer: true},
}

// replicaRoles lists the roles that change the replicas of a shard in one step.
var replicaRoles = []servers.ShardRole{
	servers.AddReplica, servers.RemoveReplica, servers.AddLearner, servers.ChangeVoters,
}

// Triggers returns the states of the system's roles.
func (t *Tracker) Triggers() (all []target.TriggerState) {
	g := t.sharding
	for _, role := range g.Roles {
		trigger, ok := shardStates[role]
		if role == servers.MoveShard && !g.movesInSteps() {
			trigger.By = "conf-change/replace"
		}
		if ok {
			all = append(all, trigger)
		}
	}
	return all
}

// Capabilities returns the tracker and the capabilities that the system's roles provide.
func (t *Tracker) Capabilities() []any {
	g := t.sharding
	parts := []any{t}
	if g.can(servers.TransferShard) {
		parts = append(parts, shardTransfers{t.changer})
	}
	if g.can(servers.AddReplica) {
		parts = append(parts, shardMembers{t.changer})
	}
	if g.can(servers.ChangeVoters) {
		parts = append(parts, jointMembers{shardMembers{t.changer}})
	}
	if g.can(servers.BatchSplitShard) {
		parts = append(parts, batchSplits{t.changer})
	}
	if g.can(servers.SplitShard) {
		parts = append(parts, shardSplits{t.changer})
	}
	if g.can(servers.MergeShard) {
		parts = append(parts, shardMerges{t.changer})
	}
	if g.movesInSteps() {
		parts = append(parts, shardMoves{t.changer})
	} else if g.can(servers.MoveShard) {
		parts = append(parts, replicaMoves{t.changer})
	}
	return parts
}

// changer requests changes of the shards, and keeps two changes of one shard from overlapping. It is
// safe for concurrent use.
type changer struct {
	*Tracker
	// changesMu guards the fields below.
	changesMu sync.Mutex
	// reserved is the set of the IDs of the shards for which a change is in progress.
	reserved map[string]bool
	// move is the move in progress, or nil.
	move *shardMove
	// slotMoves lists the moves of slots so far, including the one in progress.
	slotMoves []known.SlotMove
	// ledger is nil except during the step healthy-requests.
	ledger *ledger
}

// change performs a change of a region, and returns once the list shows its result. For a merge, it
// returns as soon as the system has accepted the request, so that a fault can interrupt the change. The
// caller sets the fields of c that depend on its role.
func (t *changer) change(p world.Proc, region uint64, c servers.ShardChange) error {
	if err := t.reserve(p, region, &c); err != nil {
		return err
	}
	defer t.release(c)
	if err := t.checkBounds(c); err != nil {
		return err
	}
	if err := t.request(c); err != nil || c.Role == servers.MergeShard {
		return err
	}
	if !t.await(p, c.Shard.ID, func(now servers.Shard) bool { return showsResult(c, now) }) {
		return t.errNotListed()
	}
	t.withLedger(func(l *ledger) { l.succeeded[c.Role] = true })
	return nil
}

// showsResult reports whether the shard of a change shows that the change has taken effect.
func showsResult(c servers.ShardChange, now servers.Shard) bool {
	// A balancer may undo a change of the replicas between two polls. The epoch then counts both changes.
	if slices.Contains(replicaRoles, c.Role) && hasChangeCounters(now) && hasChangeCounters(c.Shard) &&
		now.Epoch[replicaCounter] >= c.Shard.Epoch[replicaCounter]+2 {
		return true
	}
	switch c.Role {
	case servers.TransferShard:
		return idOf(now.Leader) == idOf(c.To)
	case servers.AddReplica, servers.AddLearner:
		return hasReplica(now, c.To)
	case servers.RemoveReplica:
		return !hasReplica(now, c.From)
	case servers.ChangeVoters:
		return hasChangedVoters(c, now)
	case servers.MoveShard:
		return hasMoved(c, now)
	case servers.SplitShard, servers.BatchSplitShard, servers.MergeShard:
		return !sameKeys(now, c.Shard)
	}
	return false
}

// checkBounds returns an error if a split or a merge no longer fits the keys of its shards, because another
// change has ended while it waited for them.
func (t *changer) checkBounds(c servers.ShardChange) error {
	switch c.Role {
	case servers.SplitShard, servers.BatchSplitShard:
		for _, key := range append([]string{c.Key}, c.Keys...) {
			if key == c.Shard.Start || !t.sharding.holds(c.Shard, key) {
				return fmt.Errorf("%q is no longer inside shard %s", key, c.Shard.ID)
			}
		}
	case servers.MergeShard:
		other, exists := t.shardByID(c.Other.ID)
		precedes := func(a, b servers.Shard) bool { return a.End != "" && a.End == b.Start }
		isAdjacent := t.sharding.Slots > 0 || precedes(c.Shard, other) || precedes(other, c.Shard)
		if !exists || !isAdjacent {
			return fmt.Errorf("shard %s is no longer next to shard %s", c.Other.ID, c.Shard.ID)
		}
	}
	return nil
}

// errNotListed returns the error for a change whose result await has not seen.
func (t *changer) errNotListed() error {
	return fmt.Errorf("the list of shards does not show the change after %v", changeElections*t.params.Election)
}

// reserve waits up to an election time until no other change of the region or of c.Other is in
// progress, and reserves both. It then sets c.Shard, and c.Key and c.Slot unless c has a key.
func (t *changer) reserve(p world.Proc, region uint64, c *servers.ShardChange) (err error) {
	for deadline := p.Now().Add(t.params.Election); ; p.Sleep(t.pollInterval()) {
		if c.Shard, err = t.shardOf(region); err != nil {
			return err
		}
		if t.tryReserve(*c) {
			break
		}
		if p.Now() >= deadline {
			return fmt.Errorf("another change of region %d or its partner is in progress", region)
		}
	}
	if c.Key == "" {
		t.chooseKey(c, 0 /* pick */)
	}
	return nil
}

// tryReserve reserves the shards of a change, and reports whether both were free.
func (t *changer) tryReserve(c servers.ShardChange) bool {
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	if t.reserved[c.Shard.ID] || t.reserved[c.Other.ID] {
		return false
	}
	t.reserved[c.Shard.ID] = true
	if c.Other.ID != "" {
		t.reserved[c.Other.ID] = true
	}
	return true
}

// release ends the reservation of the shards of a change.
func (t *changer) release(c servers.ShardChange) {
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	delete(t.reserved, c.Shard.ID)
	delete(t.reserved, c.Other.ID)
}

// chooseKey sets c.Key and c.Slot. pick selects among the used keys of c.Shard, modulo their number. A shard
// without any gets its first key, or the first slot of one of its ranges.
func (t *changer) chooseKey(c *servers.ShardChange, pick uint64) {
	keys := t.usedKeys(c.Shard)
	switch slots := c.Shard.Slots; {
	case len(keys) > 0:
		t.setKey(c, keys[pick%uint64(len(keys))])
	case len(slots) > 0:
		c.Key = ""
		c.Slot = slots[pick%uint64(len(slots))].First
	default:
		c.Key = c.Shard.Start
	}
}

// setKey sets c.Key and c.Slot.
func (t *changer) setKey(c *servers.ShardChange, key string) {
	c.Key = key
	if t.sharding.SlotOf != nil {
		c.Slot = t.sharding.SlotOf(key)
	}
}

// request sends one request for a change, and notifies the faults that wait for such a change.
func (t *changer) request(c servers.ShardChange) (err error) {
	if c.Role == servers.RemoveReplica || (c.Role == servers.MoveShard && t.sharding.Slots == 0) {
		if err := t.cluster.NoteReplicaRemoval(); err != nil {
			return err
		}
	}
	t.announce(c)
	defer t.withLedger(func(l *ledger) { l.requests = append(l.requests, sentRequest{change: c, err: err}) })
	timeout := min(max(t.params.Election, changeTimeoutMin), changeTimeoutMax)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	change := func(ctx context.Context) error { return t.adapter.ChangeShard(ctx, c) }
	if trigger, ok := shardStates[c.Role]; ok {
		return t.cluster.Request(ctx, trigger.State, t.rolesIn(c), change)
	}
	return change(ctx)
}

// rolesIn returns the match of a fault that waits for a change. Its store is the source of a move, or
// else the leader. Its peer is the node that gains something, or else the one that loses something.
func (t *changer) rolesIn(c servers.ShardChange) target.Match {
	roles := target.Match{Store: idOf(cmp.Or(c.Shard.Leader, c.From, c.To)), Peer: idOf(cmp.Or(c.To, c.From))}
	if c.From != nil && c.To != nil {
		roles.Store = idOf(c.From)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if record := t.records[c.Shard.ID]; record != nil {
		roles.Region = record.region
	}
	return roles
}

// await waits until a shard satisfies isDone or has ceased to exist, for at most changeElections. It
// returns false after a timeout.
func (t *changer) await(p world.Proc, id string, isDone func(servers.Shard) bool) bool {
	deadline := p.Now().Add(changeElections * t.params.Election)
	for {
		now, exists := t.shardByID(id)
		done := !exists || isDone(now)
		if done || p.Now() >= deadline {
			return done
		}
		p.Sleep(t.pollInterval() / 2)
	}
}

// shardTransfers provides the role TransferShard.
type shardTransfers struct{ changer *changer }

// TransferLeader implements target.Transfers.
func (s shardTransfers) TransferLeader(p world.Proc, region uint64, to world.NodeID) error {
	t := s.changer
	c := servers.ShardChange{Role: servers.TransferShard, To: t.node(to)}
	if err := t.reserve(p, region, &c); err != nil {
		return fmt.Errorf("%w by Ordeal: %w", target.ErrCommandRejected, err)
	}
	defer t.release(c)
	c.From = c.Shard.Leader
	if c.From == nil || c.From.ID == c.To.ID || !hasReplica(c.Shard, c.To) {
		return fmt.Errorf("%w by Ordeal: %s does not follow a known leader", target.ErrCommandRejected, c.To.Name)
	}
	return t.request(c)
}

// shardMembers provides the roles AddReplica and RemoveReplica.
type shardMembers struct{ changer *changer }

// AddPeer implements target.Members.
func (s shardMembers) AddPeer(p world.Proc, region uint64, on world.NodeID) error {
	c := servers.ShardChange{Role: servers.AddReplica, To: s.changer.node(on)}
	return s.changer.change(p, region, c)
}

// RemovePeer implements target.Members.
func (s shardMembers) RemovePeer(p world.Proc, region uint64, from world.NodeID) error {
	c := servers.ShardChange{Role: servers.RemoveReplica, From: s.changer.node(from)}
	return s.changer.change(p, region, c)
}

// replicaMoves provides the role MoveShard for a replica that moves in one call.
type replicaMoves struct{ changer *changer }

// MoveReplica implements target.ReplicaMoves.
func (s replicaMoves) MoveReplica(p world.Proc, region uint64, from, to world.NodeID) error {
	c := servers.ShardChange{Role: servers.MoveShard, From: s.changer.node(from), To: s.changer.node(to)}
	return s.changer.change(p, region, c)
}

// shardSplits provides the role SplitShard.
type shardSplits struct{ changer *changer }

// SplitKey implements target.Splits. It returns the median of the shard's keys in use.
func (s shardSplits) SplitKey(_ world.Proc, region uint64) []byte {
	shard, err := s.changer.shardOf(region)
	if err != nil {
		return nil
	}
	keys := s.changer.usedKeys(shard)
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	return []byte(keys[len(keys)/2])
}

// Split implements target.Splits.
func (s shardSplits) Split(p world.Proc, key []byte) error {
	return s.changer.split(p, string(key), servers.ShardChange{Role: servers.SplitShard})
}

// split performs a split of the shard that holds key, which becomes c.Key.
func (t *changer) split(p world.Proc, key string, c servers.ShardChange) error {
	var region uint64
	_, ok := t.currentShard(func(shard servers.Shard) bool {
		region = t.records[shard.ID].region
		return t.sharding.holds(shard, key)
	})
	if !ok {
		return errors.New("no shard has the key")
	}
	t.setKey(&c, key)
	return t.change(p, region, c)
}

// batchSplits provides the role BatchSplitShard.
type batchSplits struct{ changer *changer }

// SplitKeys implements target.BatchSplits.
func (s batchSplits) SplitKeys(_ world.Proc, region uint64, n int) [][]byte {
	shard, err := s.changer.shardOf(region)
	if err != nil {
		return nil
	}
	return xslices.Map(s.changer.splitKeys(shard, n), func(key string) []byte { return []byte(key) })
}

// BatchSplit implements target.BatchSplits.
func (s batchSplits) BatchSplit(p world.Proc, keys [][]byte, right bool) error {
	c := servers.ShardChange{Role: servers.BatchSplitShard, KeepsRight: right}
	c.Keys = xslices.Map(keys, func(key []byte) string { return string(key) })
	return s.changer.split(p, c.Keys[0], c)
}

// shardMerges provides the role MergeShard.
type shardMerges struct{ changer *changer }

// Merge implements target.Merges.
func (s shardMerges) Merge(p world.Proc, source, target uint64) error {
	other, err := s.changer.shardOf(target)
	if err != nil {
		return err
	}
	return s.changer.change(p, source, servers.ShardChange{Role: servers.MergeShard, Other: other})
}
