package cluster

import (
	"fmt"
	"strconv"

	"ordeal/internal/engine"
	"ordeal/internal/proto/wire"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// CreateFunc creates one incarnation of an actor of type A from its configuration.
type CreateFunc[C, A any] = func(C, world.Env, *engine.Engine) (A, error)

// NewPDNode returns the node of one member of PD.
// Each start of the node opens the disk and calls create.
func NewPDNode[A world.Actor](
	c Config, id world.NodeID, disk engine.Disk, create CreateFunc[pd.Config, A],
) world.Node {
	config := func() pd.Config { return c.pdConfig(id) }
	boot := bootActor(c, PDName(id), disk, config, create)
	return world.Node{ID: id, Name: PDName(id), Disk: disk, Actors: 1, Boot: boot}
}

// NewStoreNode returns the node of one store.
// Each start of the node opens the disk and calls create.
func NewStoreNode[A world.Actor](
	c Config, id world.NodeID, disk engine.Disk, create CreateFunc[store.Config, A],
) world.Node {
	config := func() store.Config { return c.storeConfig(id) }
	boot := bootActor(c, StoreName(id), disk, config, create)
	return world.Node{ID: id, Name: StoreName(id), Disk: disk, Actors: 1, Boot: boot}
}

// bootActor returns the Boot function of a node that opens its disk and creates one actor on it.
// The name prefixes an error of the disk. Each boot calls config again, because an incarnation may
// support other versions than its predecessor.
func bootActor[C any, A world.Actor](
	c Config, name string, disk engine.Disk, config func() C, create CreateFunc[C, A],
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

// StoreName returns the name of a store's node and data directory.
func StoreName(id world.NodeID) string { return "s" + strconv.FormatUint(uint64(id), 10) }

// PDName returns the name of a PD member's node and data directory: pd1, pd2 and so on.
func PDName(id world.NodeID) string { return wire.PDMemberName(uint64(id)) }

// StoreIDs returns the nodes of the initial stores.
func (c Config) StoreIDs() []world.NodeID {
	if len(c.StoreNodes) > 0 {
		return c.StoreNodes
	}
	return nodesFrom(1, c.Stores)
}

// ClientIDs returns the nodes of the clients, in ascending order.
func (c Config) ClientIDs() []world.NodeID { return nodesFrom(FirstClient, c.Clients) }

// nodesFrom returns n consecutive node IDs.
func nodesFrom(first world.NodeID, n int) []world.NodeID {
	ids := make([]world.NodeID, n)
	for i := range ids {
		ids[i] = first + world.NodeID(i)
	}
	return ids
}

// NodeName returns the name of any node of a simulated run. isServer is set for a store or a member of PD.
func NodeName(id world.NodeID) (name string, isServer bool) {
	switch {
	case IsPD(id):
		return PDName(id), true
	case IsServer(id):
		return StoreName(id), true
	case FirstClient <= id && id < NemesisNode:
		return fmt.Sprintf("c%d", id-FirstClient), false
	}
	return "harness", false
}

// IsServer reports whether a node's ID is one of those that stores and members of PD have.
func IsServer(id world.NodeID) bool { return id > 0 && (id < FirstClient || id >= FirstOverflowStore) }

// IsPD reports whether a node's ID is one of those that members of PD have.
func IsPD(id world.NodeID) bool { return PDNode <= id && id < FirstClient }
