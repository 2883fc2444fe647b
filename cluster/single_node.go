package cluster

import (
	"context"
	"path/filepath"

	"ordeal/internal/kv/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

// EngineDir is the subdirectory of a [SingleNode]'s directory that holds its engine.
const EngineDir = "data"

// SingleNode is one node of a cluster whose other nodes run in other processes. To stop it, shut
// down its World.
type SingleNode struct {
	// World runs the node and its connections.
	World *real.World
	// Disk holds the node's data.
	Disk *engine.DirDisk
	// store is the node's current incarnation if the node is a store, and nil otherwise.
	store *store.Store
	// pd is the same for a PD member.
	pd *pd.Member
	// inspections carries functions to run between two steps of the node.
	inspections chan func()
}

// inspectableActor wraps an actor so that it can be inspected. It also passes the cluster ID to the
// world before the step's messages are sent.
type inspectableActor struct {
	world.Actor
	node *SingleNode
}

// Step implements world.Actor.
func (a inspectableActor) Step(now world.Time, in []world.Event, out *world.Effects) {
	a.Actor.Step(now, in, out)
	a.node.World.SetClusterID(a.node.clusterID())
	select {
	case inspect := <-a.node.inspections:
		inspect()
	default:
	}
}

// StartSingleNode starts a store, or a PD member if id is in the range that begins at PDNode, with
// its data in dir. The net argument holds the addresses of the cluster's nodes, including the one
// that this node listens on. Use World.SetAddr to add more.
//
// If the node fails to start, the SingleNode is returned with the error, so that the caller can
// shut down its World. It is nil only if cfg is invalid.
func StartSingleNode(cfg Config, dir string, id world.NodeID, net real.Config) (*SingleNode, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	disk := engine.NewDirDisk(filepath.Join(dir, EngineDir))
	if cfg.OnDiskFailure != nil {
		disk.OnFailure = cfg.OnDiskFailure
		net.Panicked = disk.ReportFailure
	}
	sn := &SingleNode{World: real.New(net), Disk: disk, inspections: make(chan func())}

	if !IsPD(id) {
		disk.ReserveFileBytes = engine.ReserveFileBytes(cfg.Store.ReserveBytes)
	}
	err := sn.World.AddNode(NewNode(NodeSpec{ID: id, Disk: disk, Config: cfg.ForNode, Started: sn.onStarted}))
	return sn, err
}

// onStarted makes an incarnation inspectable.
func (sn *SingleNode) onStarted(inc Incarnation) world.Actor {
	sn.store = inc.Store
	sn.pd = inc.Member
	sn.World.SetClusterID(sn.clusterID())
	return inspectableActor{Actor: inc.Actor, node: sn}
}

// clusterID returns the ID of the node's cluster, or 0 if it has not joined one. It must be called
// only from the node's own steps.
func (sn *SingleNode) clusterID() uint64 {
	if sn.store != nil {
		return sn.store.ClusterID()
	}
	return sn.pd.ClusterID()
}

// Inspect calls f between two steps of the node, passing the store or the PD member and nil for the
// other. The function must return quickly and must not retain mutable state. It returns ctx's
// error if no step finishes before ctx is done.
func (sn *SingleNode) Inspect(ctx context.Context, f func(*store.Store, *pd.Member)) error {
	done := make(chan struct{})
	inspect := func() {
		f(sn.store, sn.pd)
		close(done)
	}
	// The channel is unbuffered, so the node runs the function as soon as the send has completed.
	select {
	case sn.inspections <- inspect:
		<-done
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
