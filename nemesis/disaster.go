package nemesis

import "ordeal/world"

// A disaster exceeds what a cluster tolerates, so no history could be checked across it. It is
// therefore never an entry of a schedule, and its family has no forms. A system injects it in a Step.
var disasters = Variant{
	Name:      "disaster",
	About:     "after the workload, any number of stores or all of PD's data are lost, and an operator recovers",
	storesMin: 1,
	needs:     []requirement{needDisasters},
}

// needDisasters is the capability of a target whose cluster an operator can recover.
var needDisasters = requirementOf[disasterTarget]("recovery from disasters")

// disasterTarget is implemented by targets that can lose more than a minority of their nodes.
type disasterTarget interface {
	// FailStore permanently powers off a store, whether or not its regions can spare it.
	FailStore(n world.NodeID) error
	// LosePD wipes the disks of all PD members except spared, which may be 0.
	LosePD(spared world.NodeID) error
}
