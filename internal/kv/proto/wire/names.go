package wire

import (
	"fmt"
	"strconv"
	"strings"

	"ordeal/internal/kv/version"
)

// FirstPDMemberID is the Raft ID, and the node ID, of the PD member that operators know as pd1.
const FirstPDMemberID = 100

// PDMemberName returns the name of the PD member with the given Raft ID, such as pd1.
func PDMemberName(id uint64) string { return fmt.Sprintf("pd%d", id-FirstPDMemberID+1) }

// ParsePDMemberName is the inverse of [PDMemberName]. ok is false if name has another form.
func ParsePDMemberName(name string) (id uint64, ok bool) {
	digits, found := strings.CutPrefix(name, "pd")
	number, err := strconv.ParseUint(digits, 10, 32)
	if !found || err != nil || number == 0 {
		return 0, false
	}
	return number + FirstPDMemberID - 1, true
}

// Stores share one space of node IDs with PD members and clients. A store's node ID is its store
// ID, unless that is reserved for the others. The node ID is then displaced above all store IDs.
const (
	// StoreIDMax is the highest store ID. It is the highest integer that all readers of JSON
	// represent exactly.
	StoreIDMax = 1<<53 - 1
	// LastReservedNodeID ends the reserved node IDs, which begin at FirstPDMemberID.
	LastReservedNodeID = 10000
	// storeDisplacement is added to a store ID that is reserved as a node ID.
	storeDisplacement = StoreIDMax + 1
)

// isReservedNodeID reports whether a node ID is reserved for a PD member or a client.
func isReservedNodeID(id uint64) bool { return FirstPDMemberID <= id && id <= LastReservedNodeID }

// StoreNodeID returns the node ID of the store with the given ID.
func StoreNodeID(store uint64) uint64 {
	if isReservedNodeID(store) {
		return store + storeDisplacement
	}
	return store
}

// StoreIDOfNode is the inverse of [StoreNodeID]. It returns a reserved node ID unchanged.
func StoreIDOfNode(node uint64) uint64 {
	if node >= storeDisplacement && isReservedNodeID(node-storeDisplacement) {
		return node - storeDisplacement
	}
	return node
}

// OldestVersionForStore returns the lowest cluster version at which all nodes can address the store
// with the given ID. Earlier builds would take a displaced store for a PD member or a client.
func OldestVersionForStore(store uint64) version.Version {
	if isReservedNodeID(store) {
		return version.V5
	}
	return version.V1
}
