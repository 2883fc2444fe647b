package catalog

import (
	"slices"

	"ordeal/nemesis/fault"
	"ordeal/world"
)

// RequestVariants names the variants whose faults only request a change of a region.
var RequestVariants = []string{
	LeaderTransfers.Name, "conf-change/simple", "conf-change/learner", jointChanges.Name,
	"conf-change/replace", "split/single", batchSplits.Name, "merge",
}

// Family is a kind of fault, such as a partition. Its variants differ in their means, or in the
// nodes that they affect.
type Family struct {
	// Name selects all variants in the flag -nemesis.
	Name string
	// About describes the family in at most 26 characters, for -nemesis=list.
	About string
	// Variants is not empty.
	Variants []fault.Variant
	// Borrowed lists the variants of other families that Name selects too.
	Borrowed []fault.Variant
}

// CrashFamily is the name that selects every way to crash a node.
const CrashFamily = "crash"

// Selected returns the variants that the family's name selects.
func (f Family) Selected() []fault.Variant { return slices.Concat(f.Borrowed, f.Variants) }

// lossWeight is the weight of the variants that lose data or a node. The repair of a loss takes
// long, and most further losses are skipped until it is complete.
const lossWeight = 1.0 / 3

// Variants lists the variants of all families, in order. It is constant after init.
var Variants []fault.Variant

// Families lists the families and their variants. The schedule of each seed depends on this list, so it
// must not be modified.
var Families = []Family{
	family("partition", "links are cut", partitions, pdPartitions, clientPartitions),
	family("kill", "nodes are down for a while", Kills, pdKills, clientKills),
	family("transfer-leader", "leaders hand over", LeaderTransfers, pdTransfers, Evictions),
	family("conf-change", "replicas come and go",
		confChanges, jointChanges, learners, replicaMoves, moves),
	family("split", "regions split", splits, batchSplits),
	family("merge", "regions merge", Merges),
	family("deposed-leader", "an old leader keeps acting", DeposedLeaders, delayedLeaders),
	{
		Name:     CrashFamily,
		About:    "kills, also at key moments",
		Variants: []fault.Variant{FailpointFaults, TargetedCrashes},
		Borrowed: []fault.Variant{Kills, pdKills},
	},
	family("corrupt", "data is damaged or lost", bitRots, wipes, pdWipes, wrongDisks),
	family("pause", "work stops for a while",
		pauses, suspensions, Holds, throttles, clientPauses, GoroutinePauses, SlowGoroutines),
	family("restart", "nodes stop and start again", restarts, Reconfigurations),
	family("net", "messages are lost or late",
		LinkFaults, delayedMessages, Interruptions, otherClusters, ClientInterruptions,
		ConnectionHolds, SlowPackets),
	family("disk", "disks are slow or fail", DiskFaults, FileErrors, SlowSyncs),
	family("clock", "clocks jump or drift", ClockFaults, clockStrobes),
	family("admin", "maintenance is requested", adminCommands, targetedCommands, pdOperatorBursts),
	family("member", "nodes join and leave",
		memberReplacements, resizes, decommissions, pdMemberChanges),
	family("upgrade", "nodes change their version", Upgrades),
	family("disaster", "a majority is lost", disasters),
}

func family(name, about string, variants ...fault.Variant) Family {
	return Family{Name: name, About: about, Variants: variants}
}

func init() {
	for _, f := range Families {
		Variants = append(Variants, f.Variants...)
	}
	for i := range Variants {
		Variants[i].Register()
	}
	Conditions.Register()
}

// ChangeOf returns Variant.Change of the named variant, or "" if there is no such variant.
func ChangeOf(variant string) world.ChangeKind {
	for i := range Variants {
		if Variants[i].Name == variant {
			return Variants[i].Change
		}
	}
	return ""
}
