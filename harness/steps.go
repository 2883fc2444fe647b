package harness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"ordeal/harness/internal/retired"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/steps"
)

// StepKind declares a kind of step. A generated plan has any number of steps of each kind.
type StepKind struct {
	// Name is a word such as "contention", which may contain hyphens.
	Name string
	// About describes the kind in one line.
	About string
	// Concurrent marks a kind of the phase Load whose steps run during the schedule. Their lines
	// begin with "during", and those of other steps with "then".
	Concurrent bool
	// Once marks a kind of which a plan has at most one step, because two would contradict each
	// other's models, or because one leaves the system unfit for another.
	Once bool
	// PerRun is the mean number of such steps in a generated plan. With 2.5, for example, half of
	// the plans have two and the others three. With 0, only a given plan can have such a step.
	PerRun float64
	// Turn, unless it is nil, becomes the remainder of the seed of a generated step, modulo
	// nemesis.InterruptionTurns. The runs of a search have successive turns, so that their steps can
	// share a task.
	Turn *uint64
	// Needs lists variants of faults of which the step needs at least one. If it is empty, even a
	// run without faults may have the step.
	Needs []string
	// Uses lists the further variants of its actions. The step must omit each action whose variant
	// nemesis.Step.Allows rejects.
	Uses []string
	// Unavailable is the reason why this run's system cannot have such a step, or "". A step of a
	// given plan is then reported as inapplicable.
	Unavailable string
	// Selective is set if the step numbers its actions, and obeys nemesis.Step.Only.
	Selective bool
	// Schedule, unless it is nil, generates the step's own faults from its seed and the run's
	// selection. The step is omitted if there are none. Needs then applies only to the generation.
	Schedule func(step nemesis.Step, selection nemesis.Selection) nemesis.Schedule
	// Run performs a step. For a concurrent one, it starts procs and must not block. Otherwise it
	// returns once it has healed its faults. Its result is that of a check; see Check.Run.
	Run func(*StepRun) error

	// place is the index of the kind's Steps among the parts of the run.
	place int
	// checksSetup is set for a kind of the phase Start.
	checksSetup bool
}

// kinds returns the kinds of steps of a phase, in order.
func (phase Phase) kinds() (all []StepKind) {
	for place, part := range phase {
		steps, _ := part.(Steps)
		for _, k := range steps {
			k.place = place
			all = append(all, k)
		}
	}
	return all
}

// kinds returns the kinds of steps of all phases, in order. It returns an error if one is invalid.
func (e Extension) kinds() ([]StepKind, error) {
	beforeSchedule, _ := e.Load.cutAtSequentialSteps()
	all := slices.Concat(e.Start, e.Load, e.Healed, e.Quiet).kinds()
	for i, k := range all {
		all[i].checksSetup = k.place < len(e.Start)
		if err := nemesis.Selection(slices.Concat(k.Needs, k.Uses)).Check(); err != nil {
			return nil, fmt.Errorf("step %s: %w", k.Name, err)
		}
		if kindIndex(k.Name, all) != i {
			return nil, fmt.Errorf("invalid extension: the step %s is declared twice", k.Name)
		}
		if k.Concurrent != (kindIndex(k.Name, beforeSchedule.kinds()) >= 0) {
			return nil, fmt.Errorf("invalid extension: the step %s is misplaced: concurrent kinds need "+
				"Steps of their own, before all others of the phase Load", k.Name)
		}
	}
	return all, nil
}

// isAllowed reports whether the kind can do its work with the variants that allows accepts.
func (k StepKind) isAllowed(allows func(variant string) bool) bool {
	return len(k.Needs) == 0 || slices.ContainsFunc(k.Needs, allows)
}

// IsPossible reports whether a generated plan of a run with the given faults can have such a step.
func (k StepKind) IsPossible(selection nemesis.Selection) bool {
	return k.Unavailable == "" && k.isAllowed(selection.Includes)
}

// chooseSteps returns the steps of a generated plan. seed is the run's runs.WorkloadSeed. Each kind has
// a random stream of its own, so adding a kind, or changing its frequency, leaves the other steps
// of a seed unchanged.
func chooseSteps(kinds []StepKind, selection nemesis.Selection, seed uint64) (steps []nemesis.Step) {
	for _, k := range kinds {
		steps = append(steps, k.generate(rand.New(rand.NewPCG(seed, xxhash.Sum64String(k.Name))), selection)...)
	}
	// The seeds are random, and so is the order of the steps that follow each other at one place.
	place := func(step nemesis.Step) int { return kinds[kindIndex(step.Name, kinds)].place }
	slices.SortStableFunc(steps, func(a, b nemesis.Step) int {
		if a.Concurrent || place(a) != place(b) {
			return cmp.Compare(place(a), place(b))
		}
		return cmp.Compare(a.Seed, b.Seed)
	})
	return steps
}

