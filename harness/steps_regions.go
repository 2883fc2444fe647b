package harness

import (
	"cmp"
	"strings"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The kinds of steps in this file need only regions and nodes, so every sharded system has them in
// its phase Load. Package nemesis/steps has their faults.

// RaceStep interrupts one operation. Its Schedule must come from GenerateRace.
var RaceStep = StepKind{
	Name:  "race",
	About: "one operation, such as a merge, starts and is interrupted by faults",
	Run:   func(step *StepRun) error { return step.runOnRegion(xrand.Pick(step.Rand(2), raceVisits...)) },
}

// HandoverStep takes a region from its leader. Its Schedule must come from GenerateHandover.
var HandoverStep = StepKind{
	Name:  "handover",
	About: "a region gets a new owner, and the news reaches its old leader late",
	Run:   func(step *StepRun) error { return step.runOnRegion(handoverVisits) },
}

// ContentionStep makes admin requests compete.
var ContentionStep = StepKind{
	Name:  "contention",
	About: "admin requests compete for three regions, whose replicas lag",
	Needs: []string{
		"transfer-leader/store", "conf-change/simple", "conf-change/joint", "split/single",
		"merge",
	},
	Uses: []string{
		"split/batch", "conf-change/learner", "partition/store", "kill/store", "crash/at",
		"net/link", "disk/device", "admin/command", "net/delay",
	},
	Selective: true,
	Run: func(step *StepRun) error {
		return step.Perform(func(p world.Proc) string { return steps.RunContention(p, step.Injector(), nil) })
	},
}

// InterruptionsStep interrupts changes. Each system sets its Turn.
var InterruptionsStep = StepKind{
	Name:  "interruptions",
	About: "a node is absent from one state of a change, the region moves on, and the node then leads",
	Needs: []string{"partition/store", "kill/store", "pause/node", "pause/hold", "disk/device"},
	Uses: []string{
		"split/single", "split/batch", "merge", "conf-change/simple", "conf-change/learner",
		"conf-change/joint", "transfer-leader/store", "member/replace", "net/delay", "kill/pd", "partition/pd",
		"admin/command",
	},
	Selective: true,
	Run:       func(step *StepRun) error { return step.Interrupt(steps.Interruptions{}) },
}

// Interrupt performs a step of the kind InterruptionsStep; see steps.RunInterruptions.
func (r *StepRun) Interrupt(options steps.Interruptions) error {
	return r.Perform(func(p world.Proc) string {
		met, unfit := steps.RunInterruptions(p, r.Injector(), options)
		r.injector.env.Locked(func() { r.interruptions = met })
		return unfit
	})
}

// InterruptionsKind returns InterruptionsStep for a system of processes.
func (h *Handle) InterruptionsKind(perRun float64) StepKind {
	kind := InterruptionsStep
	kind.PerRun, kind.Turn = perRun, new(runs.WorkloadSeed(h.Config().Seed, h.Config().Workload))
	return kind
}

// regionIndexMax bounds the index of the region of a race or a handover. Indexes wrap around.
const regionIndexMax = 64

// regionOf returns the index of the region of a race or a handover.
func regionOf(step nemesis.Step) uint64 { return step.Rand(0).Uint64N(regionIndexMax) }

// GenerateRace returns the schedule of a RaceStep. It is empty if the families have no operations.
func GenerateRace(step nemesis.Step, selection nemesis.Selection, stores int, opts fault.Options) nemesis.Schedule {
	return generate.Race(step.Rand(1), selection, regionOf(step), stores, opts)
}

// GenerateHandover returns the schedule of a HandoverStep. It is empty if the families cannot
// change an owner.
func GenerateHandover(
	step nemesis.Step, selection nemesis.Selection, stores int, opts fault.Options,
) nemesis.Schedule {
	return generate.Handover(step.Rand(1), selection, regionOf(step), stores, opts)
}

// raceVisits lists the numbers of the clients' turns per election time at the region of a race,
// apart from those that its changes attract. Without any, the region can hibernate at any point.
// Frequent ones fill a short log, so that a store that is absent meanwhile needs a snapshot.
var raceVisits = []int{0, 0, 4, 16}

// handoverVisits is that number for a handover. It keeps the leader's lease alive.
const handoverVisits = 6

// runOnRegion executes the step's schedule while the clients visit its region the given number of
// times per election time.
func (r *StepRun) runOnRegion(visits int) error {
	in := r.Injector()
	if region := target.RegionAt(in.Target, regionOf(r.Step)); visits > 0 && region.ID != 0 {
		visit := target.Visit{Pause: in.Election / time.Duration(visits), ReadOnly: r.Schedule.FavorsStraggler()}
		defer in.Visit(visit, region)()
	}
	r.injector.injectStepFaults(r, generate.StepElections*in.Election)
	return nil
}

// RegionSteps returns the kinds of steps for a system of processes that lists its regions. Each
// takes several election times, so a run has few. A search may have time for only one run, which
// must therefore have a race and a contention.
func (h *Handle) RegionSteps() Steps {
	t := h.player.env.target
	stores := cmp.Or(len(target.NodesOf(t, target.RoleStore)), 1)
	opts := fault.OptionsFor(t)
	race, handover, contention := RaceStep, HandoverStep, ContentionStep
	race.PerRun, handover.PerRun, contention.PerRun = 1, 0.5, 1
	race.Schedule = func(step nemesis.Step, selection nemesis.Selection) nemesis.Schedule {
		return GenerateRace(step, selection, stores, opts)
	}
	handover.Schedule = func(step nemesis.Step, selection nemesis.Selection) nemesis.Schedule {
		return GenerateHandover(step, selection, stores, opts)
	}
	steps := Steps{race, handover, contention, h.InterruptionsKind(1)}
	for i, k := range steps {
		if usable, _ := nemesis.Selection(k.Needs).Available(stores, opts); len(k.Needs) > 0 && len(usable) == 0 {
			steps[i].Unavailable = "it needs one of the faults " + strings.Join(k.Needs, ", ")
		}
	}
	return steps
}
