package harness

import (
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Most systems have no Monitor, and their violations are only found in the history. Most of the time
// of a failed run would then pass after its failure. A run therefore checks its history so far a few
// times during the load, and can cut itself soon after a violation.
//
// These early checks decide no verdict. They only choose the time of the cut, after which the run is
// checked like any other that was cut.

// The time between two early checks is the time of the load so far divided by earlyCheckDivisor, but at
// least earlyCheckIntervalMin. Together, they then cost at most about seven checks of the whole history.
const (
	earlyCheckDivisor     = 5
	earlyCheckIntervalMin = time.Second
)

// scheduleEarlyCheck sets the time of the next early check.
func (p *player) scheduleEarlyCheck(now world.Time) {
	p.nextEarlyCheck = now.Add(max(earlyCheckIntervalMin, now.Sub(p.loadBegan)/earlyCheckDivisor))
}

// beginEarlyChecks schedules the first early check, if the run has any. A simulated process has them
// with any Config.CutAt, because their allocations are part of its trace. Scripted and unhealed runs are
// already short.
func (p *player) beginEarlyChecks() {
	isSimulatedProcess := p.cfg.Wall && target.TraitsOf(p.env.target).ManyRuns
	isShort := p.cfg.Script != nil || p.cfg.Unhealed
	if (isSimulatedProcess || p.cfg.CutAt == runs.CutAtFailure) && !isShort {
		p.loadBegan = p.env.Now()
		p.scheduleEarlyCheck(p.loadBegan)
	}
}

// endEarlyChecks performs the last early check, after the load. It does not return if any of them has
// chosen a cut. That cut must not wait, because a history with only some of its final reads could seem
// to have lost data.
func (p *player) endEarlyChecks() {
	p.nextEarlyCheck = min(p.nextEarlyCheck, p.env.Now())
	p.checkEarly()
	p.nextEarlyCheck = 0
	if p.env.cutAt != p.cfg.CutAt {
		p.env.cutAt = p.env.Now()
		p.env.stopIfCut()
	}
}

// checkEarly performs an early check if one is due.
func (p *player) checkEarly() {
	now := p.env.Now()
	if p.nextEarlyCheck == 0 || now < p.nextEarlyCheck {
		return
	}
	p.scheduleEarlyCheck(now)
	violations, isDecided := p.violationsSoFar()
	if !isDecided {
		p.nextEarlyCheck = 0 // each further check would use up the checker's budget again
	}

	triage := p.results().newTriage()
	justifiesCut := func(v checker.Violation) bool { return known.HasFinalName(v) && triage.IsNew(v) }
	if !slices.ContainsFunc(violations, justifiesCut) {
		return
	}
	p.nextEarlyCheck = 0
	if p.env.cutAt == runs.CutAtFailure {
		p.env.cutAt = now.Add(postViolationPeriod)
	}
}

// violationsSoFar returns the violations that the rest of the run cannot excuse, without changing the
// verdict. isDecided is false if a history could not be checked.
func (p *player) violationsSoFar() (violations []checker.Violation, isDecided bool) {
	violations, isDecided = p.verdict.histories.checkSoFar()
	if system, ok := p.cfg.System.(Supervised); ok {
		// A fault that is still in progress may explain an orderly exit.
		isExit := func(v checker.Violation) bool { return strings.HasPrefix(v.Check, known.KindExit) }
		incidents, _ := system.Incidents(p.record.faults())
		violations = append(violations, slices.DeleteFunc(incidents, isExit)...)
	}
	return append(violations, p.verdict.recorded...), isDecided
}
