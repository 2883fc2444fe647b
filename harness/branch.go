package harness

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic" //tidy:sync the procs of a real system ask whether they are superseded
	"time"

	"ordeal/nemesis"
	"ordeal/world"
)

// This file performs the branches of a plan; see nemesis.NewBranch. Like a cut, a branch changes nothing
// before its time. The run is planned without it, sets no timer for it, and only compares the clock with
// its time whenever the clock has advanced anyway.

// A BranchSource delivers the branches of a run, one at a time.
type BranchSource interface {
	// Next returns the time of the next branch, if there is one. It must not allocate memory, which a
	// simulated process would notice.
	Next() (_ nemesis.BranchTime, ok bool)
	// Take removes and returns that branch. It reseeds whatever has random choices outside this process.
	Take() nemesis.Step
}

// BranchList is the BranchSource of a run whose random choices are all made in this process.
type BranchList []nemesis.Step

// Next implements BranchSource.
func (l *BranchList) Next() (_ nemesis.BranchTime, ok bool) {
	if len(*l) == 0 {
		return nemesis.BranchTime{}, false
	}
	return (*l)[0].Time, true
}

// Take implements BranchSource.
func (l *BranchList) Take() nemesis.Step {
	branch := (*l)[0]
	*l = (*l)[1:]
	return branch
}

// CutBranches returns c without the branches of its Schedule, and those branches. What remains of a
// given plan has its canonical text, to which branches can be appended. It returns c itself if the Schedule
// is invalid.
func (c Config) CutBranches() (Config, BranchList) {
	plan, err := nemesis.ParsePlan(c.Schedule)
	if err != nil {
		return c, nil
	}
	if c.Schedule, _ = nemesis.CutBranches(c.Schedule); c.Schedule != "" {
		c.Schedule = plan.Trunk().String()
	}
	return c, plan.Branches()
}

// branchSource returns the source of the run's branches.
func (c Config) branchSource() BranchSource {
	if c.Branches != nil {
		return c.Branches
	}
	_, branches := c.CutBranches()
	return &branches
}

// withBranches returns the text of a run's plan with exactly the branches of c, even if the run has
// not learned of all of them.
func (c Config) withBranches(plan string) string {
	_, branches := c.CutBranches()
	if len(branches) == 0 {
		return plan
	}
	trunk, _ := nemesis.CutBranches(plan)
	return trunk + nemesis.FormatBranches(branches...)
}

// BranchAt returns the configuration of a run that equals s up to a time, and then has the random choices
// of seed, and no further faults or steps.
func (s *Summary) BranchAt(at world.Time, seed uint64) Config {
	c, branches := s.Config.CutBranches()
	var earlier []nemesis.Step
	for i, began := range s.Times.Branches {
		if began < at {
			branches[i].Time = nemesis.BranchTime{At: time.Duration(began)}
			earlier = append(earlier, branches[i])
		}
	}
	branch := nemesis.NewBranch(nemesis.BranchTime{At: time.Duration(at)}, seed)
	c.Schedule += nemesis.FormatBranches(append(earlier, branch)...)
	c.CutAt = 0
	return c
}

// withEditedPlan returns the configuration of s with another plan, which must be valid. If only the branches
// differ, a generated plan stays a generated one, so that the run is the same up to the first branch.
func (s *Summary) withEditedPlan(edited string) (_ Config, onlyBranches bool) {
	trunk, branches := nemesis.CutBranches(edited)
	if recorded, _ := nemesis.CutBranches(s.Schedule); trunk != recorded || recorded == "" {
		return s.Config.WithSchedule(edited), false
	}
	c, _ := s.Config.CutBranches()
	c.Schedule += branches
	c.CutAt = 0
	return c, true
}

// branchKind describes a branch among the steps of a run.
var branchKind = StepKind{
	Name:  string(nemesis.Branching),
	About: "the run has other random choices from here on, and omits the rest of its plan",
	Stage: nemesis.Branching,
	Open:  true,
}

