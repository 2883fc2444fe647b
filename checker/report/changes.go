package report

import (
	"slices"

	"ordeal/world"
)

// Change is something that has happened to a region, whether a fault, a step or the system caused it.
type Change struct {
	Kind world.ChangeKind
	// Began is the time at which the change was proposed or requested, or At if that is unknown.
	Began world.Time
	// At is the time at which it took effect. For a system that is polled, it is the time of the poll.
	At world.Time
	// Unfinished is set for a change that was proposed shortly before a failure, and never took effect.
	// At is then Began.
	Unfinished bool
	Region     uint64
	// Others lists the new parts of a split, or the target of a merge.
	Others []uint64
	// Keys covers the affected keys of the clients.
	Keys world.KeyRange
	// Except lists the failed keys that are not affected, in a system that divides its keys by their hashes.
	Except []string
	// Nodes lists the old and the new leader, the nodes whose replicas have changed, or the receiver of a
	// snapshot. For a split or a merge, it lists the leaders and the node that applied it first.
	Nodes []world.NodeID
	// Text describes the change: "s1 transfers the leadership of region 4 to s2".
	Text string
}

// Affects reports whether the change affects a key of a violation.
func (c Change) Affects(key string) bool {
	return c.Keys.Contains(key) && !slices.Contains(c.Except, key)
}

// Objects returns the regions of the change. It omits the nodes, whose other regions are not affected.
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
