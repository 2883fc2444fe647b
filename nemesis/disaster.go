package nemesis

import (
	"ordeal/nemesis/target"
)

// A disaster exceeds what a cluster tolerates, so no history could be checked across it. It is
// therefore never an entry of a schedule, and its family has no forms. A system injects it in a Step.
var disasters = Variant{
	Name:      "disaster",
	About:     "after the workload, any number of stores or all of PD's data are lost, and an operator recovers",
	storesMin: 1,
	needs:     []requirement{needDisasters},
}

// needDisasters is the capability of a target whose cluster an operator can recover.
var needDisasters = traitRequirement("recovery from disasters",
	func(t target.Traits) bool { return t.Disasters })
