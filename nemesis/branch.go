package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A branch makes a run equal to the run without it up to a time, and gives it another future:
//
//	branch at 12.345678s seed(7)
//	  +0.000s for 0.300s kill store(2)
//
// From that time on, all random choices follow from the branch's seed. The faults and steps of the
// lines above it that have not begun are omitted, and the faults below it are injected instead.
//
// Anything that a run knows in advance may influence it, even the length of its plan's text. A run
// therefore learns of a branch only once that is due; see [CutBranches].

// BranchTime is the time at which a branch begins.
type BranchTime struct {
	// At counts from the start of the run, unless Relative is set.
	At time.Duration
	// Relative makes At count from the start of the plan's last step of the stage After or, without
	// such a step, from the start of the fault phase. Such a time survives changes of the earlier lines.
	Relative bool
}

// String returns "at 12.345s" or, for a relative time, "+12.345s".
func (t BranchTime) String() string {
	if t.Relative {
		return "+" + formatSeconds(t.At)
	}
	return "at " + formatSeconds(t.At)
}

// NewBranch returns a branch without faults.
func NewBranch(at BranchTime, seed uint64) Step {
	return Step{Stage: Branching, Name: string(Branching), Time: at, Seed: seed}
}

// Branches returns the plan's branches, in order.
func (p Plan) Branches() []Step { return slices.Clone(p.Steps[len(p.Trunk().Steps):]) }

// Trunk returns the plan without its branches. The result shares memory with p.
func (p Plan) Trunk() Plan {
	if first := slices.IndexFunc(p.Steps, func(s Step) bool { return s.Stage == Branching }); first >= 0 {
		p.Steps = p.Steps[:first:first]
	}
	return p
}

// CutBranches divides the text of a plan before its first branch. If only comments precede that, trunk
// is "": the branches then apply to the plan that the run's seed generates. The text of an empty Plan
// is a trunk nevertheless.
func CutBranches(text string) (trunk, branches string) {
	offset := 0
	hasTrunk := false
	for line := range strings.Lines(text) {
		content, _, _ := strings.Cut(line, "#")
		content = strings.TrimSpace(content)
		switch isBranch := strings.HasPrefix(content, string(Branching)); {
		case isBranch && hasTrunk:
			return text[:offset], text[offset:]
		case isBranch:
			return "", text[offset:]
		}
		hasTrunk = hasTrunk || content != "" || line == emptyPlan
		offset += len(line)
	}
	return text, ""
}

// FormatBranches returns the lines of some branches, which can be appended to the text of a trunk.
func FormatBranches(branches ...Step) string {
	var b strings.Builder
	for _, branch := range branches {
		branch.writeTo(&b)
	}
	return b.String()
}

// addBranch parses the line of a branch from its time on.
func (p *planParser) addBranch(s *scanner) error {
	s.skipSpace()
	start := s.pos
	at := BranchTime{Relative: strings.HasPrefix(s.text[start:], "+")}
	if at.Relative {
		s.pos++
	} else if !s.literal("at") {
		return s.errorAt(start, "want a time such as \"at 12.345s\" or +1.250s, found %q", s.text[start:])
	}
	s.skipSpace()
	if !s.time(&at.At, "") {
		return s.parseError()
	}
	if earlier := p.plan.Branches(); len(earlier) > 0 {
		if last := earlier[len(earlier)-1].Time; last.Relative != at.Relative || last.At >= at.At {
			return s.errorAt(start, "want a time of the same form as the previous branch's, and later than %q", last)
		}
	}
	branch := NewBranch(at, 0 /* seed */)
	err := s.stepOptions(&branch, "seed")
	p.plan.Steps = append(p.plan.Steps, branch)
	return err
}

// Superseded is a part of a target, for [With]. It reports whether a branch has replaced the schedule or
// the step whose faults the target receives. Those that have not begun are then skipped. It must be safe
// for concurrent use.
type Superseded func() bool

// supersededReason is the reason for which such a fault is skipped.
var supersededReason = fmt.Sprintf("a %s has replaced the rest of the plan", Branching)

// isSuperseded reports whether a branch has replaced the faults for t.
func isSuperseded(t Target) bool {
	superseded, ok := As[Superseded](t)
	return ok && superseded()
}

// Until returns a copy of the step that performs no numbered action once it is superseded.
func (s Step) Until(superseded Superseded) Step {
	s.superseded = superseded
	return s
}

// IsSuperseded reports whether a branch has replaced the rest of the step.
func (s Step) IsSuperseded() bool { return s.superseded != nil && s.superseded() }
