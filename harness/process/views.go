package process

import "context"

// Views is implemented by an adapter whose nodes can describe their copies of the replicated state.
// That enables checks of the healed system that need no model of the system.
type Views interface {
	// Views returns the views of the store n, without those of which n is not meant to hold a
	// replica. It is called only while no request is in progress, and must not change any view.
	//
	// An error that wraps harness.ErrCatchingUp or harness.ErrVanished fails the run if it
	// persists, and so does a timeout. Any other error then makes the run INCONCLUSIVE.
	Views(ctx context.Context, n *Node) ([]View, error)
}

// View describes one part of the replicated state, as one node has it.
type View struct {
	// Name identifies the view among those of the node, such as "members" or "stream ORDERS".
	// Failures are grouped by its words, except for those with digits or capitals.
	Name string
	// Fields holds the state, such as {"n2.learner": "false"}. It must omit everything that may
	// differ between correct replicas. A failure quotes the fields that differ.
	Fields map[string]string
	// Lifetime decides which events may change the view.
	Lifetime Lifetime
}

// Lifetime describes how long a view stays the same without requests.
type Lifetime int

// The lifetimes, from the longest to the shortest. Nodes must agree on views of every lifetime.
const (
	// Durable views change only through requests.
	Durable Lifetime = iota
	// Volatile views may also change when nodes restart.
	Volatile
	// Expiring views may change at any time, for example when a lease ends.
	Expiring
)
