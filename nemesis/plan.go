package nemesis

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// A step is a name and a seed, because it reacts to the cluster in ways that timed faults cannot
// express. Its line also names the faults that it may use, so that a copied plan keeps its meaning
// without the flag -nemesis. Most steps follow the schedule and its healing, because a later fault
// often repairs what an earlier one has broken. No step forges a message between stores: they trust
// each other, so such a message would accuse correct code.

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
	isKept := func(e fault.Entry) bool { return !omitted.Includes(fault.VariantOf(e.Fault)) }
	less := Plan{Start: xslices.Filter(p.Start, isKept), Schedule: xslices.Filter(p.Schedule, isKept)}
	for _, step := range p.Steps {
		step.Nemesis = step.selection().filter(func(v fault.Variant) bool { return !omitted.Has(v) })
		step.Schedule = xslices.Filter(step.Schedule, isKept)
		less.Steps = append(less.Steps, step)
	}
	return less
}

const (
	stepsMax = 1000
	// onlyMax is the maximum number of actions that one step can list in only(...).
	onlyMax     = 100_000
	actionRange = "1..1000000000"
	seedRange   = "0..18446744073709551615"
	// noneWord stands for an empty Selection.
	noneWord = "none"
	// startWord precedes each entry of Plan.Start.
	startWord = "start"
	// duringWord begins the line of a concurrent step, and thenWord that of any other.
	duringWord = "during"
	thenWord   = "then"
)

// listPattern matches the items between the parentheses of a list.
var listPattern = regexp.MustCompile(`^[^)]*`)

// ParsePlan parses the output of [Plan.String], ignoring indentation, blank lines and # comments. A
// step without a seed has the seed 0. An error gives the line, the column and the expected input.
// ParsePlan accepts any name of a step, because only the system under test knows the valid ones.
func ParsePlan(text string) (Plan, error) {
	var p Plan
	entries := 0
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimRight(line, " \t\r")
		switch {
		case line == "":
			continue
		case entries == entriesMax:
			return Plan{}, fmt.Errorf("schedule, line %d: more than %d entries", i+1, entriesMax)
		}
		steps := len(p.Steps)
		if err := p.parseLine(&fault.Scanner{Text: line}); err != nil {
			return Plan{}, fmt.Errorf("schedule, line %d, %w", i+1, err)
		}
		if len(p.Steps) == steps {
			entries++
		}
	}
	return p, nil
}

func (p *Plan) parseLine(s *fault.Scanner) error {
	s.SkipSpace()
	start := s.Pos
	if strings.HasPrefix(s.Text[start:], "+") {
		return p.addEntry(s)
	}

	word := s.Word()
	switch {
	case word == startWord:
		s.SkipSpace()
		if !strings.HasPrefix(s.Text[s.Pos:], "+") {
			return s.ErrorAt(s.Pos, "want a time such as +1.250s, found %q", s.Text[s.Pos:])
		}
		return p.addEntryTo(&p.Start, StartStep, s)
	case word != duringWord && word != thenWord:
		return s.ErrorAt(start, "want a time such as +1.250s, %s or %s, found %q", duringWord, thenWord, s.Text[start:])
	case word == duringWord && p.isPastSchedule():
		return s.ErrorAt(start, "a %q line must precede all %q lines", duringWord, thenWord)
	case len(p.Steps) == stepsMax:
		return s.ErrorAt(start, "more than %d steps", stepsMax)
	}
	step, err := step(s, word == duringWord)
	p.Steps = append(p.Steps, step)
	return err
}

// isPastSchedule reports whether the latest step follows the schedule.
func (p *Plan) isPastSchedule() bool {
	return len(p.Steps) > 0 && !p.Steps[len(p.Steps)-1].Concurrent
}

// addEntry adds an entry to the latest step that follows the schedule, or else to that schedule.
func (p *Plan) addEntry(s *fault.Scanner) error {
	if p.isPastSchedule() {
		return p.addEntryTo(&p.Steps[len(p.Steps)-1].Schedule, len(p.Steps), s)
	}
	return p.addEntryTo(&p.Schedule, 0 /* step */, s)
}

// addEntryTo adds an entry to a schedule. step is the entry's world.FaultRecord.Step.
func (p *Plan) addEntryTo(schedule *Schedule, step int, s *fault.Scanner) error {
	start := s.Pos
	e, err := entry(s)
	if err != nil {
		return err
	}
	if why := misplaced(e, step); why != "" {
		return s.ErrorAt(start, "%s", why)
	}
	*schedule = append(*schedule, e)
	return nil
}

