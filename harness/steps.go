package harness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// StepKind declares a kind of step. A generated plan has any number of steps of each kind.
type StepKind struct {
	// Name is a word such as "contention", which may contain hyphens.
	Name string
	// About describes the kind in one line.
	About string
	// Stage is the stage of all steps of the kind.
	Stage nemesis.Stage
	// UnderLoad marks a kind of the stage After that runs while the recorded clients still do. They go to the
	// regions that change, and are otherwise calm. Its steps precede all others of that stage. A kind lacks
	// this mark only if it may lose data by design, or needs a silent system.
	UnderLoad bool
	// First marks a kind of the stage After whose effect the final reads must test, such as an upgrade.
	// Its steps follow those under load, and precede the final reads.
	First bool
	// Last marks a kind of the stage After that leaves the system unfit for other steps. A plan has
	// at most one step of such a kind. These steps end the plan, in the order of their declaration,
	// whereas the others may have any order.
	Last bool
	// ChecksSetup marks a kind of the stage After that tests the test itself, such as the client that a
	// user has written. Its step must be all of its plan, and replaces the workload. If it returns an
	// error, the run is INCONCLUSIVE with known.KindInvalidSetup.
	ChecksSetup bool
	// Once marks a kind of which a plan has at most one step, because two would contradict each other's
	// models.
	Once bool
	// PerRun is the mean number of such steps in a generated plan. With 2.5, for example, half of the
	// plans have two and the others three. With 0, only a given plan can have such a step.
	PerRun float64
	// Needs lists variants of faults of which the step needs at least one. If it is empty, even a run
	// without faults may have the step.
	Needs []string
	// Uses lists the further variants of its actions. The step must omit each action whose variant
	// nemesis.Step.Allows rejects.
	Uses []string
	// Unavailable is the reason why this run's system cannot have such a step, or "". A step of a
	// given plan is then reported as inapplicable.
	Unavailable string
	// Selective is set if the step numbers its actions, and obeys nemesis.Step.Only.
	Selective bool
	// Schedule, unless it is nil, generates the step's own faults from its seed and the run's selection.
	// The step is omitted if there are none. Needs then applies only to the generation.
	Schedule func(step nemesis.Step, selection nemesis.Selection) nemesis.Schedule
	// Run performs a step. In the stage During, it starts procs and must not block. In the stage After,
	// it returns once it has healed its faults. Its result is that of a check; see Check.Run.
	Run func(*StepRun) error
}

// stepOrder divides the steps of the stage After into groups, which run one after another.
type stepOrder int

const (
	orderUnderLoad stepOrder = iota
	orderFirst
	orderFree
	orderLast
)

// order returns the group of the kind's steps.
func (k StepKind) order() stepOrder {
	switch {
	case k.UnderLoad:
		return orderUnderLoad
	case k.First:
		return orderFirst
	case k.Last:
		return orderLast
	}
	return orderFree
}

// isAllowed reports whether the kind can do its work with the variants that allows accepts.
func (k StepKind) isAllowed(allows func(variant string) bool) bool {
	return len(k.Needs) == 0 || slices.ContainsFunc(k.Needs, allows)
}

// IsPossible reports whether a generated plan of a run with the given faults can have such a step.
func (k StepKind) IsPossible(selection nemesis.Selection) bool {
	return k.Unavailable == "" && k.isAllowed(selection.Includes)
}

// chooseSteps returns the steps of a generated plan. seed is the run's WorkloadSeed. Each kind has a
// random stream of its own, so adding a kind, or changing its frequency, leaves the other steps of a
// seed unchanged.
func chooseSteps(kinds []StepKind, selection nemesis.Selection, seed uint64) []nemesis.Step {
	var during, loaded, first, free, last []nemesis.Step
	for _, k := range kinds {
		steps := k.generate(rand.New(rand.NewPCG(seed, xxhash.Sum64String(k.Name))), selection)
		switch {
		case k.Stage == nemesis.During:
			during = append(during, steps...)
		case k.UnderLoad:
			loaded = append(loaded, steps...)
		case k.First:
			first = append(first, steps...)
		case k.Last:
			last = append(last, steps[:min(len(steps), 1)]...)
		default:
			free = append(free, steps...)
		}
	}
	// The seeds are random, and so is their order.
	bySeed := func(a, b nemesis.Step) int { return cmp.Compare(a.Seed, b.Seed) }
	slices.SortStableFunc(loaded, bySeed)
	slices.SortStableFunc(free, bySeed)
	return slices.Concat(during, loaded, first, free, last)
}

