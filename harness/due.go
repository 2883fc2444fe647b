package harness

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// A run is OK only if it has finished all checks that were due. A check is declared before the
// faults begin, and stays unfinished until it reports a result. An early return, a timeout or a
// forgotten call therefore makes the run INCONCLUSIVE; see docs/decisions/verdicts.md.

// Names of the checks that the harness performs for every system to which they apply.
const (
	historyCheck    = "history"
	incidentsCheck  = "crashes and assertions"
	healingCheck    = "healing"
	auditCheck      = "audit of operations"
	upgradeCheck    = "completion of the upgrade"
	finalReadsCheck = "final reads"
	replicasCheck   = "comparison of replicas"
)

// ErrViolated is the result of a check that has found a violation, and has recorded it.
var ErrViolated = errors.New("the check has found a violation")

// Inapplicable is the result of a check whose precondition the run lacks, and names that
// precondition. It is only for a situation in which a correct system need not pass the check.
type Inapplicable string

// Error returns the missing precondition.
func (e Inapplicable) Error() string { return string(e) }

// notReached is the reason of a check that has not begun.
const notReached = "the run ended before it"

// Expect declares that the named check is due. The run is at best INCONCLUSIVE unless EndCheck
// later reports a result for that name.
func (s *Session) Expect(name string) { s.EndCheck(name, errors.New(notReached)) }

// EndCheck records the result of a check, and replaces any earlier one. The check has finished if err
// is nil or wraps ErrViolated. Any other error, except Inapplicable, is the reason why it has not.
func (s *Session) EndCheck(name string, err error) {
	c := dueCheck(name, err)
	if i := slices.IndexFunc(s.due, func(old checker.DueCheck) bool { return old.Name == name }); i >= 0 {
		s.due[i] = c
	} else {
		s.due = append(s.due, c)
	}
}

// dueCheck returns the record of a check with the given result.
func dueCheck(name string, err error) checker.DueCheck {
	if err == nil || errors.Is(err, ErrViolated) {
		return checker.DueCheck{Name: name, State: checker.Finished}
	}
	if _, ok := errors.AsType[Inapplicable](err); ok {
		return checker.DueCheck{Name: name, State: checker.Inapplicable, Reason: err.Error()}
	}
	return checker.DueCheck{Name: name, State: checker.Unfinished, Reason: err.Error()}
}

// expectChecks declares the harness's own checks. audits is set if the system performs operations.
func (s *Session) expectChecks(audits bool) {
	if !s.Unhealed {
		s.Expect(healingCheck)
		if audits {
			s.Expect(auditCheck)
		}
		if s.completesUpgrade() {
			s.Expect(upgradeCheck)
		}
		s.Expect(finalReadsCheck)
		if s.comparesReplicas() {
			s.Expect(replicasCheck)
		}
		s.planQuietChecks()
	}
	s.expectSteps()
	if _, ok := s.System.(Supervised); ok {
		s.Expect(incidentsCheck)
	}
}

// awaitCheck is like awaitProc for a proc that performs a check, whose result the function record
// returns. A result that arrives after the limit still counts, provided that the run has not ended.
func (s *Session) awaitCheck(check, proc string, limit time.Duration, f func(world.Proc) (record func() error)) {
	s.EndCheck(check, fmt.Errorf("no result within %v", limit))
	s.awaitProc(proc, limit, func(p world.Proc) func() {
		record := f(p)
		return func() { s.EndCheck(check, record()) }
	})
}

// endHistoryCheck records whether the checkers have decided the histories.
func (s *Session) endHistoryCheck(r checker.Result) {
	var err error
	if r.Verdict != checker.OK && r.Verdict != checker.FAIL {
		err = errors.New(strings.Join(r.Reasons, "; "))
	}
	s.EndCheck(historyCheck, err)
}

// requireChecks makes the run INCONCLUSIVE if a check is unfinished. A worse verdict needs no further
// reasons, because a failure ends most checks.
func (s *Session) requireChecks() {
	if s.verdict == checker.FAIL || s.verdict == checker.UNKNOWN {
		return
	}
	var unreached []string
	for _, c := range s.due {
		switch {
		case c.State != checker.Unfinished:
		case c.Name == historyCheck && s.verdict != checker.OK: // the checker has given its reasons
		case c.Reason == notReached:
			unreached = append(unreached, c.Name)
		default:
			s.markInconclusive(KindUnchecked, fmt.Errorf("%s: %s", c.Name, c.Reason))
		}
	}
	// These are usually a consequence of an earlier reason.
	if len(unreached) > 0 && s.verdict == checker.OK {
		s.markInconclusive(KindUnchecked, fmt.Errorf("%s: %s", strings.Join(unreached, ", "), notReached))
	}
}

// DescribeChecks returns a line that names the finished checks, and one line for each other check
// that was due.
func (s *Summary) DescribeChecks() (lines []string) {
	var finished []string
	for _, c := range s.Due {
		if c.State == checker.Finished {
			finished = append(finished, c.Name)
		} else {
			lines = append(lines, fmt.Sprintf("%s: %s (%s)", c.State, c.Name, c.Reason))
		}
	}
	if len(finished) == 0 {
		return lines
	}
	return slices.Insert(lines, 0, fmt.Sprintf("%s: %s", checker.Finished, strings.Join(finished, ", ")))
}
