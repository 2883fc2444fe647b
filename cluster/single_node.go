package cluster

import (
	"context"
	"path/filepath"

	"ordeal/internal/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

// SingleNode is one node of a cluster whose other nodes are other processes. Shutdown of its world ends it.
type SingleNode struct {
	World *real.World
	store *store.Store
	pd    *pd.Member
	// looks are what wants to look at the node between two turns.
	looks chan func()
}

// watched is an actor that others look at. The world is told the id of its cluster before it sends anything of a turn.
type watched struct {
	world.Actor
	part *SingleNode
}

// Step implements world.Actor.
func (w watched) Step(now world.Time, in []world.Event, out *world.Effects) {
	w.Actor.Step(now, in, out)
	w.part.World.SetClusterID(w.part.clusterID())
	select {
	case look := <-w.part.looks:
		look()
	default:
	}
}

// StartSingleNode boots a store, or, from PDNode on, a PD member. Its data are in dir. net says
// where each node of the cluster is reached; this one listens at its own, and World.Reach adds others.
func StartSingleNode(cfg Config, dir string, id world.NodeID, net real.Config) (*SingleNode, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	p := &SingleNode{World: real.New(net), looks: make(chan func())}
	disk := engine.NewDirDisk(filepath.Join(dir, "data"))
	node := cfg.storeNode(id, disk, storeHooks{booted: func(n *store.Store) { p.store = n }})
	if id >= PDNode && id < FirstClient {
		node = cfg.pdNode(id, disk, pdHooks{booted: func(m *pd.Member) { p.pd = m }})
	}
	boot := node.Boot
	node.Boot = func(envs []world.Env) ([]world.Actor, error) {
		actors, err := boot(envs)
		if err != nil {
			return nil, err
		}
		p.World.SetClusterID(p.clusterID())
		for i, a := range actors {
			actors[i] = watched{Actor: a, part: p}
		}
		return actors, nil
	}
	return p, p.World.AddNode(node)
}

// clusterID is the id of the node's cluster, 0 as long as it belongs to none. Only its own turns may ask.
func (p *SingleNode) clusterID() uint64 {
	if p.store != nil {
		return p.store.ClusterID()
	}
	return p.pd.ClusterID()
}

// Look calls f with the store, or with the member of PD, between two of its turns. f must be quick,
// and keep nothing that may change. Look fails if no turn ends before ctx does.
func (p *SingleNode) Look(ctx context.Context, f func(*store.Store, *pd.Member)) error {
	done := make(chan struct{})
	select {
	case p.looks <- func() { f(p.store, p.pd); close(done) }:
		<-done
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
