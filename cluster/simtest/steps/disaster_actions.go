package steps

// The losses of a disaster and the recovery from them depend on each other, and have no numbers. A
// plan can omit each of the circumstances below, which have their own random streams.
const (
	// jumpClocksAction sets the clocks of a PD that is about to be lost ahead.
	jumpClocksAction = iota + 1
	// hidePDAction does so again, while the stores cannot reach PD.
	hidePDAction
	// refusalAction tries to remove stores that have not failed yet.
	refusalAction
	// spreadAction adds voters to a region, and lets one of them lag.
	spreadAction
	// rebuildCrashAction cuts the power of PD's leader during the rebuild.
	rebuildCrashAction
	// interruptRemovalAction starts a removal that its administrator abandons.
	interruptRemovalAction
	// reviveAction starts the removed stores again.
	reviveAction
)

// These are the first numbers of the actions that a disaster has several of.
const (
	// removalCrashActions has a number for each power loss during the removal of stores.
	removalCrashActions = 10
	// lagActions has a number for the partition of each surviving store before the disaster.
	lagActions = 100
	// powerLossActions has a number for the power loss of each surviving store at the disaster.
	powerLossActions = 200
	// reshapeActions has a number for each split, merge and membership change.
	reshapeActions = 300
)

// Each of these actions occurs in one of N disasters, or for one of N surviving stores.
const (
	hidePDOdds           = 2
	refusalOdds          = 4
	rebuildCrashOdds     = 2
	interruptRemovalOdds = 2
	reviveOdds           = 2
	survivorLagOdds      = 3
	powerLossOdds        = 2
)