// brancher performs the branches of a run.
type brancher struct {
	source   BranchSource
	env      *environment
	record   *record
	verdict  *verdict
	injector *injector
	// revise is Extension.Revise, and may be nil.
	revise func(*Draft) error

	// taken counts the branches that have begun.
	taken atomic.Int32
	// anchor is the time from which relative times count, once isAnchored is set.
	anchor     world.Time
	isAnchored bool
	// isOpen is set during the fault phase and the steps with StepKind.Open. The other parts of a run
	// have deadlines, which a foreign fault would make a correct system miss.
	isOpen bool
	// injections holds the schedules of the branches that have been started.
	injections []*scheduleRun
	// err is the usage error of an invalid branch.
	err error
}

// hasBranched reports whether a branch has begun. It is safe for concurrent use.
func (b *brancher) hasBranched() bool { return b.taken.Load() > 0 }

// nextTime returns when the next branch is due. ok is false if there is none, or if its time is relative
// to a step that has not begun.
func (b *brancher) nextTime() (_ world.Time, ok bool) {
	next, ok := b.source.Next()
	if next.Relative {
		return b.anchor.Add(next.At), ok && b.isAnchored
	}
	return world.Time(next.At), ok
}

// isDue reports whether the clock has reached the next branch.
func (b *brancher) isDue() bool {
	at, ok := b.nextTime()
	return ok && b.env.Now() >= at
}

// begin begins the branch that is due.
func (b *brancher) begin() {
	began := b.env.Now()
	branch := b.source.Take()
	b.env.Reseed(branch.Seed)
	number := b.taken.Add(1)
	run := b.record.addBranch(branch, began)
	if b.revise != nil && b.err == nil {
		b.err = b.revise(&Draft{Plan: b.record.plan.whole, Given: true})
	}
	switch {
	case len(branch.Schedule) == 0 || b.err != nil:
	case !b.isOpen:
		b.err = fmt.Errorf("schedule: %v: the run is in the stage %q then, whose checks allow no further faults; "+
			"choose a time in the stage %q or in a step that changes regions, as summary.json lists them under stages",
			branch, b.record.stages.current(), faultsStage)
	default:
		superseded := nemesis.Superseded(func() bool { return b.taken.Load() > number })
		last := slices.MaxFunc(branch.Schedule, func(x, y nemesis.Entry) int { return cmp.Compare(x.At+x.For, y.At+y.For) })
		length := last.At + last.For + nemesis.StepElections*b.injector.electionTime()
		b.injections = append(b.injections, b.injector.startSchedule(run, length, superseded))
	}
}

// beginPart notes the start of the fault phase, for which step is nil, or of a step of the stage After.
func (b *brancher) beginPart(step *StepRun) {
	b.isOpen = step == nil || step.kind.Open
	isLater := func(other *StepRun) bool {
		return other.Stage == nemesis.After && (step == nil || other.position > step.position)
	}
	if !slices.ContainsFunc(b.record.steps, isLater) {
		b.anchor = b.env.Now()
		b.isAnchored = true
	}
}

// endPart prolongs that part of the run until the faults of its branches have ended, or the run has a
// violation. A branch with a relative time belongs to it, even if the part has become shorter.
func (b *brancher) endPart() {
	for b.isOpen && !b.verdict.violated() {
		next, _ := b.source.Next()
		if at, ok := b.nextTime(); ok && next.Relative {
			taken := b.taken.Load()
			b.env.waitWhile(func() bool { return b.taken.Load() == taken }, at.Sub(b.env.Now())+progressInterval)
		} else if len(b.injections) > 0 {
			b.injector.awaitSchedule(b.injections[0])
			b.injections = b.injections[1:]
		} else {
			break
		}
	}
	b.isOpen = false
}

// finish warns of the faults of branches that could not be injected, and if the run has ended before a branch.
func (b *brancher) finish() {
	for _, r := range b.record.injected {
		if r.Step > 0 && b.record.steps[r.Step-1].Stage == nemesis.Branching && r.Skipped != "" {
			b.verdict.warn(fmt.Sprintf("a fault of a branch was skipped: %s: %s", nemesis.Text(r.Fault), r.Skipped))
		}
	}
	if next, ok := b.source.Next(); ok && !b.verdict.violated() {
		b.verdict.warn(fmt.Sprintf("the run ended at %v, before its branch %v", b.env.Now(), next))
	}
}
