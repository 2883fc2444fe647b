package nemesis

import "fmt"

// Capability is a feature that a fault requires of a target, beyond crashing and restarting nodes.
type Capability struct {
	// description completes the sentence "this system does not support ...".
	description string
	// supportedBy reports whether a target, which is not nil, has the capability.
	supportedBy func(Target) bool
	// processOnly is true if only real processes have the capability.
	processOnly bool
}

// CapabilityOf returns the capability that a target has if it implements the interface P. The
// argument completes the sentence "this system does not support ...", for example "network
// partitions".
func CapabilityOf[P any](words string) Capability {
	return Capability{description: words, supportedBy: has[P]}
}

// processOnly marks a capability as unavailable in simulated systems.
func processOnly(p Capability) Capability {
	p.processOnly = true
	return p
}

// String returns the capability's description.
func (c Capability) String() string { return c.description }

// The capabilities that faults can require.
var (
	needLinks         = CapabilityOf[Links]("network partitions")
	needLinkQuality   = CapabilityOf[LinkQuality]("link degradation")
	needPauses        = CapabilityOf[Pauses]("node pauses")
	needDisks         = CapabilityOf[Disks]("disk fault injection")
	needStorage       = CapabilityOf[Storage]("disk space limits")
	needClocks        = CapabilityOf[Clocks]("clock rate changes")
	needFailpoints    = CapabilityOf[FailpointControl]("failpoints")
	needStates        = CapabilityOf[StateWatch]("state-triggered faults")
	needHeldMessages  = CapabilityOf[HeldMessages]("holding individual messages")
	needRegions       = CapabilityOf[RegionMap]("region lookup")
	needTransfers     = CapabilityOf[Transfers]("leader transfers")
	needMembers       = CapabilityOf[Members]("membership changes")
	needJointMembers  = CapabilityOf[JointMembers]("joint configurations and learners")
	needSplits        = CapabilityOf[Splits]("region splits")
	needBatchSplits   = CapabilityOf[BatchSplits]("batch splits")
	needMerges        = CapabilityOf[Merges]("region merges")
	needDecommissions = CapabilityOf[Decommissions]("store decommissioning")
	needHealth        = CapabilityOf[Health]("consistency checks")
	needDiskDamage    = CapabilityOf[DiskDamage]("disk corruption and loss")
	needPDMembers     = CapabilityOf[PDMembers]("PD leader detection")
	needPDFaults      = CapabilityOf[PDFaults]("faults of PD's disks, members and messages")
	needPDOperators   = CapabilityOf[PDOperators]("PD operators and leader eviction")
	needOtherClusters = CapabilityOf[OtherClusters]("messages from another cluster")
	needManyRuns      = CapabilityOf[ManyRuns]("simulated time")

	needProcesses          = processOnly(CapabilityOf[Processes]("killing and stopping processes"))
	needTargetedCrashes    = processOnly(CapabilityOf[TargetedCrashes]("crashes triggered by syncs"))
	needDataFaults         = processOnly(CapabilityOf[DataFaults]("damaged files"))
	needTargetedCommands   = processOnly(CapabilityOf[TargetedCommands]("maintenance commands"))
	needLatencies          = processOnly(CapabilityOf[Latencies]("message delay injection"))
	needMemberReplacements = processOnly(CapabilityOf[MemberReplacements]("member replacement"))
	needWallClock          = processOnly(CapabilityOf[WallClocks]("wall clock changes"))
	needAdminCommands      = processOnly(Capability{
		description: "maintenance commands",
		supportedBy: func(t Target) bool { return len(callOptional(t, AdminCommands.AdminCommands)) > 0 },
	})

	needClockJumps = Capability{
		description: "clock jumps",
		supportedBy: func(t Target) bool { return has[Clocks](t) || has[WallClocks](t) },
	}
	needPD = Capability{
		description: "PD faults",
		supportedBy: func(t Target) bool { return len(pdsOf(t)) > 0 },
	}
	needLeader = Capability{
		description: "leader detection",
		supportedBy: func(t Target) bool { return has[Leaders](t) || has[RegionMap](t) },
	}
)

// Missing describes a capability that f needs and t lacks. It returns "" if t has them all.
func Missing(f Fault, t Target) string { return Options{Target: t}.unsupportedReason(f) }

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
