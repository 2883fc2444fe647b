package machines

import (
	"cmp"
	"context"
	"time"

	"ordeal/harness/process"
)

// Params holds the facts about a cluster that do not change during its run.
type Params struct {
	// Adapter starts the nodes and connects to them.
	Adapter process.Adapter
	// Election is the result of ElectionMax.
	Election time.Duration
	// StartTimeout is how long the nodes may take to become ready.
	StartTimeout time.Duration
	// RecoveryLimit is how long a healed system may take to serve again.
	RecoveryLimit time.Duration
	// RequestTimeout bounds each request of a workload.
	RequestTimeout time.Duration
	// Simulated is set in simulated time.
	Simulated bool
	// HasUpgrade is set if the nodes have a new version.
	HasUpgrade bool
}

// queryTimeout is the timeout for a status query, such as whether a node is the leader.
const queryTimeout = 500 * time.Millisecond

// QueryNode calls an adapter's method for a node, with the timeout of a status query.
func QueryNode[T any](method func(context.Context, *process.Node) (T, error), n *process.Node) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	return method(ctx, n)
}

// CommandTimeout is the timeout for a command to a node.
const CommandTimeout = 10 * time.Second

// ElectionMax returns the usual maximum time in which the adapter's system recovers from the loss
// of its leader.
func ElectionMax(a process.Adapter) time.Duration {
	return cmp.Or(process.TraitsOf(a).ElectionMax, DefaultElectionMax)
}

// DefaultElectionMax is the default of Traits.ElectionMax.
const DefaultElectionMax = 2 * time.Second

// The fault variants to which steps and checks refer, apart from those of operations.
const (
	KillVariant        = "kill/store"
	RestartVariant     = "restart/store"
	PauseVariant       = "pause/node"
	ReconfigureVariant = "restart/reconfigure"
	UpgradeVariant     = "upgrade"
)

// StepTimeout bounds each check and step of a healed system, whose parts have bounds of their own.
const StepTimeout = 15 * time.Minute

// encodingBytes is the room for a client that escapes the one punctuation mark in a padded value.
const encodingBytes = 4

// ValueBytesMax returns the size of the largest value that clients may write to the adapter's system.
func ValueBytesMax(a process.Adapter) int {
	return cmp.Or(process.TraitsOf(a).ValueBytesMax, process.DefaultValueBytesMax) - encodingBytes
}
