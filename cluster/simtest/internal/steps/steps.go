package steps

import (
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/steps"
	"ordeal/world"
)

// This file lists everything that disturbs the cluster, apart from the schedule and the workload.
// PerRun is the mean number of such steps in a run that can have them. The numbers follow the
// planted bugs that each kind finds per processor second. Once a night has found those, laterPerRun
// moves its time to the steps that reach rare states.
//
// To add a kind, write a function from the primitives of state.Script, and add a row. The function
// must heal its faults, because the next step assumes a healthy cluster.

// DuringSchedule lists the kinds of the concurrent steps.
var DuringSchedule = []Kind{
	{
		Name:      "generated-calls",
		About:     "a client makes generated calls of the key-value API, and compares the responses with a model",
		PerRun:    0.4, // raw workloads check the common calls themselves
		Uses:      []string{"split/single"},
		Selective: true,
		Once:      true,
		always:    hasTransactions.holds,
		run:       func(r *Set, step *harness.StepRun) { callAPIDuringFaults(r.Clients, step) },
	},
	{
		Name:   "pd-calls",
		About:  "a client makes generated calls of PD's API, and compares the responses with a model",
		PerRun: 0.5,
		Uses: []string{
			"merge", "transfer-leader/pd", "admin/pd-operators", "transfer-leader/evict",
		},
		Selective: true,
		Once:      true,
		requires:  []precondition{hasFewRegions, hasNoJoiningStores},
		never:     func(r *Set) bool { return hasNoFaults(r) || r.Config.KnobParams().PinsClusterSetting() },
		run:       func(r *Set, step *harness.StepRun) { r.PD.callPD(step) },
	},
	{
		Name:      "garbage-collection",
		About:     "old versions are collected, while a client that often crashes writes and deletes keys",
		PerRun:    1,
		Selective: true,
		requires:  []precondition{hasTransactions},
		run:       func(r *Set, step *harness.StepRun) { r.Txns.CollectGarbage(step) },
	},
	{
		Name:     "old-snapshots",
		About:    "a client writes and deletes keys, and repeats its earlier scans of them",
		PerRun:   0.5,
		requires: []precondition{hasTransactions},
		run:      func(r *Set, step *harness.StepRun) { r.Txns.RepeatOldScans(step) },
	},
	{
		Name:     "abandoned-locks",
		About:    "clients that often crash or lose their cleanups write keys that no client reads, and delete ranges",
		PerRun:   1,
		requires: []precondition{hasTransactions},
		run:      func(r *Set, step *harness.StepRun) { r.Txns.AbandonLocks(step) },
	},
	{
		Name:      "late-commits",
		About:     "each new leader receives the commit of an old transaction before any read",
		PerRun:    1,
		Selective: true,
		requires:  []precondition{hasTransactions, hasFewRegions},
		run:       func(r *Set, step *harness.StepRun) { startLateCommits(r.Txns, step) },
	},
	{
		Name:      "invented-timestamps",
		About:     "a client reads at timestamps that it extrapolates with its own clock",
		PerRun:    0.7,
		Uses:      []string{"transfer-leader/pd"},
		Selective: true,
		Once:      true,
		requires:  []precondition{hasTransactions},
		run:       func(r *Set, step *harness.StepRun) { inventTimestamps(r.Txns, step) },
	},
	{
		Name:      "imports",
		About:     "a client has a region ingest tables, as a restore does, and compares the result with the response",
		PerRun:    0.2,
		Needs:     []string{"split/single"},
		Selective: true,
		Once:      true,
		requires:  []precondition{hasRawKeys, hasFewRegions},
		run:       func(r *Set, step *harness.StepRun) { startImports(r.Script, step) },
	},
	{
		Name:     state.JoinStep,
		About:    "the spare stores join the cluster, without data",
		PerRun:   1,
		requires: []precondition{hasJoiningStores},
		run:      func(r *Set, step *harness.StepRun) { r.Joining.JoinStores(step) },
	},
}