// generate returns a random number of steps of the kind.
func (k StepKind) generate(rng *rand.Rand, selection nemesis.Selection) (steps []nemesis.Step) {
	if !k.IsPossible(selection) {
		return nil
	}
	count := int(k.PerRun + rng.Float64())
	if k.Once {
		count = min(count, 1)
	}
	for range count {
		step := nemesis.Step{Stage: k.Stage, Name: k.Name, Seed: uint64(rng.Uint32()), Nemesis: k.limit(selection)}
		if k.Schedule != nil {
			step.Schedule = k.Schedule(step, selection)
		}
		if k.Schedule == nil || len(step.Schedule) > 0 {
			steps = append(steps, step)
		}
	}
	return steps
}

// limit returns nemesis.Step.Nemesis for a step of a run with the requested faults. It is part of the
// plan, so that the bound also holds in a replay.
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

// kindIndex returns the index of a step's kind, or -1.
func kindIndex(step nemesis.Step, kinds []StepKind) int {
	return slices.IndexFunc(kinds, func(k StepKind) bool { return k.Name == step.Name })
}

// checkPlan returns an error if the steps of a plan do not fit the system's kinds.
func checkPlan(p nemesis.Plan, kinds []StepKind) error {
	for _, k := range kinds {
		if err := nemesis.Selection(slices.Concat(k.Needs, k.Uses)).Check(); err != nil {
			return fmt.Errorf("step %s: %w", k.Name, err)
		}
	}
	previous := -1 // the kind of the latest step of the stage After
	for position, step := range p.Steps {
		i := kindIndex(step, kinds)
		if i < 0 {
			valid := xslices.Join(kinds, ", ", func(k StepKind) string { return k.Name })
			return fmt.Errorf("schedule: unknown step %q (valid: %s)", step.Name, cmp.Or(valid, "none for this system"))
		}
		if err := kinds[i].check(step); err != nil {
			return fmt.Errorf("schedule: %v: %w", step, err)
		}
		isSame := func(earlier nemesis.Step) bool { return earlier.Name == step.Name }
		if kinds[i].Once && slices.ContainsFunc(p.Steps[:position], isSame) {
			return fmt.Errorf("schedule: %v: a plan can have only one such step; remove the others", step)
		}
		if kinds[i].ChecksSetup && (len(p.Steps) > 1 || len(p.Schedule) > 0) {
			return fmt.Errorf("schedule: %v: it replaces the workload; remove all other lines", step)
		}
		if step.Stage != nemesis.After {
			continue
		}
		if previous >= 0 && !canFollow(kinds, i, previous) {
			return fmt.Errorf("schedule: %v: it cannot follow %s, which belongs to a later part of the run; "+
				"move it up or remove it", step, kinds[previous].Name)
		}
		previous = i
	}
	return nil
}

// canFollow reports whether a step of the kind with the index next may follow one of the kind previous.
func canFollow(kinds []StepKind, next, previous int) bool {
	if kinds[previous].Last {
		return kinds[next].Last && next > previous
	}
	return kinds[next].order() >= kinds[previous].order()
}

// check returns an error if a step has a part that its kind would ignore.
func (k StepKind) check(step nemesis.Step) error {
	switch {
	case step.Stage != k.Stage:
		return fmt.Errorf("the line of %s must begin with %q", k.Name, k.Stage)
	case step.Only != nil && !k.Selective:
		return fmt.Errorf("the actions of %s depend on each other; remove only(...)", k.Name)
	case len(step.Schedule) > 0 && k.Schedule == nil:
		return fmt.Errorf("%s takes no faults; move them above the first %q line", k.Name, nemesis.After)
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
