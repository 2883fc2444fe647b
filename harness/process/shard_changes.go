package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// This file presents the roles of Shards.ChangeShard as capabilities of package nemesis. The faults are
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
var shardStates = map[ShardRole]nemesis.TriggerState{
	TransferShard: {State: stateTransfer, By: TransferFamily},
	AddReplica:    {State: "adding-replica", By: "conf-change add"},
	RemoveReplica: {State: "removing-replica", By: "conf-change remove"},
	SplitShard:    {State: "splitting", By: "split"},
	MergeShard:    {State: "merging", By: "merge"},
	MoveShard:     {State: "moving", By: "move"},
}

// shardTriggers returns the states of the system's roles.
func shardTriggers(g Sharding) (all []nemesis.TriggerState) {
	for _, role := range g.Roles {
		trigger, ok := shardStates[role]
		if role == MoveShard && !g.movesInSteps() {
			trigger.By = "replace"
		}
		if ok {
			all = append(all, trigger)
		}
	}
	return all
}

// capabilities returns the tracker and the capabilities that the system's roles provide.
func (t *shardTracker) capabilities() []any {
	g := t.sharding
	parts := []any{t}
	if g.can(TransferShard) {
		parts = append(parts, shardTransfers{t})
	}
	if g.can(AddReplica) {
		parts = append(parts, shardMembers{t})
	}
	if g.can(SplitShard) {
		parts = append(parts, shardSplits{t})
	}
	if g.can(MergeShard) {
		parts = append(parts, shardMerges{t})
	}
	if g.movesInSteps() {
		parts = append(parts, shardMoves{t})
	} else if g.can(MoveShard) {
		parts = append(parts, replicaMoves{t})
	} else if g.can(AddReplica) {
		parts = append(parts, replicaSwaps{shardMembers{t}})
	}
	return parts
}

// change performs a change of a region, and returns once isDone holds for the region's shard. If isDone
// is nil, it returns as soon as the system has accepted the request, so that a fault can interrupt the
// change. The caller sets the fields of c that depend on its role.
func (t *shardTracker) change(p world.Proc, region uint64, c ShardChange, isDone func(Shard) bool) error {
	if err := t.reserve(p, region, &c); err != nil {
		return err
	}
	defer t.release(c)
	if err := t.request(c); err != nil || isDone == nil {
		return err
	}
	// A balancer may undo a change of the replicas between two polls. The epoch then counts both changes.
	wasUndone := func(now Shard) bool {
		changesOneReplica := c.Role == AddReplica || c.Role == RemoveReplica
		return changesOneReplica && min(len(now.Epoch), len(c.Shard.Epoch)) >= 2 && now.Epoch[0] >= c.Shard.Epoch[0]+2
	}
	if !t.await(p, c.Shard.ID, func(now Shard) bool { return isDone(now) || wasUndone(now) }) {
		return fmt.Errorf("the list of shards does not show the change after %v", changeElections*t.election)
	}
	return nil
}

// reserve waits up to an election time until no other change of the region or of c.Other is in
// progress, and reserves both. It then sets c.Shard, and c.Key and c.Slot unless c has a key.
func (t *shardTracker) reserve(p world.Proc, region uint64, c *ShardChange) (err error) {
	for deadline := p.Now().Add(t.election); ; p.Sleep(t.pollInterval()) {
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
		t.aim(c, 0 /* pick */)
	}
	return nil
}

// tryReserve reserves the shards of a change, and reports whether both were free.
func (t *shardTracker) tryReserve(c ShardChange) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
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
func (t *shardTracker) release(c ShardChange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.reserved, c.Shard.ID)
	delete(t.reserved, c.Other.ID)
}

