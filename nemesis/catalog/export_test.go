package catalog

// These names let the external tests, which need package nemesis, see the internals of the faults.

const (
	BurstMax         = burstMax
	BurstTimeoutsMax = burstTimeoutsMax
	ChangeTries      = changeTries
	DelayMax         = delayMax
	DelayRoundsMax   = delayRoundsMax
	FlapInterval     = flapInterval
	FlapsMax         = flapsMax
	HealAllTimeout   = healAllTimeout
	HealPause        = healPause
	HealTimeout      = healTimeout
	IdleLinkDelay    = idleLinkDelay
	LearnerDemoted   = learnerDemoted
	LeavePoll        = leavePoll
	RepairAllTimeout = repairAllTimeout
	RestartMax       = restartMax
	SettlePolls      = settlePolls
	ShapeFlap        = shapeFlap
	ShapeRing        = shapeRing
	ShapeSwizzle     = shapeSwizzle
	WorkloadDuration = workloadDuration
)

type (
	ClockSkew        = clockSkew
	CorruptLog       = corruptLog
	Decommission     = decommission
	EvictLeader      = evictLeader
	IsolatedNewVoter = isolatedNewVoter
	LearnerEnd       = learnerEnd
	PDOperatorBurst  = pdOperatorBurst
	RemovePDMembers  = removePDMembers
	ReplicaMove      = replicaMove
	ShapeKind        = shapeKind
)

var (
	CanLoseStore       = canLoseStore
	ChangePeer         = changePeer
	DecommissionLost   = decommissionLost
	LeaveAllJoints     = leaveAllJoints
	RandomPartition    = randomPartition
	RepairWithin       = repair
	PlanChanges        = JointChange.planChanges
	RaceMerge          = Merge.race
	StoreGroups        = Partition.storeGroups
	ReplaceLeaving     = replaceLeaving
	UnsafeVotersReason = unsafeVotersReason
)
