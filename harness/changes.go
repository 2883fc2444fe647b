package harness

import (
	"slices"

	"ordeal/nemesis"
)

// Kinds of changes to a cluster, which are the keys of Summary.Changes.
const (
	LeaderTransfer = "leader transfer"
	ConfChange     = "conf change"
	Split          = "split"
	Merge          = "merge"
	Move           = "move"
)

// changeByFamily maps the fault families that request a change to the kind of that change.
var changeByFamily = map[string]string{
	"transfer-leader": LeaderTransfer,
	"conf-change":     ConfChange,
	"joint":           ConfChange,
	"learner":         ConfChange,
	"replace":         ConfChange,
	"replace-member":  ConfChange,
	"resize":          ConfChange,
	"split":           Split,
	"batch-split":     Split,
	"merge":           Merge,
	"move":            Move,
}

// changesByFaults counts the changes that faults have requested and then observed. A kind has an
// entry, possibly 0, if the run could have had such a fault.
func (rec *record) changesByFaults() map[string]int {
	changes := map[string]int{}
	for _, family := range slices.Concat(rec.plan.available, rec.ineffectiveFamilies()) {
		if kind, ok := changeByFamily[family]; ok {
			changes[kind] = 0
		}
	}
	for _, r := range rec.injected {
		f := r.Fault
		if conditional, ok := f.(nemesis.When); ok {
			f = conditional.Fault
		}
		if kind, ok := changeByFamily[nemesis.FamilyOf(f)]; ok && r.TookEffect {
			changes[kind]++
		}
	}
	return changes
}
