package servers

import (
	"context"
	"errors"
)

// A Shard is a part of the keys with its own replicas. It holds either a range of keys or a set of hash
// slots.
type Shard struct {
	// ID identifies the shard, such as "7" or the ID of a node. It is not "". If shards have epochs, a new
	// shard must not get the ID of a former one.
	ID string
	// Start and End bound the keys of a shard without Slots. End is exclusive, and "" is no bound.
	Start, End string
	// Slots lists the hash slots of the shard, if its system divides keys by their hashes.
	Slots []SlotRange
	// Replicas lists the nodes that hold the shard, including its leader and its learners.
	Replicas []*Node
	// Learners lists the replicas that have no vote.
	Learners []*Node
	// Promoting and Demoting list the replicas that vote only in the new and only in the old half of a
	// joint configuration. Both are empty unless the shard is in such a configuration.
	Promoting, Demoting []*Node
	// Leader is the replica that accepts writes, or nil if that is unknown.
	Leader *Node
	// Epoch holds counters that never decrease, in a fixed order. It may be empty. With two or more, the
	// first counts changes of the replicas, and the second changes of the keys.
	Epoch []uint64
}

// SlotRange is a range of hash slots that includes both its ends.
type SlotRange struct{ First, Last int }

// Sharding describes how a system divides its keys.
type Sharding struct {
	// Slots is the number of hash slots, or 0 if shards hold ranges of keys.
	Slots int
	// SlotOf returns the slot of a key. It is nil if Slots is 0, or if the hash function is unknown.
	SlotOf func(key string) int
	// Replicas is the number of replicas that each shard of a healthy cluster has, or 0 if that varies.
	// Any other value is a claim that the system, or RepairShards, restores this number after the faults.
	// Learners do not count.
	Replicas int
	// Roles lists the changes that ChangeShard can make.
	Roles []ShardRole
	// MoveSteps names the steps of a move, in order. It is empty if a move takes one call. A step is
	// retried after an error, and must be idempotent.
	MoveSteps []string
	// LeadersVote is set if no shard need serve without a majority of the leaders of all shards, as in
	// Redis Cluster.
	LeadersVote bool
}

// ShardRole is a kind of change of a shard.
type ShardRole string

// The roles, by their names in ordeal.yaml. Each comment names the fields of ShardChange that are set in
// addition to Shard and Key.
const (
	// TransferShard hands the leadership from From to the replica To.
	TransferShard ShardRole = "transfer"
	// AddReplica adds a replica on To.
	AddReplica ShardRole = "add-replica"
	// RemoveReplica removes the replica on From.
	RemoveReplica ShardRole = "remove-replica"
	// AddLearner adds a replica without a vote on To.
	AddLearner ShardRole = "add-learner"
	// ChangeVoters atomically turns the learners on Promote into voters, and the voters on Demote into
	// learners. If that takes a joint configuration, the system must leave it by itself, unless
	// ExplicitLeave is set.
	ChangeVoters ShardRole = "change-voters"
	// LeaveJoint takes the shard out of its joint configuration. It is repeated for as long as the list shows
	// that configuration, even if another change of the shard is in progress.
	LeaveJoint ShardRole = "leave-joint"
	// SplitShard divides the shard at Key.
	SplitShard ShardRole = "split"
	// BatchSplitShard divides a range at all Keys at once. If the system offers the choice, KeepsRight
	// selects the part that keeps the ID.
	BatchSplitShard ShardRole = "batch-split"
	// MergeShard merges the shard into its neighbor Other.
	MergeShard ShardRole = "merge"
	// MoveShard performs step number Step of a move from From to To. With slots, it moves Slot, which is
	// that of Key, to the shard Other. With ranges, it moves the replica on From.
	MoveShard ShardRole = "move"
	// RepairShards completes or undoes whatever faults have interrupted. It follows the healing, is retried
	// until it succeeds, and has no other field than From, which is any running node. If a move is
	// unfinished, it also precedes the step partial-healing.
	RepairShards ShardRole = "repair"
)

// ShardChange is a request to change a shard.
type ShardChange struct {
	Role ShardRole
	// Shard is the shard as it was last listed, and Other a second one.
	Shard, Other Shard
	// Key is a key of the shard, and one that the workload uses if there is any.
	Key string
	// Slot is the slot of Key.
	Slot int
	// From and To are the nodes that lose and gain something.
	From, To *Node
	// Step is an index in Sharding.MoveSteps, or 0.
	Step int
	// Promote and Demote list the replicas that gain and lose their votes. One of them may be empty.
	Promote, Demote []*Node
	// ExplicitLeave lets the shard stay in its joint configuration until the role LeaveJoint ends it.
	ExplicitLeave bool
	// Keys lists one or more split keys in ascending order. Key is the first of them.
	Keys []string
	// KeepsRight gives the shard's ID to the last part of a split, instead of the first.
	KeepsRight bool
}

// Shards is implemented by the adapter of a system that divides its keys among several groups of replicas.
// Ordeal then transfers leaders, changes replicas, and splits, merges and moves shards as it does in its
// own store. It also checks the list of shards after the faults. Reports call each shard a region, and a
// shard must keep its ID across failovers.
//
// Sharding.Roles determines the faults:
//
//   - TransferShard enables transfer-leader.
//   - AddReplica with RemoveReplica enables conf-change/simple and conf-change/replace. Together with
//     AddLearner, ChangeVoters and LeaveJoint, they enable conf-change/learner and conf-change/joint. The
//     list must then show Learners, Promoting and Demoting.
//   - SplitShard enables split/single, and together with MergeShard, merge.
//   - BatchSplitShard enables split/batch.
//   - MoveShard enables conf-change/move, or conf-change/replace if a replica moves in one call.
type Shards interface {
	// Sharding returns facts that do not change during a run.
	Sharding() Sharding
	// ListShards returns all shards, in any order, as the store n or its coordinator knows them. It is
	// polled up to several times per second, concurrently for all running stores. The result may be stale,
	// and must not be modified later. An error that wraps ErrMalformedShards is a mistake in the
	// setup.
	ListShards(ctx context.Context, n *Node) ([]Shard, error)
	// ChangeShard requests a change, and need not wait until it has taken effect. Only one change of a shard
	// is in progress at a time. Faults are active meanwhile, so an error does not fail the run. An error should
	// wrap workloads.ErrNoEffect if the request can never take effect.
	ChangeShard(ctx context.Context, c ShardChange) error
}

// ErrMalformedShards marks a list of shards that cannot be understood. The error should quote the response.
var ErrMalformedShards = errors.New("malformed list of shards")