// generate returns a random number of steps of the kind.
func (k StepKind) generate(rng *rand.Rand, selection nemesis.Selection) (all []nemesis.Step) {
	if !k.IsPossible(selection) {
		return nil
	}
	count := int(k.PerRun + rng.Float64())
	if k.Once {
		count = min(count, 1)
	}
	for range count {
		step := nemesis.Step{
			Concurrent: k.Concurrent,
			Name:       k.Name,
			Seed:       uint64(rng.Uint32()),
			Nemesis:    k.limit(selection),
		}
		if k.Turn != nil {
			step.Seed += *k.Turn%steps.InterruptionTurns - step.Seed%steps.InterruptionTurns
		}
		if k.Schedule != nil {
			step.Schedule = k.Schedule(step, selection)
		}
		if k.Schedule == nil || len(step.Schedule) > 0 {
			all = append(all, step)
		}
	}
	return all
}

// limit returns nemesis.Step.Nemesis for a step of a run with the requested faults. It is part of
// the plan, so that the bound also holds in a replay.
func (k StepKind) limit(requested nemesis.Selection) nemesis.Selection {
	own := k.Uses
	if k.Schedule == nil {
		own = slices.Concat(k.Needs, k.Uses)
	}
	if len(own) == 0 || requested.IsAll() {
		return nil
	}
	return requested.Intersect(own)
}

// kindIndex returns the index of the named kind, or -1.
func kindIndex(name string, kinds []StepKind) int {
	return slices.IndexFunc(kinds, func(k StepKind) bool { return k.Name == name })
}

// checkPlan returns an error if the steps of a plan do not fit the system's kinds. It accepts
// retired steps, which a run omits.
func checkPlan(p nemesis.Plan, kinds []StepKind) error {
	previous := -1 // the kind of the latest step that is not concurrent
	for position, step := range p.Steps {
		i := kindIndex(step.Name, kinds)
		if i < 0 && retired.IsStep(retired.System, step.Name) {
			continue
		}
		if i < 0 {
			valid := xslices.Map(kinds, func(k StepKind) string { return k.Name })
			return fmt.Errorf("schedule: unknown step %q %s", step.Name, phrase.Suggest(step.Name, valid))
		}
		if err := kinds[i].check(step); err != nil {
			return fmt.Errorf("schedule: %v: %w", step, err)
		}
		isSame := func(earlier nemesis.Step) bool { return earlier.Name == step.Name }
		if kinds[i].Once && slices.ContainsFunc(p.Steps[:position], isSame) {
			return fmt.Errorf("schedule: %v: a plan can have only one such step; remove the others", step)
		}
		if kinds[i].checksSetup && (len(p.Steps) > 1 || len(p.Schedule) > 0) {
			return fmt.Errorf("schedule: %v: it replaces the workload; remove all other lines", step)
		}
		if step.Concurrent {
			continue
		}
		if previous >= 0 && kinds[i].place < kinds[previous].place {
			return fmt.Errorf("schedule: %v: it cannot follow %s, which belongs to a later part of the run; "+
				"move it up or remove it", step, kinds[previous].Name)
		}
		previous = i
	}
	return nil
}

// check returns an error if a step has a part that its kind would ignore.
func (k StepKind) check(step nemesis.Step) error {
	switch {
	case step.Concurrent != k.Concurrent:
		return fmt.Errorf("the line of %s must begin with %q", k.Name, nemesis.Step{Concurrent: k.Concurrent}.Word())
	case step.Only != nil && !k.Selective:
		return fmt.Errorf("the actions of %s depend on each other; remove only(...)", k.Name)
	case len(step.Schedule) > 0 && k.Schedule == nil:
		return fmt.Errorf("%s takes no faults; move them above the first %q line", k.Name, step.Word())
	}
	return nil
}

// obstacle returns the reason why a step of a given plan cannot be performed, or "".
func (k StepKind) obstacle(step nemesis.Step) string {
	if k.Schedule == nil && !k.isAllowed(step.Allows) {
		return "its nemesis(...) needs one of " + strings.Join(k.Needs, ", ")
	}
	if k.Unavailable == "" && k.Schedule != nil && len(step.Schedule) == 0 {
		return "its faults must follow its line; copy the whole step from a run's schedule.txt"
	}
	return k.Unavailable
}
