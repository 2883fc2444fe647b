package catalog

import (
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// The capabilities that faults can require.
var (
	needLinks       = fault.Requires[target.Links]("network partitions")
	needLinkQuality = fault.Requires[target.Links]("link degradation")
	needPauses      = fault.Requires[target.Pauses]("node pauses")
	needDisks       = fault.Requires[target.Disks]("disk fault injection")
	needStorage     = fault.RequiresTrait("disk space limits",
		func(t target.Traits) bool { return t.StorageFaults })
	needDelayPatterns = fault.RequiresTrait("patterns of disk delays",
		func(t target.Traits) bool { return t.DelayPatterns })
	needClocks        = fault.Requires[target.Simulator]("clock rate changes")
	needStoppedClocks = fault.Requires[target.Internals]("clocks that stop")
	needStates        = fault.Requires[target.StateWatch]("state-triggered faults")
	needHeldMessages  = fault.Requires[target.Internals]("holding individual messages")
	needHeldWork      = fault.Requires[target.Internals]("holding the work of a store")
	needWorkCosts     = fault.Requires[target.Internals]("a cost for the work of a store")
	NeedTransfers     = fault.Requires[target.Transfers]("leader transfers")
	needMembers       = fault.Requires[target.Members]("membership changes")
	needJointMembers  = fault.Requires[target.JointMembers]("joint configurations and learners")
	needSplits        = fault.Requires[target.Splits]("region splits")
	needBatchSplits   = fault.Requires[target.BatchSplits]("batch splits")
	needMerges        = fault.Requires[target.Merges]("region merges")
	needDecommissions = fault.Requires[target.Losses]("store decommissioning")
	needHealth        = fault.Requires[target.Losses]("consistency checks")
	needDiskDamage    = fault.Requires[target.Losses]("disk corruption and loss")
	needPDMembers     = fault.Requires[target.PDMembers]("leader transfers in a service")
	needPDFaults      = fault.Requires[target.Losses]("faults of PD's disks and members")
	needPDOperators   = fault.Requires[target.PDOperators]("PD operators and leader eviction")
	needOtherClusters = fault.Requires[target.Internals]("messages from another cluster")
	NeedManyRuns      = fault.RequiresTrait("simulated time",
		func(t target.Traits) bool { return t.ManyRuns })

	needTargetedCrashes = fault.Requires[target.TargetedCrashes]("crashes triggered by syncs")
	needFileErrors      = fault.Requires[target.FileErrors]("errors of single file operations")

	needDataFaults         = fault.ProcessOnly(fault.Requires[target.Processes]("damaged files"))
	needTargetedCommands   = fault.ProcessOnly(fault.Requires[target.AdminCommands]("maintenance commands"))
	needLatencies          = fault.ProcessOnly(fault.Requires[target.Latencies]("message delay injection"))
	needMemberReplacements = fault.ProcessOnly(fault.Requires[target.MemberReplacements]("member replacement"))
	needWallClock          = fault.ProcessOnly(fault.Requires[target.WallClocks]("wall clock changes"))
	needAdminCommands      = fault.ProcessOnly(fault.Requirement{
		Description: "maintenance commands",
		SupportedBy: func(t target.Target) bool {
			return len(target.Optional(t, target.AdminCommands.AdminCommands)) > 0
		},
	})

	needClockJumps = fault.Requirement{
		Description: "clock jumps",
		SupportedBy: func(t target.Target) bool {
			return target.Has[target.Simulator](t) || target.Has[target.WallClocks](t)
		},
	}
	needReplicaMoves = fault.Requirement{
		Description: "moves of replicas",
		SupportedBy: func(t target.Target) bool {
			return target.Has[target.Members](t) || target.Has[target.JointMembers](t) ||
				target.Has[target.ReplicaMoves](t)
		},
	}
)
