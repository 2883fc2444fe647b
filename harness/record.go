package harness

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/cputime"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
)

// record holds what has happened in a run: the operations of the clients, the faults and the
// actions of the steps, with the plan that they follow. The player fills it, and the checks and the
// results read it. It knows nothing of violations.
type record struct {
	cfg Config
	// env dates the entries.
	env *environment
	// plan is zero unless the system has started.
	plan plan
	// steps has an entry for each step of the plan.
	steps []*StepRun

	// traffic holds the main workload, followed by the companions.
	traffic []*traffic
	// messages performs and records the message faults, and env.table holds all others.
	// It is nil until the plan is known.
	messages *nemesis.MessageInjector
	// actions holds what the steps have done.
	actions actionLog
	// changeLog holds the changes that the system has reported.
	changeLog changeLog
	// leaderChanges counts the changes of leader of a system that has target.Traits.WatchLeaders.
	leaderChanges int
	// quorums holds the nodes of the system, and the quorums that its requests have needed.
	quorums quorumLog
	// stages divides the run into periods.
	stages stageLog
	// faultsStart is the start of the fault phase, or 0 before it.
	faultsStart world.Time
	// faultsEnd is the end of the fault phase, or 0 until then.
	faultsEnd world.Time
	// finalReadsStart is when the final reads have begun, or 0.
	finalReadsStart world.Time
	// resumed lists the later periods in which the clients have run again; see Handle.ResumeClients. One
	// ends at checker.Never while they run.
	resumed []*period
	// homes lists the nodes to which the clients are bound round-robin. It is empty if they may use
	// any.
	homes []world.NodeID
	// startUsage is the processor time that this process had used before the run.
	startUsage time.Duration
}

// period is an interval of the run's clock.
type period struct{ from, to world.Time }

// newRecord returns the empty record of a run with the given workloads, the main one first.
func newRecord(c Config, env *environment, loads []workloads.Workload) *record {
	rec := &record{
		cfg:        c,
		env:        env,
		actions:    actionLog{now: env.Now},
		stages:     stageLog{env: env, began: startWall()},
		startUsage: cputime.Self(),
	}
	env.testbed.log = &rec.actions
	for _, load := range loads {
		rec.traffic = append(rec.traffic, &traffic{
			Load:       load,
			Keys:       workloads.NewKeySet(),
			transcript: workloads.NewTranscript(load.Name, c.Script),
		})
	}
	return rec
}

// setPlan sets the plan, whose steps must fit the kinds.
func (rec *record) setPlan(planned plan, kinds []StepKind) {
	rec.plan = planned
	rec.steps = newStepRuns(planned.Steps, kinds, &rec.actions)
}

// stepsOf returns the plan's steps of the given kinds.
func (rec *record) stepsOf(kinds []StepKind) []*StepRun {
	return xslices.Filter(rec.steps, func(step *StepRun) bool { return kindIndex(step.Name, kinds) >= 0 })
}

// checksSetup reports whether the plan's only step checks the setup.
func (rec *record) checksSetup() bool { return len(rec.steps) > 0 && rec.steps[0].kind.checksSetup }

// progress describes the run so far.
func (rec *record) progress() runs.Progress {
	progress := runs.Progress{VirtualS: rec.env.Now().Seconds()}
	for _, t := range rec.traffic {
		progress.Ops += xslices.Sum(t.recs, (*checker.Recorder).Len)
	}
	progress.Faults, progress.Fault = rec.env.table.Progress()
	return progress
}

// faults returns the run's record of faults so far, in the order of their starts. The entries refer
// to the whole plan, and active faults are reported as ending now.
func (rec *record) faults() (all []world.FaultRecord) {
	if rec.messages != nil {
		all = rec.messages.Records(rec.env.Now())
	}
	var indexes []int // of the runner's entries
	for i, e := range rec.plan.whole.Schedule {
		if !catalog.IsMessageFault(e.Fault) {
			indexes = append(indexes, i)
		}
	}
	for _, r := range rec.env.table.All {
		switch {
		case r.Step > 0:
			r.StepName = rec.steps[r.Step-1].Name
		case r.Entry >= len(indexes): // it completes an upgrade
			r.Entry += len(rec.plan.whole.Schedule) - len(indexes)
		case r.Entry != fault.NoEntry:
			r.Entry = indexes[r.Entry]
		}
		all = append(all, r)
	}
	return sortedByStart(append(all, rec.actions.list()...))
}

// ineffectiveFaults returns the requested families and variants that the system supports, but of
// which no fault has taken effect before the ending. A given plan requests the families that it
// contains.
func (rec *record) ineffectiveFaults() (names []string) {
	selection, _ := nemesis.ParseSelection(rec.cfg.Nemesis) // Config.Validate has reported the error
	faults := rec.faults()
	for _, v := range rec.plan.variants() {
		name := selection.NameFor(v.Name)
		tookEffect := func(f world.FaultRecord) bool {
			return f.TookEffect && !IsEndingStep(f.StepName) && selection.NameFor(f.Variant) == name
		}
		if !slices.ContainsFunc(faults, tookEffect) {
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// hadNoFaults reports whether the system has run undisturbed. That is never so in a simulated world
// of actors, whose latencies and disks are erratic even without a fault.
func (rec *record) hadNoFaults() bool {
	return rec.cfg.Wall && len(rec.plan.Schedule) == 0 && !slices.ContainsFunc(rec.faults(), world.FaultRecord.IsFault)
}
