package cluster

import (
	"fmt"

	"ordeal/internal/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// bootHooks customize each incarnation of an actor. A is the actor's type, and C is the type of its
// configuration. Both hooks may be nil.
type bootHooks[C, A any] struct {
	// configure adjusts the configuration before the actor is created.
	configure func(*C, world.Env)
	// onBoot receives the new actor.
	onBoot func(A)
}

type (
	pdHooks    = bootHooks[pd.Config, *pd.Member]
	storeHooks = bootHooks[store.Config, *store.Store]
)

// pdNode returns the node of one member of PD.
func (c Config) pdNode(id world.NodeID, disk engine.Disk, hooks pdHooks) world.Node {
	boot := bootActor(PDName(id), disk, c.pdConfig, pd.New, hooks)
	return world.Node{ID: id, Name: PDName(id), Disk: disk, Actors: 1, Boot: boot}
}

// storeNode returns the node of one store.
func (c Config) storeNode(id world.NodeID, disk engine.Disk, hooks storeHooks) world.Node {
	config := func() store.Config { return c.storeConfig(id) }
	boot := bootActor(fmt.Sprintf("store %d", id), disk, config, store.New, hooks)
	return world.Node{ID: id, Name: storeName(id), Disk: disk, Actors: 1, Boot: boot}
}

// bootActor returns the Boot function of a node that opens its disk and creates one actor on it.
func bootActor[C any, A world.Actor](name string, disk engine.Disk, config func() C,
	create func(C, world.Env, *engine.Engine) (A, error), hooks bootHooks[C, A],
) func([]world.Env) ([]world.Actor, error) {
	return func(envs []world.Env) ([]world.Actor, error) {
		eng, err := disk.Open()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		cfg := config()
		if hooks.configure != nil {
			hooks.configure(&cfg, envs[0])
		}
		actor, err := create(cfg, envs[0], eng)
		if err != nil {
			return nil, err
		}
		if hooks.onBoot != nil {
			hooks.onBoot(actor)
		}
		return []world.Actor{actor}, nil
	}
}

// PDName returns the name of a PD member's node and data directory: pd, pd2, pd3 and so on.
func PDName(id world.NodeID) string {
	if id == PDNode {
		return "pd"
	}
	return fmt.Sprintf("pd%d", id-PDNode+1)
}

// storeName returns the name of a store's node and data directory.
func storeName(id world.NodeID) string { return fmt.Sprintf("s%d", id) }

func (c Config) storeNodes() []world.NodeID { return nodesFrom(1, c.Stores) }

func (c Config) clientNodes() []world.NodeID { return nodesFrom(FirstClient, c.Clients) }

func nodesFrom(first world.NodeID, n int) []world.NodeID {
	ids := make([]world.NodeID, n)
	for i := range ids {
		ids[i] = first + world.NodeID(i)
	}
	return ids
}