// AfterSchedule lists the kinds of the steps under load, which run in a random order.
var AfterSchedule = []Kind{
	{
		StepKind:     shared(harness.ContentionStep, 0.3),
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		perform:      (*Set).runContention,
	},
	{
		StepKind:     shared(harness.RaceStep, 0.5),
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		faults:       generatedBy(harness.GenerateRace),
	},
	{
		StepKind:     shared(harness.HandoverStep, 1.5),
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		faults:       generatedBy(harness.GenerateHandover),
	},
	{
		StepKind:     shared(harness.InterruptionsStep, 1),
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		laterPerRun:  new(0.0),
		turn:         (*Set).interruptionsTurn,
		perform:      (*Set).runInterruptions,
	},
	{
		StepKind:     pairedInterruptions(),
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		laterPerRun:  new(1.0),
		turn:         (*Set).interruptionsTurn,
		perform:      (*Set).runInterruptions,
	},
	{
		Name:   "repeated-failures",
		About:  "in three regions, one stage of an operation fails for several timeouts, and must then succeed",
		PerRun: 0.1,
		Needs:  []string{"net/delay", "disk/device", "crash/at"},
		Uses: []string{
			"split/single", "split/batch", "merge", "conf-change/simple", "conf-change/joint",
			"transfer-leader/store", "admin/pd-operators",
		},
		Selective:    true,
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		laterPerRun:  new(0.7),
		perform:      (*Set).runRepeatedFailures,
	},
	{
		StepKind:     shared(harness.PartialHealingStep, 0.3),
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		perform:      (*Set).healPartially,
	},
	{
		StepKind: harness.StepKind{
			Name:   "corruption",
			About:  "a data block of one store is corrupted, and the cluster must replace each replica with data in it",
			PerRun: 0.25,
			Needs:  []string{catalog.CorruptionVariant},
		},
		requires:     []precondition{hasFewRegions},
		takesReplica: true,
		perform: func(_ *Set, step *harness.StepRun) error {
			return step.Perform(func(p world.Proc) string { return steps.RunCorruption(p, step.Injector()) })
		},
	},
	{
		Name:   "pd-rotation",
		About:  "each PD member becomes the leader, and must have the state of its predecessors",
		PerRun: 0.4,
		Needs:  []string{"transfer-leader/pd"},
		Uses:   []string{"member/decommission", "kill/pd"},
		never:  pins(hotBytesSetting),
		run:    func(r *Set, _ *harness.StepRun) { r.PD.RotatePDLeader() },
	},
	{
		Name:     "pd-isolated-member",
		About:    "the PD member that clients try first is cut off from the others",
		PerRun:   0.2,
		Needs:    []string{"partition/pd"},
		requires: []precondition{hasSeveralPDMembers},
		run:      func(r *Set, _ *harness.StepRun) { r.PD.isolatePDMember() },
	},
	{
		Name:     "pd-lost-responses",
		About:    "PD's rules are changed while its responses are lost",
		PerRun:   0.4,
		Needs:    []string{"partition/pd"},
		requires: []precondition{clientsGiveUp},
		never:    pins(hotBytesSetting),
		run:      func(r *Set, _ *harness.StepRun) { r.PD.changePolicyWithLostResponses() },
	},
}

// The kinds of the steps that cannot run under load.
var (
	// HealedCalls has a model that assumes that no other client writes.
	HealedCalls = Kind{
		Name:      "healed-calls",
		About:     "a client makes generated calls in three regions, and compares the responses with a model",
		PerRun:    0.5,
		Selective: true,
		Once:      true,
		run:       func(r *Set, _ *harness.StepRun) { callHealedAPI(r.Script) },
	}
	// Overload needs an idle cluster.
	Overload = Kind{
		Name:         "overload",
		About:        "slow stores are overloaded for a while, and must then hibernate again by themselves",
		Once:         true,
		PerRun:       1,
		Needs:        []string{throttleVariant},
		Uses:         []string{"kill/store"},
		Selective:    true,
		requires:     []precondition{hibernates, hasRegionsToOverload},
		takesReplica: true,
		run:          (*Set).runOverload,
	}
	// SplitLimits leaves more regions behind, which would make the other steps slower.
	SplitLimits = Kind{
		Name:     "split-limits",
		About:    "the split limit drops far below the size of a busy region, which must split and refuse writes meanwhile",
		Once:     true,
		PerRun:   0.25,
		Needs:    []string{"split/single"},
		requires: []precondition{hasFewRegions},
		never:    func(r *Set) bool { return hasRealSize.holds(r) || pins(splitKeysSetting)(r) },
		run:      (*Set).lowerSplitLimit,
	}
	// RealSize leaves slow links behind.
	RealSize = Kind{
		Name:     "real-size",
		About:    "under continuous load on slow links, a region fills, a store restarts and a new one joins",
		Once:     true,
		PerRun:   1,
		Uses:     []string{"kill/store", state.AddStoreVariant},
		requires: []precondition{hasRealSize},
		never:    (*Set).omitsRealSize,
		run:      func(r *Set, step *harness.StepRun) { r.RealSize.RunUnderLoad(step.Rand(0), r.Outage) },
	}
	// Disaster loses data.
	Disaster = Kind{
		Name:   DisasterVariant,
		About:  "any number of stores, PD's data, or both are lost under load, and an operator recovers",
		Once:   true,
		PerRun: 0.18,
		Needs:  []string{DisasterVariant},
		Uses: []string{
			"partition/store", "conf-change/simple", "conf-change/replace", "split/single", "merge",
			"kill/pd", "partition/pd", "kill/store", "clock/skew",
		},
		Selective:    true,
		requires:     []precondition{hasFewRegions},
		always:       (*Set).insistsOnDisaster,
		never:        hasRealSize.holds,
		takesReplica: true,
		run:          (*Set).runDisaster,
	}
)
