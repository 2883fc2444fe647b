package cluster

import (
	"ordeal/cluster/internal/nodeid"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// These node IDs follow the convention that package nodeid describes; see also [StoreNode].
const (
	// PDNode is the first PD member.
	PDNode = nodeid.PDNode
	// FirstClient is the first client of a workload.
	FirstClient = nodeid.FirstClient
	// NemesisNode runs the procs that inject faults.
	NemesisNode = nodeid.NemesisNode
	// SetupNode runs the procs that prepare or repair the cluster.
	SetupNode = nodeid.SetupNode
	// ProbeNode runs the procs that query the cluster's state.
	ProbeNode = nodeid.ProbeNode
	// FirstOverflowStore is the ID of the simulated store that is created after store 99.
	FirstOverflowStore = nodeid.FirstOverflowStore
	// StoresMax bounds the number of stores that a test, or `ordeal up`, runs at one time. It does
	// not bound a cluster whose nodes are started separately.
	StoresMax = 99
	// PDsMax bounds the number of PD members that exist at one time.
	PDsMax = 7
)

// StoreNode returns the node of the store with the given ID.
func StoreNode(id uint64) world.NodeID { return world.NodeID(wire.StoreNodeID(id)) }

// StoreID returns the ID of the store on the given node.
func StoreID(node world.NodeID) uint64 { return nodeid.StoreID(node) }

// StoreName returns the name of a store's node and data directory.
func StoreName(id world.NodeID) string { return nodeid.StoreName(id) }

// PDName returns the name of a PD member's node and data directory: pd1, pd2 and so on.
func PDName(id world.NodeID) string { return nodeid.PDName(id) }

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

// NodeName returns the name of any node of a simulated run. isServer is set for a store or a member
// of PD.
func NodeName(id world.NodeID) (name string, isServer bool) { return nodeid.NodeName(id) }

// IsServer reports whether a node's ID is one of those that stores and members of PD have.
func IsServer(id world.NodeID) bool { return nodeid.IsServer(id) }

// IsPD reports whether a node's ID is one of those that members of PD have.
func IsPD(id world.NodeID) bool { return nodeid.IsPD(id) }

// PDIDs returns the nodes of the PD members. The caller must not modify the result.
func (c Config) PDIDs() []world.NodeID {
	if len(c.PDNodes) > 0 {
		return c.PDNodes
	}
	return nodesFrom(PDNode, max(c.PDs, 1))
}

// PDAddrs returns the addresses of the PD members.
func (c Config) PDAddrs() []world.Addr {
	return xslices.Map(c.PDIDs(), func(n world.NodeID) world.Addr { return world.Addr{Node: n} })
}