// aim sets c.Key and c.Slot. pick selects among the used keys of c.Shard, modulo their number. A shard
// without any gets its first key, or the first slot of one of its ranges.
func (t *shardTracker) aim(c *ShardChange, pick uint64) {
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
func (t *shardTracker) setKey(c *ShardChange, key string) {
	c.Key = key
	if t.sharding.SlotOf != nil {
		c.Slot = t.sharding.SlotOf(key)
	}
}

// request sends one request for a change. It first notifies the faults that wait for such a change, on
// one of the nodes that take part.
func (t *shardTracker) request(c ShardChange) error {
	if c.Role == RemoveReplica || (c.Role == MoveShard && t.sharding.Slots == 0) {
		if err := t.noteRemoval(); err != nil {
			return err
		}
	}
	involved := slices.DeleteFunc([]*Node{c.Shard.Leader, c.From, c.To}, func(n *Node) bool { return n == nil })
	if len(involved) > 0 {
		m := t.sys.node(idOf(involved[rand.IntN(len(involved))]))
		t.sys.states.observe(m, shardStates[c.Role].State, "" /* kind */)
	}
	timeout := min(max(t.election, changeTimeoutMin), changeTimeoutMax)
	return withTimeout(timeout, func(ctx context.Context) error { return t.adapter.ChangeShard(ctx, c) })
}

// A fault that destroys the data of a node relies on the other replicas, and no list shows whether a new
// replica has its data yet. Such faults and the removals of replicas therefore exclude each other.

// noteRemoval records that a replica is about to be removed, or returns an error if it must not be.
func (t *shardTracker) noteRemoval() error {
	if len(t.sys.data.Impaired()) > 0 {
		return workloads.NoEffect(errors.New("a node may lack data, so all other replicas are needed"))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removedReplicas = true
	return nil
}

// checkReplicasIntact returns an error if a fault may have removed a replica. t may be nil.
func (t *shardTracker) checkReplicasIntact() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.removedReplicas {
		return errors.New("earlier faults have removed replicas, so this node may have the only copy of a shard")
	}
	return nil
}

// await waits until a shard satisfies isDone or has ceased to exist, for at most changeElections. It
// returns false after a timeout.
func (t *shardTracker) await(p world.Proc, id string, isDone func(Shard) bool) bool {
	deadline := p.Now().Add(changeElections * t.election)
	for {
		now, exists := t.currentShard(func(s Shard) bool { return s.ID == id })
		done := !exists || isDone(now)
		if done || p.Now() >= deadline {
			return done
		}
		p.Sleep(t.pollInterval() / 2)
	}
}

// shardTransfers provides the role TransferShard.
type shardTransfers struct{ tracker *shardTracker }

// TransferLeader implements nemesis.Transfers.
func (s shardTransfers) TransferLeader(p world.Proc, region uint64, to world.NodeID) error {
	t := s.tracker
	c := ShardChange{Role: TransferShard, To: t.sys.node(to).Node}
	if err := t.reserve(p, region, &c); err != nil {
		return err
	}
	defer t.release(c)
	c.From = c.Shard.Leader
	if c.From == nil || c.From.ID == c.To.ID || !c.Shard.hasReplica(c.To) {
		return fmt.Errorf("%s does not follow a known leader", c.To.Name)
	}
	return t.request(c)
}

// shardMembers provides the roles AddReplica and RemoveReplica.
type shardMembers struct{ tracker *shardTracker }

// AddPeer implements nemesis.Members.
func (s shardMembers) AddPeer(p world.Proc, region uint64, on world.NodeID) error {
	c := ShardChange{Role: AddReplica, To: s.tracker.sys.node(on).Node}
	return s.tracker.change(p, region, c, func(now Shard) bool { return now.hasReplica(c.To) })
}

// RemovePeer implements nemesis.Members.
func (s shardMembers) RemovePeer(p world.Proc, region uint64, from world.NodeID) error {
	c := ShardChange{Role: RemoveReplica, From: s.tracker.sys.node(from).Node}
	return s.tracker.change(p, region, c, func(now Shard) bool { return !now.hasReplica(c.From) })
}

// replicaSwaps moves replicas in a system without the role MoveShard.
type replicaSwaps struct{ members shardMembers }

// MoveReplica implements nemesis.ReplicaMoves.
func (s replicaSwaps) MoveReplica(p world.Proc, region uint64, from, to world.NodeID) error {
	if err := s.members.AddPeer(p, region, to); err != nil {
		return err
	}
	t := s.members.tracker
	shard, err := t.shardOf(region)
	if err != nil {
		return err
	}
	if target := t.sys.node(to); !shard.hasReplica(target.Node) {
		return fmt.Errorf("the system has removed the new replica on %s again", target.Name)
	}
	return s.members.RemovePeer(p, region, from)
}

// replicaMoves provides the role MoveShard for a replica that moves in one call.
type replicaMoves struct{ tracker *shardTracker }

// MoveReplica implements nemesis.ReplicaMoves.
func (s replicaMoves) MoveReplica(p world.Proc, region uint64, from, to world.NodeID) error {
	c := ShardChange{Role: MoveShard, From: s.tracker.sys.node(from).Node, To: s.tracker.sys.node(to).Node}
	return s.tracker.change(p, region, c, c.hasMoved)
}

// shardSplits provides the role SplitShard.
type shardSplits struct{ tracker *shardTracker }

// SplitKey implements nemesis.Splits. It returns the median of the shard's keys in use.
func (s shardSplits) SplitKey(_ world.Proc, region uint64) []byte {
	shard, err := s.tracker.shardOf(region)
	if err != nil {
		return nil
	}
	keys := s.tracker.usedKeys(shard)
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	return []byte(keys[len(keys)/2])
}

// Split implements nemesis.Splits.
func (s shardSplits) Split(p world.Proc, key []byte) error {
	t := s.tracker
	var region uint64
	before, ok := t.currentShard(func(shard Shard) bool {
		region = t.records[shard.ID].region
		return t.sharding.holds(shard, string(key))
	})
	if !ok {
		return errors.New("no shard has the key")
	}
	c := ShardChange{Role: SplitShard}
	t.setKey(&c, string(key))
	return t.change(p, region, c, func(now Shard) bool { return !now.sameKeys(before) })
}

// shardMerges provides the role MergeShard.
type shardMerges struct{ tracker *shardTracker }

// Merge implements nemesis.Merges.
func (s shardMerges) Merge(p world.Proc, source, target uint64) error {
	other, err := s.tracker.shardOf(target)
	if err != nil {
		return err
	}
	return s.tracker.change(p, source, ShardChange{Role: MergeShard, Other: other}, nil /* isDone */)
}
