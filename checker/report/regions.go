package report

import (
	"slices"

	"ordeal/world"
)

// Change is something that has happened to a region, whether a fault, a step or the system caused
// it.
type Change struct {
	Kind world.ChangeKind
	// Began is the time at which the change was proposed or requested, or At if that is unknown.
	Began world.Time
	// At is the time at which it took effect. For a system that is polled, it is the time of the
	// poll.
	At world.Time
	// Unfinished is set for a change that was proposed shortly before a failure, and never took
	// effect. At is then Began.
	Unfinished bool
	Region     uint64
	// Others lists the new parts of a split, or the target of a merge.
	Others []uint64
	// Keys covers the affected keys of the clients.
	Keys world.KeyRange
	// Except lists the failed keys that are not affected, in a system that divides its keys by
	// their hashes.
	Except []string
	// Nodes lists the old and the new leader, the nodes whose replicas have changed, or the
	// receiver of a snapshot. For a split or a merge, it lists the leaders and the node that
	// applied it first.
	Nodes []world.NodeID
	// Text describes the change: "s1 transfers the leadership of region 4 to s2".
	Text string
}

// Affects reports whether the change affects a key of a violation.
func (c Change) Affects(key string) bool {
	return c.Keys.Contains(key) && !slices.Contains(c.Except, key)
}

// Objects returns the regions of the change. It omits the nodes, whose other regions are not
// affected.
func (c Change) Objects() world.Objects {
	return world.Objects{Regions: append([]uint64{c.Region}, c.Others...)}
}

// KeysOutside returns the keys of the violations that a region does not hold, for Change.Except and
// Role.Except.
func (d *Data) KeysOutside(holds func(key string) bool) []string {
	var failed world.Objects
	for i := range d.Violations {
		failed = failed.Union(d.Violations[i].Objects())
	}
	return slices.DeleteFunc(failed.Keys, holds)
}

// RegionHistory describes how the regions of a system have changed during a run. A system without
// shards has one region, [SingleRegion].
type RegionHistory struct {
	// Changes lists what has happened to the regions since the clients started, sorted by At. A
	// failed run also has the earlier splits.
	Changes []Change
	// Roles is sorted by From. It is empty if the system reports neither leaders nor replicas.
	Roles []Role
	// Leaders is sorted by time within each region. [Data.ReconcileRoles] derives it from Roles.
	Leaders []Leader
	// Ranges holds the key ranges of the regions over time, sorted by start time.
	Ranges []Range
	// Regions lists the regions at the end of the run.
	Regions []Region
	// Operators lists PD's operators, sorted by start time.
	Operators []Operator
	// OperatorsLost is the number of operators that Operators omits.
	OperatorsLost int
}

// Leader records that Store has led Region since From. Store is 0 if the region has no leader.
type Leader struct {
	Region uint64
	Store  world.NodeID
	// From is the time of the election. The leadership lasts until the region's next entry.
	From world.Time
	Term uint64
}

// Range records that a region covered the keys [Start, End) between From and To. The keys are those
// that clients use. An empty End means unbounded, and To may be [Open].
type Range struct {
	Region uint64
	Start  []byte
	End    []byte
	From   world.Time
	To     world.Time
	// Stores lists the stores that had a replica at any time of the interval. It may be empty.
	Stores []world.NodeID
}

// Region describes a region at the end of the run.
type Region struct {
	ID uint64
	// Start is the first key of the region.
	Start []byte
	// End is the exclusive end of its key range. It is empty if the range is unbounded.
	End []byte
	// ConfVer is the part of the region's epoch that counts membership changes.
	ConfVer uint64
	// Version is the part of the epoch that counts splits and merges.
	Version uint64
	// Peers lists the stores that have a replica.
	Peers []world.NodeID
	// Leader is the store that leads the region, or 0.
	Leader world.NodeID
	// Term is the Raft term in which Leader leads.
	Term uint64
}

// Operator is a scheduling operation of PD, such as a leader transfer.
type Operator struct {
	// Kind names the type of the operator, such as "balance-leader". The page counts operators by
	// kind.
	Kind   string
	Region uint64
	// Why is PD's reason for the operator.
	Why string
	// Steps describes the steps of the operator.
	Steps string
	// From is the start time.
	From world.Time
	// To is the end time, or Open.
	To world.Time
	// Outcome is the final status, or "" if the operator is still running.
	Outcome string
	// End has details of the outcome, or is "".
	End string
}

// Well-known values of Operator.Outcome. The page shows other values verbatim.
const (
	// Finished means that the operator completed all its steps.
	Finished = "finished"
	// Forgotten means that the operator was lost in a change of PD's leader.
	Forgotten = "forgotten"
)
