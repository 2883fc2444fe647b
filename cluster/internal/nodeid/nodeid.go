// Package nodeid holds the convention of node IDs. It does not import the store, so that an edit of
// the store does not recompile the packages that only name nodes.
package nodeid

import (
	"fmt"
	"strconv"

	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// Node IDs follow a convention. PD members start at 100, clients at 1001, and control nodes
// (nemesis, setup, probes) at 2001. Stores have the IDs below 100 and above 10000.
// A simulated cluster creates only stores whose store ID is their node ID. IDs are never reused.
const (
	// PDNode is the first PD member.
	PDNode world.NodeID = wire.FirstPDMemberID
	// FirstClient is the first client of a workload.
	FirstClient world.NodeID = 1001
	// NemesisNode runs the procs that inject faults.
	NemesisNode world.NodeID = 2001
	// SetupNode runs the procs that prepare or repair the cluster.
	SetupNode world.NodeID = 2002
	// ProbeNode runs the procs that query the cluster's state.
	ProbeNode world.NodeID = 2003
	// FirstOverflowStore is the ID of the simulated store that is created after store 99.
	FirstOverflowStore world.NodeID = wire.LastReservedNodeID + 1
)

// StoreID returns the ID of the store on the given node.
func StoreID(node world.NodeID) uint64 { return wire.StoreIDOfNode(uint64(node)) }

// StoreName returns the name of a store's node and data directory.
func StoreName(id world.NodeID) string { return "s" + strconv.FormatUint(StoreID(id), 10) }

// PDName returns the name of a PD member's node and data directory: pd1, pd2 and so on.
func PDName(id world.NodeID) string { return wire.PDMemberName(uint64(id)) }

// NodeName returns the name of any node of a simulated run. isServer is set for a store or a member
// of PD.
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
