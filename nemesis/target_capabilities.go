package nemesis

import "fmt"

// requirement is a feature that a fault requires of a target, beyond crashing and restarting nodes.
type requirement struct {
	// description completes the sentence "this system does not support ...".
	description string
	// supportedBy reports whether a target, which is not nil, has the capability.
	supportedBy func(Target) bool
	// processOnly is true if only real processes have the capability.
	processOnly bool
}

// requirementOf returns the capability that a target has if it implements the interface P. The
// argument completes the sentence "this system does not support ...", for example "network
// partitions".
func requirementOf[P any](words string) requirement {
	return requirement{description: words, supportedBy: has[P]}
}

// processOnly marks a capability as unavailable in simulated systems.
func processOnly(p requirement) requirement {
	p.processOnly = true
	return p
}

// String returns the capability's description.
func (c requirement) String() string { return c.description }

// The capabilities that faults can require.
var (
	needLinks         = requirementOf[Links]("network partitions")
	needLinkQuality   = requirementOf[LinkQuality]("link degradation")
	needPauses        = requirementOf[Pauses]("node pauses")
	needDisks         = requirementOf[Disks]("disk fault injection")
	needStorage       = requirementOf[Storage]("disk space limits")
	needDelayPatterns = requirementOf[DelayPatterns]("patterns of disk delays")
	needClocks        = requirementOf[Clocks]("clock rate changes")
	needFailpoints    = requirementOf[FailpointControl]("failpoints")
	needStates        = requirementOf[StateWatch]("state-triggered faults")
	needHeldMessages  = requirementOf[HeldMessages]("holding individual messages")
	needHeldWork      = requirementOf[HeldWork]("holding the work of a store")
	needRegions       = requirementOf[RegionMap]("region lookup")
	needTransfers     = requirementOf[Transfers]("leader transfers")
	needMembers       = requirementOf[Members]("membership changes")
	needJointMembers  = requirementOf[JointMembers]("joint configurations and learners")
	needSplits        = requirementOf[Splits]("region splits")
	needBatchSplits   = requirementOf[BatchSplits]("batch splits")
	needMerges        = requirementOf[Merges]("region merges")
	needDecommissions = requirementOf[Decommissions]("store decommissioning")
	needHealth        = requirementOf[Health]("consistency checks")
	needDiskDamage    = requirementOf[DiskDamage]("disk corruption and loss")
	needPDLeader      = requirementOf[PDLeaders]("PD leader detection")
	needPDMembers     = requirementOf[PDMembers]("PD leader transfers")
	needPDFaults      = requirementOf[PDFaults]("faults of PD's disks and members")
	needPDOperators   = requirementOf[PDOperators]("PD operators and leader eviction")
	needOtherClusters = requirementOf[OtherClusters]("messages from another cluster")
	needManyRuns      = requirementOf[ManyRuns]("simulated time")

	needTargetedCrashes = requirementOf[TargetedCrashes]("crashes triggered by syncs")
	needFileErrors      = requirementOf[FileErrors]("errors of single file operations")

	needProcesses          = processOnly(requirementOf[Processes]("killing and stopping processes"))
	needDataFaults         = processOnly(requirementOf[DataFaults]("damaged files"))
	needTargetedCommands   = processOnly(requirementOf[TargetedCommands]("maintenance commands"))
	needLatencies          = processOnly(requirementOf[Latencies]("message delay injection"))
	needMemberReplacements = processOnly(requirementOf[MemberReplacements]("member replacement"))
	needWallClock          = processOnly(requirementOf[WallClocks]("wall clock changes"))
	needAdminCommands      = processOnly(requirement{
		description: "maintenance commands",
		supportedBy: func(t Target) bool { return len(callOptional(t, AdminCommands.AdminCommands)) > 0 },
	})

	needClockJumps = requirement{
		description: "clock jumps",
		supportedBy: func(t Target) bool { return has[Clocks](t) || has[WallClocks](t) },
	}
	needReplicaMoves = requirement{
		description: "moves of replicas",
		supportedBy: func(t Target) bool { return has[JointMembers](t) || has[ReplicaMoves](t) },
	}
	needPD = requirement{
		description: "PD faults",
		supportedBy: func(t Target) bool { return len(pdsOf(t)) > 0 },
	}
	needLeader = requirement{
		description: "leader detection",
		supportedBy: func(t Target) bool { return has[Leaders](t) || has[RegionMap](t) },
	}
)

// Missing describes a capability that f needs and t lacks. It returns "" if t has them all.
func Missing(f Fault, t Target) string { return Options{target: t}.unsupportedReason(f) }

// capability returns t's implementation of P. It panics if there is none, so a fault must declare P
// among its needs.
func capability[P any](t Target) P {
	p, ok := As[P](t)
	if !ok {
		panic(fmt.Sprintf("nemesis: fault uses undeclared capability %T, which the target lacks",
			(*P)(nil)))
	}
	return p
}

// has reports whether t has the capability P.
func has[P any](t Target) bool {
	_, ok := As[P](t)
	return ok
}
