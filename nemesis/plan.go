package nemesis

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Plan lists everything that disturbs a system during one run. Its text has the faults of the start
// and of the workload first, and then one line for each step, which that step's own faults follow:
//
//	start +0.000s net lose bootstrap-request store(1)->pd(1)
//	+1.250s for 0.800s partition isolate(leader(3))
//	during generated-calls seed(17)
//	then contention seed(4711) nemesis(split,merge) only(3,7-9)
//	then race seed(12)
//	  +0.000s merge region(3) left
type Plan struct {
	// Start holds the message faults of the system's start, with times from the beginning of the run.
	Start Schedule
	// Schedule holds the faults that are injected while the workload runs.
	Schedule Schedule
	// Steps lists the steps in the order in which they start, so the concurrent ones come
	// first.
	Steps []Step
}

// Step is a procedure that the system under test defines, such as a disaster and its recovery. It
// consists of actions, such as crashes and requests. Its choices depend only on its fields and on the
// state of the system, and not on the other steps of its plan.
type Step struct {
	// Concurrent is set if the step runs during the plan's schedule. Other steps follow the healing
	// of the schedule's faults, one at a time.
	Concurrent bool
	// Name is the name of one of the system's kinds of steps.
	Name string
	// Seed determines the step's random choices.
	Seed uint64
	// Nemesis bounds the faults that the step chooses. Nil means all faults, whereas an empty selection
	// means none. It does not apply to Schedule.
	Nemesis Selection
	// Only lists the numbers of the actions to perform, in ascending order. Nil means all actions,
	// whereas an empty list means none.
	Only []int
	// Schedule holds the step's own faults, with times from the start of the step's injection. A
	// concurrent step has none.
	Schedule Schedule
}

// Allows reports whether the step may inject the faults of the named variant, or of all variants of the
// named family.
func (s Step) Allows(name string) bool { return s.selection().Includes(name) }

// selection returns the bound on the step's faults.
func (s Step) selection() Selection {
	if s.Nemesis == nil {
		return All()
	}
	return s.Nemesis
}

// Performs reports whether the step performs the action with the given number, counting from 1.
func (s Step) Performs(action int) bool {
	_, listed := slices.BinarySearch(s.Only, action)
	return s.Only == nil || listed
}

// Rand returns a new generator for the choices of one action, or for those of the step as a whole if
// action is 0. The generators are independent, so omitting an action does not change the others.
func (s Step) Rand(action int) *rand.Rand { return rand.New(rand.NewPCG(s.Seed, uint64(action))) }

// Word returns the first word of the step's line in a plan.
func (s Step) Word() string {
	if s.Concurrent {
		return duringWord
	}
	return thenWord
}

// String returns the step's line in a plan, without its schedule.
func (s Step) String() string {
	text := fmt.Sprintf("%s %s seed(%d)", s.Word(), s.Name, s.Seed)
	if s.Nemesis != nil {
		text += fmt.Sprintf(" nemesis(%s)", s.Nemesis)
	}
	if s.Only != nil {
		text += fmt.Sprintf(" only(%s)", formatRanges(s.Only))
	}
	return text
}

// formatRanges formats ascending numbers, and abbreviates consecutive ones, as in "3,7-9".
func formatRanges(numbers []int) string {
	var ranges []string
	for first := 0; first < len(numbers); {
		last := first
		for last+1 < len(numbers) && numbers[last+1] == numbers[last]+1 {
			last++
		}
		text := fmt.Sprint(numbers[first])
		if last > first {
			text += fmt.Sprint("-", numbers[last])
		}
		ranges = append(ranges, text)
		first = last + 1
	}
	return strings.Join(ranges, ",")
}

// emptyPlan is the text of a plan without faults and steps.
const emptyPlan = "# no faults and no steps\n"

// String returns the plan's text, and is the inverse of [ParsePlan]. The text is never "", so that
// callers can use "" for a plan that has yet to be generated.
func (p Plan) String() string {
	var b strings.Builder
	for _, e := range p.Start {
		fmt.Fprintln(&b, startWord, e)
	}
	b.WriteString(p.Schedule.String())
	for _, step := range p.Steps {
		fmt.Fprintln(&b, step)
		for _, e := range step.Schedule {
			fmt.Fprintln(&b, " ", e)
		}
	}
	return cmp.Or(b.String(), emptyPlan)
}

// Entries returns the entries of the plan's start and schedule, followed by those of its steps.
func (p Plan) Entries() Schedule {
	all := slices.Concat(p.Start, p.Schedule)
	for _, step := range p.Steps {
		all = append(all, step.Schedule...)
	}
	return all
}

// Without returns a copy of the plan that has no faults of the omitted variants. It keeps all steps.
func (p Plan) Without(omitted Selection) Plan {
	isKept := func(e Entry) bool { return !omitted.Includes(VariantOf(e.Fault)) }
	less := Plan{Start: filter(p.Start, isKept), Schedule: filter(p.Schedule, isKept)}
	for _, step := range p.Steps {
		step.Nemesis = step.selection().Filter(func(v Variant) bool { return !omitted.has(v) })
		step.Schedule = filter(step.Schedule, isKept)
		less.Steps = append(less.Steps, step)
	}
	return less
}
