package target

import "ordeal/world"

// Losses is implemented by targets whose stores and PD members can lose their data or leave permanently,
// and are then replaced. Block and record indexes wrap around. An index with the bit world.LastOrdinal
// set selects the last block or record.
type Losses interface {
	// CorruptBlock cuts a store's power, corrupts a block that holds only data of the given
	// regions, and restarts the store. block is an ordinal among the eligible blocks. It returns a
	// description of the block, or "" if there is none.
	CorruptBlock(n world.NodeID, regions []uint64, block uint64) (what string, err error)
	// CorruptLog cuts a store's power, corrupts a record of its write-ahead log, and tries to
	// restart it. The store must refuse to start, and is then lost. It returns a description of the
	// corruption, or "" if there was none, and the reason why the store did not start.
	CorruptLog(n world.NodeID, record uint64) (what, refused string, err error)
	// DestroyStore permanently removes a store and its disk.
	DestroyStore(n world.NodeID) error
	// DestroyedStores returns all destroyed stores in ascending order.
	DestroyedStores() []world.NodeID
	// WipeAndRestart cuts a store's power and restarts it with an empty disk.
	WipeAndRestart(n world.NodeID) error
	// WipedStores returns the stores that are running after WipeAndRestart.
	WipedStores() []WipedStore
	// CopyDisk returns a copy of the disk of a store that is down.
	CopyDisk(n world.NodeID) DiskCopy
	// FailDisk makes all further reads and writes of a store's disk fail.
	FailDisk(n world.NodeID) error
	// RestartFailed tries to restart a store whose disk has failed. The store must have exited when
	// it accessed the disk and must refuse to start; it is then lost. RestartFailed returns the
	// reason why it did not start, or "" if it is running.
	RestartFailed(n world.NodeID) (refused string, err error)

	// Damages returns all stores that lost their disks, followed by all corrupted blocks in the
	// order of their corruption.
	Damages() []Damage
	// Unhealthy maps each region with an unhealthy replica (down, empty or unreadable) to a
	// description of the problem.
	Unhealthy() map[uint64]string
	// UnhealthyOn describes a problem of some region that has a replica on the store, or returns ""
	// if all are healthy.
	UnhealthyOn(n world.NodeID) string
	// Check starts a consistency check of a region's replicas.
	Check(p world.Proc, region uint64) error

	// Decommission instructs PD to drain a store. It fails if too few stores would remain for the
	// replicas.
	Decommission(p world.Proc, store world.NodeID) error
	// Decommissioning returns the stores that are being or have been decommissioned, in ascending
	// order.
	Decommissioning() []world.NodeID
	// ReplicasWanted returns the replication factor.
	ReplicasWanted() int
	// Join starts a new store to replace a departing one.
	Join(p world.Proc) (world.NodeID, error)
	// Joined returns the number of stores that have joined.
	Joined() int
	// DiscardOldStores removes the machines of departed stores, except for the most recent few, and
	// returns the number of stores that can still join.
	DiscardOldStores() int
	// ReplacementOf returns the store that replaced a discarded one, or 0 if there is none.
	ReplacementOf(n world.NodeID) world.NodeID

	// WipePD cuts a member's power and restarts it with an empty disk, after which it must not
	// participate. If too few members would remain, it does nothing and returns the reason.
	WipePD(n world.NodeID) (why string, err error)
	// IsFenced reports whether a member no longer participates, because WipePD has emptied its disk.
	IsFenced(n world.NodeID) bool
	// ReplacePDMember adds a new member and then permanently removes the old member. It does
	// neither if PD has too few members. It returns the new member, or 0 if the replacement could
	// not start. If the replacement did not start or did not finish, it also returns the reason.
	ReplacePDMember(p world.Proc, old world.NodeID) (added world.NodeID, why string, err error)
	// RemovePDMembers requests the removal of all members concurrently. It returns the number
	// removed and the reason why the others were not.
	RemovePDMembers(p world.Proc, members []world.NodeID) (removed int, why string)
}

// Damage describes a corrupted block of a store's data and its current state.
type Damage struct {
	Store world.NodeID
	// Description describes the corruption.
	Description string
	// Quarantined is the number of replicas that the store has quarantined since the corruption.
	Quarantined int
	// Undetected lists the regions whose replicas on the store are still in service although some
	// of their data is unreadable.
	Undetected []uint64
	// Hidden is true if the corrupted block still exists but holds only deleted data, so that all
	// replicas on the store are readable and in service. When a compaction reads the block, the
	// replica that owns the block's keys at that time is quarantined.
	Hidden bool
	// Repaired is true if all replicas on the store are readable and in service, and the block is
	// gone. For a lost store, it is true once no region has a replica there.
	Repaired bool
	// Lost is true if the store lost all its data. If the store is still running, all its regions
	// are in Undetected.
	Lost bool
	// AwaitingSnapshot is true if a replica with undetected corruption is waiting for a snapshot,
	// and so cannot apply a consistency check.
	AwaitingSnapshot bool
}

// DiskCopy is a copy of a store's disk.
type DiskCopy interface {
	// IsWrongFor reports whether store n can tell that the copy is not its latest disk.
	IsWrongFor(n world.NodeID) bool
	// Start briefly runs store n on the copy, and returns the error with which the store refuses
	// it. The store must be down, and IsWrongFor must hold.
	Start(n world.NodeID) (refusal error)
}

// WipedStore is a store that restarted with an empty disk.
type WipedStore struct {
	Store world.NodeID
	// Refused is the reason why the cluster rejected the store, or "" if the store has not received
	// a response yet.
	Refused string
}
