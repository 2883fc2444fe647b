package nemesis

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// stepsMax is the maximum number of steps in a plan.
	stepsMax = 1000
	// onlyMax is the maximum number of actions that one step can list in only(...).
	onlyMax = 100_000
	// actionRange is the range of the numbers of actions.
	actionRange = "1..1000000000"
	// seedRange is the range of the seeds of steps.
	seedRange = "0..18446744073709551615"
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
	var p planParser
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimRight(line, " \t\r")
		switch {
		case line == "":
			continue
		case p.entries == entriesMax:
			return Plan{}, fmt.Errorf("schedule, line %d: more than %d entries", i+1, entriesMax)
		}
		if err := p.parseLine(&scanner{text: line}); err != nil {
			return Plan{}, fmt.Errorf("schedule, line %d, %w", i+1, err)
		}
	}
	return p.plan, nil
}

// planParser builds a plan from its lines.
type planParser struct {
	plan Plan
	// entries counts the entries of all schedules of the plan.
	entries int
}

// parseLine adds the entry or the step of a line that is not blank.
func (p *planParser) parseLine(s *scanner) error {
	s.skipSpace()
	start := s.pos
	if strings.HasPrefix(s.text[start:], "+") {
		return p.addEntry(s)
	}

	word := s.word()
	switch {
	case word == startWord:
		s.skipSpace()
		if !strings.HasPrefix(s.text[s.pos:], "+") {
			return s.errorAt(s.pos, "want a time such as +1.250s, found %q", s.text[s.pos:])
		}
		return p.addEntryTo(&p.plan.Start, StartStep, s)
	case word == "branch":
		return s.errorAt(start, "branches are no longer supported; delete this line, and move the faults "+
			"below it into the schedule")
	case word != duringWord && word != thenWord:
		return s.errorAt(start, "want a time such as +1.250s, %s or %s, found %q", duringWord, thenWord, s.text[start:])
	case word == duringWord && p.isPastSchedule():
		return s.errorAt(start, "a %q line must precede all %q lines", duringWord, thenWord)
	case len(p.plan.Steps) == stepsMax:
		return s.errorAt(start, "more than %d steps", stepsMax)
	}
	step, err := s.step(word == duringWord)
	p.plan.Steps = append(p.plan.Steps, step)
	return err
}

// isPastSchedule reports whether the latest step follows the schedule.
func (p *planParser) isPastSchedule() bool {
	steps := p.plan.Steps
	return len(steps) > 0 && !steps[len(steps)-1].Concurrent
}

// addEntry adds an entry to the latest step that follows the schedule, or else to that schedule.
func (p *planParser) addEntry(s *scanner) error {
	if p.isPastSchedule() {
		return p.addEntryTo(&p.plan.Steps[len(p.plan.Steps)-1].Schedule, len(p.plan.Steps), s)
	}
	return p.addEntryTo(&p.plan.Schedule, 0 /* step */, s)
}

// addEntryTo adds an entry to a schedule. step is the entry's Record.Step.
func (p *planParser) addEntryTo(schedule *Schedule, step int, s *scanner) error {
	start := s.pos
	e, err := s.entry()
	if err != nil {
		return err
	}
	if why := e.misplaced(step); why != "" {
		return s.errorAt(start, "%s", why)
	}
	*schedule = append(*schedule, e)
	p.entries++
	return nil
}

// step parses the line of a step from its name on.
func (s *scanner) step(concurrent bool) (step Step, err error) {
	s.skipSpace()
	step = Step{Concurrent: concurrent, Name: s.word()}
	if step.Name == "" {
		s.recordExpected(s.pos, "the name of a step")
		return step, s.parseError()
	}

	// Each option may appear once, at any position.
	options := []string{"seed", "nemesis", "only"}
	for !s.atEnd() {
		i := s.oneOf(options)
		if i < 0 || !s.literal("(") {
			return step, s.parseError()
		}
		switch options[i] {
		case "seed":
			if !s.number(&step.Seed, seedRange) {
				err = s.parseError()
			}
		case "nemesis":
			step.Nemesis, err = s.selection()
		case "only":
			step.Only, err = s.actionNumbers()
		}
		if err != nil {
			return step, err
		}
		if !s.literal(")") {
			return step, s.parseError()
		}
		options = slices.Delete(options, i, i+1)
	}
	return step, nil
}

// selection parses a value of the flag -nemesis, and returns it in the form of Step.Nemesis.
func (s *scanner) selection() (Selection, error) {
	start := s.pos
	selection, err := ParseSelection(s.take(listPattern))
	if err != nil {
		return nil, s.errorAt(start, "%v", err)
	}
	if selection.IsAll() {
		return nil, nil
	}
	return selection, nil
}

// actionNumbers parses a list of numbers and ranges such as 3,7-9, which may be empty. It returns
// them in the form of Step.Only.
func (s *scanner) actionNumbers() ([]int, error) {
	numbers := []int{}
	for more := !strings.HasPrefix(s.text[s.pos:], ")"); more; more = s.literal(",") {
		s.skipSpace()
		start := s.pos
		var first uint64
		if !s.number(&first, actionRange) {
			return nil, s.parseError()
		}
		last := first
		if s.literal("-") && !s.number(&last, actionRange) {
			return nil, s.parseError()
		}
		switch {
		case last < first:
			return nil, s.errorAt(start, "the range %d-%d is empty", first, last)
		case uint64(len(numbers))+last-first >= onlyMax:
			return nil, s.errorAt(start, "more than %d actions", onlyMax)
		}
		for n := first; n <= last; n++ {
			numbers = append(numbers, int(n))
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), nil
}
