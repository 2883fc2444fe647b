package nemesis

import (
	"fmt"

	"ordeal/nemesis/target"
)

// requirement is a feature that a fault requires of a target, beyond crashing and restarting nodes.
type requirement struct {
	// description completes the sentence "this system does not support ...".
	description string
	// supportedBy reports whether a target, which is not nil, has the capability.
	supportedBy func(target.Target) bool
	// processOnly is true if only real processes have the capability.
	processOnly bool
}

// requirementOf returns the requirement that a target implements the interface P.
func requirementOf[P any](description string) requirement {
	return requirement{description: description, supportedBy: has[P]}
}

func traitRequirement(description string, holds func(target.Traits) bool) requirement {
	supportedBy := func(t target.Target) bool { return holds(target.TraitsOf(t)) }
	return requirement{description: description, supportedBy: supportedBy}
}

// isConcurrent reports whether several procs may call a target at once.
func isConcurrent(t target.Target) bool { return target.TraitsOf(t).Go != nil }

// processOnly marks a capability as unavailable in simulated systems.
func processOnly(r requirement) requirement {
	r.processOnly = true
	return r
}

func (r requirement) String() string { return r.description }

// The capabilities that faults can require.
var (
	needLinks       = requirementOf[target.Links]("network partitions")
	needLinkQuality = requirementOf[target.Links]("link degradation")
	needPauses      = requirementOf[target.Pauses]("node pauses")
	needDisks       = requirementOf[target.Disks]("disk fault injection")
	needStorage     = traitRequirement("disk space limits",
		func(t target.Traits) bool { return t.StorageFaults })
	needDelayPatterns = traitRequirement("patterns of disk delays",
		func(t target.Traits) bool { return t.DelayPatterns })
	needClocks        = requirementOf[target.Simulator]("clock rate changes")
	needStoppedClocks = requirementOf[target.StoppedClocks]("clocks that stop")
	needStates        = requirementOf[target.StateWatch]("state-triggered faults")
	needHeldMessages  = requirementOf[target.Internals]("holding individual messages")
	needHeldWork      = requirementOf[target.Internals]("holding the work of a store")
	needWorkCosts     = requirementOf[target.Internals]("a cost for the work of a store")
	needTransfers     = requirementOf[target.Transfers]("leader transfers")
	needMembers       = requirementOf[target.Members]("membership changes")
	needJointMembers  = requirementOf[target.JointMembers]("joint configurations and learners")
	needSplits        = requirementOf[target.Splits]("region splits")
	needBatchSplits   = requirementOf[target.BatchSplits]("batch splits")
	needMerges        = requirementOf[target.Merges]("region merges")
	needDecommissions = requirementOf[target.Losses]("store decommissioning")
	needHealth        = requirementOf[target.Losses]("consistency checks")
	needDiskDamage    = requirementOf[target.Losses]("disk corruption and loss")
	needPDMembers     = requirementOf[target.PDMembers]("leader transfers in a service")
	needPDFaults      = requirementOf[target.Losses]("faults of PD's disks and members")
	needPDOperators   = requirementOf[target.PDOperators]("PD operators and leader eviction")
	needOtherClusters = requirementOf[target.Internals]("messages from another cluster")
	needManyRuns      = traitRequirement("simulated time",
		func(t target.Traits) bool { return t.ManyRuns })

	needTargetedCrashes = requirementOf[target.TargetedCrashes]("crashes triggered by syncs")
	needFileErrors      = requirementOf[target.FileErrors]("errors of single file operations")

	needDataFaults         = processOnly(requirementOf[target.Processes]("damaged files"))
	needTargetedCommands   = processOnly(requirementOf[target.AdminCommands]("maintenance commands"))
	needLatencies          = processOnly(requirementOf[target.Latencies]("message delay injection"))
	needMemberReplacements = processOnly(requirementOf[target.MemberReplacements]("member replacement"))
	needWallClock          = processOnly(requirementOf[target.WallClocks]("wall clock changes"))
	needAdminCommands      = processOnly(requirement{
		description: "maintenance commands",
		supportedBy: func(t target.Target) bool { return len(callOptional(t, target.AdminCommands.AdminCommands)) > 0 },
	})

	needClockJumps = requirement{
		description: "clock jumps",
		supportedBy: func(t target.Target) bool { return has[target.Simulator](t) || has[target.WallClocks](t) },
	}
	needReplicaMoves = requirement{
		description: "moves of replicas",
		supportedBy: func(t target.Target) bool {
			return has[target.Members](t) || has[target.JointMembers](t) || has[target.ReplicaMoves](t)
		},
	}
)

// The capabilities that selectors, conditions and the dice require.
var (
	needFailpoints = requirementOf[target.FailpointControl]("failpoints")
	needRegions    = requirementOf[target.RegionMap]("region lookup")
	needPDLeader   = requirementOf[target.PDLeaders]("leader detection in a service")
	needProcesses  = processOnly(requirementOf[target.Processes]("killing and stopping processes"))
	needPD         = requirement{
		description: "PD faults",
		supportedBy: func(t target.Target) bool { return len(pdsOf(t)) > 0 },
	}
	needLeader = requirement{
		description: "leader detection",
		supportedBy: func(t target.Target) bool { return has[target.Leaders](t) || has[target.RegionMap](t) },
	}
)

// Missing describes a capability that f needs and t lacks. It returns "" if t has them all.
func Missing(f Fault, t target.Target) string { return Options{target: t}.unsupportedReason(f) }

// capability returns t's implementation of P. It panics if there is none, so a fault must declare P
// among its needs.
func capability[P any](t target.Target) P {
	p, ok := target.As[P](t)
	if !ok {
		panic(fmt.Sprintf("nemesis: fault uses undeclared capability %T, which the target lacks",
			(*P)(nil)))
	}
	return p
}

func has[P any](t target.Target) bool {
	_, ok := target.As[P](t)
	return ok
}
