package world

// ChangeKind is a kind of event in the life of a region. Its value is a label for users. A system
// reports such events to the nemesis, the harness counts them, and a report draws them.
type ChangeKind string

// The kinds of changes that a run counts.
const (
	LeaderTransfer   ChangeKind = "leader transfer"
	MembershipChange ChangeKind = "conf change"
	RegionSplit      ChangeKind = "split"
	RegionMerge      ChangeKind = "merge"
	// KeyMove takes hash slots to another region.
	KeyMove ChangeKind = "move"
)

// The kinds that a run does not count. Like the counted ones, they let clients aim their requests
// at the affected region.
const (
	// Election is a new leader to which its predecessor has not transferred the leadership.
	Election ChangeKind = "election"
	// SnapshotInstall is a replica that has installed a snapshot.
	SnapshotInstall ChangeKind = "snapshot"
	// StoreRestart is a store that has loaded its replicas. It belongs to no region.
	StoreRestart ChangeKind = "restart"
	// Disturbance is a fault or a plan that is about to affect the region in any way.
	Disturbance ChangeKind = "disturbance"
)

// Activity is any other event of a region. Steps may react to it, but clients do not, because their
// own requests may have caused it.
const Activity ChangeKind = "activity"
