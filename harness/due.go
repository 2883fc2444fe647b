package harness

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// A run is OK only if it has finished all checks that were due. A check is declared before the
// faults begin, and stays unfinished until it reports a result. An early return, a timeout or a
// forgotten call therefore makes the run INCONCLUSIVE. A check is "not exercised" only if the run
// lacks a precondition without which a correct system need not pass.
//
// A checker that gives up and an error of Ordeal have no verdict of their own, because it would
// share the exit code of INCONCLUSIVE, and also the user's next step, which is to read the reason.

// Names of the checks that the harness performs for every system to which they apply.
const (
	historyCheck     = runs.HistoryChecks
	recoveryCheck    = "healing before the steps"
	healingCheck     = "healing"
	upgradeCheck     = "completion of the upgrade"
	finalReadsCheck  = checker.FinalReadsCheck
	finalProbesCheck = "final probes"
)

// expect declares that the named check is due. The run is at best INCONCLUSIVE unless endCheck
// later reports a result for that name.
func (vd *verdict) expect(name string) { vd.endCheck(name, errors.New(runs.NotReached)) }

// endCheck records the result of a check, and replaces any earlier one. The check has passed if err
// is nil, has failed if err wraps ErrViolated, and was not exercised if err is an Inapplicable. Any
// other error is the reason why it has not finished.
func (vd *verdict) endCheck(name string, err error) {
	c := dueCheck(name, err)
	if i := slices.IndexFunc(vd.due, func(old checker.DueCheck) bool { return old.Name == name }); i >= 0 {
		vd.due[i] = c
	} else {
		vd.due = append(vd.due, c)
	}
}

// dueCheck returns the record of a check with the given result.
func dueCheck(name string, err error) checker.DueCheck {
	if err == nil {
		return checker.DueCheck{Name: name, State: checker.Passed}
	}
	if errors.Is(err, ErrViolated) {
		return checker.DueCheck{Name: name, State: checker.Violated}
	}
	if _, ok := errors.AsType[Inapplicable](err); ok {
		return checker.DueCheck{Name: name, State: checker.NotExercised, Reason: err.Error()}
	}
	return checker.DueCheck{Name: name, State: checker.Unfinished, Reason: err.Error()}
}

// endHistoryCheck records the result of the checkers of the histories.
func (vd *verdict) endHistoryCheck(r checker.Result) {
	var err error
	switch r.Verdict {
	case checker.FAIL:
		err = ErrViolated
	case checker.INCONCLUSIVE:
		err = errors.New(strings.Join(r.Reasons, "; "))
	}
	vd.endCheck(historyCheck, err)
}

// requireChecks makes the run INCONCLUSIVE if a check is unfinished. A failure or an internal error
// needs no further reasons, because it ends most checks.
func (vd *verdict) requireChecks() {
	if vd.worst == checker.FAIL || vd.kind == known.KindInternal {
		return
	}
	var unreached []string
	for _, c := range vd.due {
		switch {
		case c.State != checker.Unfinished:
		case c.Name == historyCheck && vd.worst != checker.OK: // the checker has given its reasons
		case c.Reason == runs.NotReached:
			unreached = append(unreached, c.Name)
		default:
			vd.markInconclusive(known.KindUnchecked, fmt.Errorf("%s: %s", c.Name, c.Reason))
		}
	}
	// These are usually a consequence of an earlier reason.
	if len(unreached) > 0 && vd.worst == checker.OK {
		vd.markInconclusive(known.KindUnchecked, fmt.Errorf("%s: %s", strings.Join(unreached, ", "), runs.NotReached))
	}
}