// step parses the line of a step from its name on.
func step(s *fault.Scanner, concurrent bool) (step Step, err error) {
	s.SkipSpace()
	step = Step{Concurrent: concurrent, Name: s.Word()}
	if step.Name == "" {
		s.RecordExpected(s.Pos, "the name of a step")
		return step, s.ParseError()
	}

	// Each option may appear once, at any position.
	options := []string{"seed", "nemesis", "only"}
	for !s.AtEnd() {
		i := s.OneOf(options)
		if i < 0 || !s.Literal("(") {
			return step, s.ParseError()
		}
		switch options[i] {
		case "seed":
			if !s.Number(&step.Seed, seedRange) {
				err = s.ParseError()
			}
		case "nemesis":
			step.Nemesis, err = selection(s)
		case "only":
			step.Only, err = actionNumbers(s)
		}
		if err != nil {
			return step, err
		}
		if !s.Literal(")") {
			return step, s.ParseError()
		}
		options = slices.Delete(options, i, i+1)
	}
	// The numbers in the only(...) of a stored plan belong to actions that no longer exist.
	if step.Name == "pairs" && step.Only == nil {
		step.Name = "interruptions"
	}
	return step, nil
}

// selection parses a value of the flag -nemesis, and returns it in the form of Step.Nemesis.
func selection(s *fault.Scanner) (Selection, error) {
	start := s.Pos
	selection, err := ParseSelection(s.Take(listPattern))
	if err != nil {
		return nil, s.ErrorAt(start, "%v", err)
	}
	if selection.IsAll() {
		return nil, nil
	}
	return selection, nil
}

// actionNumbers parses a list of numbers and ranges such as 3,7-9, which may be empty. It returns
// them in the form of Step.Only.
func actionNumbers(s *fault.Scanner) ([]int, error) {
	numbers := []int{}
	for more := !strings.HasPrefix(s.Text[s.Pos:], ")"); more; more = s.Literal(",") {
		s.SkipSpace()
		start := s.Pos
		var first uint64
		if !s.Number(&first, actionRange) {
			return nil, s.ParseError()
		}
		last := first
		if s.Literal("-") && !s.Number(&last, actionRange) {
			return nil, s.ParseError()
		}
		switch {
		case last < first:
			return nil, s.ErrorAt(start, "the range %d-%d is empty", first, last)
		case uint64(len(numbers))+last-first >= onlyMax:
			return nil, s.ErrorAt(start, "more than %d actions", onlyMax)
		}
		for n := first; n <= last; n++ {
			numbers = append(numbers, int(n))
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), nil
}

// LateMessageMax returns the longest time by which a message fault of the plan can make a packet late.
func (p Plan) LateMessageMax() (late time.Duration) {
	for _, e := range slices.Concat(p.Start, p.Schedule) {
		switch f := e.Fault.(type) {
		case catalog.UnreliableNet:
			late = max(late, f.Late)
		case catalog.SingleMessage:
			late = max(late, f.Delay)
		}
	}
	return late
}

// Resolved returns a copy of the plan in which each fault is replaced by the FaultRecord.Resolved that
// it has in the records of the plan's run.
func (p Plan) Resolved(records []world.FaultRecord) Plan {
	p.Schedule = p.Schedule.resolved(records, 0 /* step */)
	p.Steps = slices.Clone(p.Steps)
	for i := range p.Steps {
		p.Steps[i].Schedule = p.Steps[i].Schedule.resolved(records, i+1)
	}
	return p
}

// resolved implements Plan.Resolved for the schedule of the step at a position.
func (s Schedule) resolved(records []world.FaultRecord, step int) Schedule {
	s = slices.Clone(s)
	for _, r := range records {
		isOfSchedule := r.Step == step && 0 <= r.Entry && r.Entry < len(s)
		if r.Resolved == "" || !isOfSchedule || fault.Text(s[r.Entry].Fault) != r.Fault {
			continue
		}
		// The text may be that of another build. The entry then makes its choice again.
		if parsed, err := ParseSchedule("+0s for 1s " + r.Resolved); err == nil {
			s[r.Entry].Fault = parsed[0].Fault
		}
	}
	return s
}
