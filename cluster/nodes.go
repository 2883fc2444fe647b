package cluster

import (
	"fmt"

	"ordeal/internal/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// createFunc creates one incarnation of an actor of type A from its configuration.
type createFunc[C, A any] = func(C, world.Env, *engine.Engine) (A, error)

// pdNode returns the node of one member of PD.
func pdNode[A world.Actor](c Config, id world.NodeID, disk engine.Disk, create createFunc[pd.Config, A]) world.Node {
	config := func() pd.Config { return c.pdConfig(id) }
	boot := bootActor(c, PDName(id), disk, config, create)
	return world.Node{ID: id, Name: PDName(id), Disk: disk, Actors: 1, Boot: boot}
}

// storeNode returns the node of one store.
func storeNode[A world.Actor](c Config, id world.NodeID, disk engine.Disk, create createFunc[store.Config, A]) world.Node {
	config := func() store.Config { return c.storeConfig(id) }
	boot := bootActor(c, fmt.Sprintf("store %d", id), disk, config, create)
	return world.Node{ID: id, Name: storeName(id), Disk: disk, Actors: 1, Boot: boot}
}

// bootActor returns the Boot function of a node that opens its disk and creates one actor on it.
func bootActor[C any, A world.Actor](c Config, name string, disk engine.Disk, config func() C, create createFunc[C, A],
) func([]world.Env) ([]world.Actor, error) {
	return func(envs []world.Env) ([]world.Actor, error) {
		eng, err := disk.Open()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		actor, err := create(config(), envs[0], eng)
		if err != nil {
			return nil, err
		}
		return []world.Actor{c.stopIfIncompatible(envs[0].Addr.Node, actor)}, nil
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

func (c Config) storeNodes() []world.NodeID {
	if len(c.StoreNodes) > 0 {
		return c.StoreNodes
	}
	return nodesFrom(1, c.Stores)
}

func (c Config) clientNodes() []world.NodeID { return nodesFrom(FirstClient, c.Clients) }

func nodesFrom(first world.NodeID, n int) []world.NodeID {
	ids := make([]world.NodeID, n)
	for i := range ids {
		ids[i] = first + world.NodeID(i)
	}
	return ids
}
