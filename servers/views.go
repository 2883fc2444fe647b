package servers

import (
	"context"
)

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
	// Current is set if the node has confirmed that it has applied all committed writes. If such views
	// differ, the replicas have diverged. Otherwise Ordeal makes a write to see whether one only lags.
	Current bool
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

// Past describes the events of a run so far that limit which state a correct system still has. An
// adapter needs it for objects with weaker guarantees than the data of the workloads, such as those
// that are held in memory or have one replica.
type Past struct {
	// Restart is set once any node has been started for the second time.
	Restart bool
	// PowerLoss is set once any node has lost power.
	PowerLoss bool
	// Damage is set once a file of any node was damaged, or a node was wiped in place.
	Damage bool
	// Replacement is set once the replacement of any member has begun.
	Replacement bool
	// Unrestored is set if the latest attempt at Generator.Restore has failed.
	Unrestored bool
}

// Past returns the past of the node's whole cluster. It is safe for concurrent use.
func (n *Node) Past() Past {
	run := n.shared().Run
	return Past{
		Restart:     run.Restart.Load(),
		PowerLoss:   run.PowerLoss.Load(),
		Damage:      run.Damage.Load(),
		Replacement: run.Replacement.Load(),
		Unrestored:  run.Unrestored.Load(),
	}
}
