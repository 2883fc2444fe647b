package steps

import (
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
)

// Kind describes a kind of step for all runs.
type Kind struct {
	// StepKind lacks the fields that depend on the run: Unavailable, Turn and Schedule.
	harness.StepKind
	// requires lists the properties without which a run cannot have the step.
	requires []precondition
	// always, unless it is nil, reports whether a generated plan must have at least one such step.
	always func(*Set) bool
	// never, unless it is nil, reports whether a generated plan has none. always takes precedence.
	never func(*Set) bool
	// laterPerRun, unless it is nil, replaces PerRun in the later runs of a night; see state.Config.IsLater.
	laterPerRun *float64
	// takesReplica is set if the step expects regions to continue without one of their replicas.
	takesReplica bool
	// turn, unless it is nil, returns StepKind.Turn.
	turn func(*Set) uint64
	// faults, unless it is nil, implements StepKind.Schedule.
	faults func(*Set, nemesis.Step, nemesis.Selection) nemesis.Schedule
	// perform, unless it is nil, replaces StepKind.Run.
	perform func(*Set, *harness.StepRun) error
	// run, unless it is nil, replaces StepKind.Run with a function that returns no error. It
	// reports its violations to the run. At most one of perform and run is set. After the schedule,
	// it calls Skip if the cluster has no suitable region or store, and CutShort if it cannot reach
	// a result.
	run func(*Set, *harness.StepRun)
}

// precondition is a property of a run's configuration and knobs.
type precondition struct {
	// text completes the sentence "It needs ...".
	text string
	// holds reports whether a run has the property.
	holds func(*Set) bool
}

// The preconditions of steps.
var (
	hasTransactions = precondition{
		text:  "a workload with transactions",
		holds: func(r *Set) bool { return r.Workload.Transactions },
	}
	hasRawKeys = precondition{
		text:  "a workload without transactions",
		holds: func(r *Set) bool { return !r.Workload.Transactions },
	}
	hasFewRegions = precondition{
		text:  "at most " + phrase.Plural(knobs.ManyRegions, "region"),
		holds: func(r *Set) bool { return r.Config.Regions <= knobs.ManyRegions },
	}
	hasRegionsToOverload = precondition{
		text:  "at least " + phrase.Plural(overloadRegionsMin, "region"),
		holds: func(r *Set) bool { return r.Config.Regions >= overloadRegionsMin },
	}
	hibernates = precondition{
		text:  "settings with which idle regions hibernate",
		holds: func(r *Set) bool { return r.Knobs.Store.HibernateTicks > 0 },
	}
	hasJoiningStores = precondition{
		text:  "spare stores that start empty; see `-regions`",
		holds: func(r *Set) bool { return r.Config.Join > 0 },
	}
	hasNoJoiningStores = precondition{
		text:  "a run in which no stores join",
		holds: func(r *Set) bool { return r.Config.Join == 0 },
	}
	hasSeveralPDMembers = precondition{
		text:  "several PD members",
		holds: func(r *Set) bool { return r.Knobs.PDs > 1 },
	}
	clientsGiveUp = precondition{
		text:  "clients with a short timeout",
		holds: func(r *Set) bool { return r.Knobs.Client.OpTimeout > 0 },
	}
	hasRealSize = precondition{
		text:  "the settings of -size=real",
		holds: func(r *Set) bool { return r.Knobs.RealSize.Enabled },
	}
)

// hasNoFaults reports whether the run has -nemesis=none.
func hasNoFaults(r *Set) bool { return len(r.Config.Nemesis) == 0 }

// pins returns a Kind.never for a step that changes the named setting.
func pins(name string) func(*Set) bool {
	return func(r *Set) bool { return r.Config.KnobParams().IsPinned(name) }
}

// insistsOnDisaster reports whether the user has named the family of disasters, instead of merely
// requesting all families. -size=real takes precedence, because a run cannot have both steps.
func (r *Set) insistsOnDisaster() bool {
	named := r.Config.Nemesis.Includes(DisasterVariant) && !r.Config.Nemesis.IsAll()
	return named && r.Config.Size != knobs.SizeReal
}

// omitsRealSize reports whether a run with the settings of a real-size run lacks that step. Slow
// links and a continuous load are no faults, but a user who has named other families does not
// expect them.
func (r *Set) omitsRealSize() bool {
	requested := r.Config.Nemesis.Includes("kill/store") || r.Config.Nemesis.Includes(state.AddStoreVariant)
	return r.insistsOnDisaster() || (!requested && r.Config.Size != knobs.SizeReal)
}

// shared returns a kind of step that other systems have too, with its frequency for this one.
func shared(kind harness.StepKind, perRun float64) harness.StepKind {
	kind.PerRun = perRun
	return kind
}

// generatedBy adapts the generator of a shared kind to Kind.faults.
func generatedBy(
	generate func(nemesis.Step, nemesis.Selection, int, fault.Options) nemesis.Schedule,
) func(*Set, nemesis.Step, nemesis.Selection) nemesis.Schedule {
	return func(r *Set, step nemesis.Step, selection nemesis.Selection) nemesis.Schedule {
		return generate(step, selection, r.Config.Stores, r.FaultOptions)
	}
}
