package catalog

import (
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// A disaster exceeds what a cluster tolerates, so no history could be checked across it. It is
// therefore never an entry of a schedule, and its family has no forms. A system injects it in a Step.
var disasters = fault.Variant{
	Name:      "disaster",
	About:     "after the workload, any number of stores or all of PD's data are lost, and an operator recovers",
	StoresMin: 1,
	Needs:     []fault.Requirement{needDisasters},
}

// needDisasters is the capability of a target whose cluster an operator can recover.
var needDisasters = fault.RequiresTrait("recovery from disasters",
	func(t target.Traits) bool { return t.Disasters })
