package simtest

import (
	"slices"

	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// stepKind is a row of stepKinds.
type stepKind struct {
	// StepKind lacks the fields that depend on the run: Unavailable, Schedule and Run.
	harness.StepKind
	// requires lists the properties without which a run cannot have the step.
	requires []precondition
	// always, unless it is nil, reports whether a generated plan must have at least one such step.
	always func(*run) bool
	// never, unless it is nil, reports whether a generated plan has none. always takes precedence.
	never func(*run) bool
	// takesReplica is set if the step expects regions to continue without one of their replicas.
	takesReplica bool
	// faults, unless it is nil, implements StepKind.Schedule.
	faults func(*run, nemesis.Step, []nemesis.Family) nemesis.Schedule
	// run performs the step, and reports its violations to the run. In the stage After, it calls skip
	// if the cluster has no suitable region or store, and cutShort if it cannot reach a result.
	run func(*run, *harness.StepRun)
}

// precondition is a property of a run's configuration and knobs.
type precondition struct {
	// text completes the sentence "It needs ...".
	text string
	// holds reports whether a run has the property.
	holds func(*run) bool
}

// The preconditions of steps.
var (
	hasTransactions = precondition{
		text:  "a workload with transactions",
		holds: func(r *run) bool { return r.workload.Transactions },
	}
	hasFewRegions = precondition{
		text:  "at most " + nemesis.Plural(knobs.ManyRegions, "region"),
		holds: func(r *run) bool { return r.cfg.Regions <= knobs.ManyRegions },
	}
	hasJoiningStores = precondition{
		text:  "-joining-nodes",
		holds: func(r *run) bool { return r.cfg.Join > 0 },
	}
	hasNoJoiningStores = precondition{
		text:  "a run without -joining-nodes",
		holds: func(r *run) bool { return r.cfg.Join == 0 },
	}
	hasSeveralPDMembers = precondition{
		text:  "several PD members",
		holds: func(r *run) bool { return r.knobs.PDs > 1 },
	}
	clientsGiveUp = precondition{
		text:  "clients with a short timeout",
		holds: func(r *run) bool { return r.knobs.Client.OpTimeout > 0 },
	}
	hasRealSize = precondition{
		text:  "the settings of -size=real",
		holds: func(r *run) bool { return r.knobs.RealSize.Enabled },
	}
	allowsLargeRegions = precondition{
		text: "a small cluster with fast snapshots and a large split size",
		holds: func(r *run) bool {
			s := &r.knobs.Store
			fastSnapshots := s.SnapshotBytesPerTick >= 1<<20 && s.SnapshotChunkBytes >= knobs.FastChunkBytes
			return r.cfg.bounded() && fastSnapshots && !r.knobs.SplitsSmall()
		},
	}
)

// hasNoFaults reports whether the run has -nemesis=none.
func hasNoFaults(r *run) bool { return len(r.cfg.Nemesis) == 0 }

// insistsOnDisaster reports whether the user has named the family of disasters, instead of merely
// requesting all families. -size=real takes precedence, because a run cannot have both steps.
func (r *run) insistsOnDisaster() bool {
	named := slices.Contains(r.cfg.Nemesis, disasterFamily) && len(r.cfg.Nemesis) < len(nemesis.Families())
	return named && r.cfg.Size != knobs.SizeReal
}

// omitsRealSize reports whether a run with the settings of a real-size run lacks that step. Slow links
// and a continuous load are no faults, but a user who has named other families does not expect them.
func (r *run) omitsRealSize() bool {
	requested := slices.Contains(r.cfg.Nemesis, "kill") || slices.Contains(r.cfg.Nemesis, addStoreFamily)
	return r.insistsOnDisaster() || (!requested && r.cfg.Size != knobs.SizeReal)
}

// stepKinds returns the kinds of steps of the run. It needs the run's knobs, but not its cluster.
func (r *run) stepKinds() []harness.StepKind { return xslices.Map(stepKinds, r.declare) }

// declare completes a row of stepKinds for the run.
func (r *run) declare(row stepKind) harness.StepKind {
	kind := row.StepKind
	for _, p := range row.requires {
		if !p.holds(r) {
			kind.Unavailable = "it needs " + p.text
		}
	}
	if row.always != nil && row.always(r) {
		kind.PerRun = max(kind.PerRun, 1)
	} else if row.never != nil && row.never(r) {
		kind.PerRun = 0
	}
	if row.faults != nil {
		kind.Schedule = func(step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
			return row.faults(r, step, families)
		}
	}
	kind.Run = func(step *harness.StepRun) error { return r.runStep(row, step) }
	return kind
}

// runStep implements harness.StepKind.Run.
func (r *run) runStep(row stepKind, step *harness.StepRun) error {
	perform := func() { row.run(r, step) }
	r.step = &currentStep{StepRun: step}
	defer func() { r.step = nil }()
	if step.Stage == nemesis.During {
		perform()
		return nil
	}
	if row.takesReplica {
		perform = r.outage(perform)
	}
	return r.perform(perform)
}

// outage wraps a function that takes a replica away and expects its region to continue. The result
// does nothing while a disk is corrupt or a lost store still has replicas. Even a block that holds only
// deleted data counts: a compaction may find it at any time and quarantine a second replica.
func (r *run) outage(run func()) func() {
	return func() {
		if slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return !d.Repaired }) {
			r.skip("a damaged or lost store leaves no replica to spare")
			return
		}
		run()
	}
}
