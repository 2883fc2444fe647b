package checker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"ordeal/internal/xslices"
)

// Verdict is the outcome of a check.
type Verdict string

// The verdicts, from best to worst.
const (
	// OK means that the check completed and found no violation.
	OK Verdict = "OK"
	// INCONCLUSIVE means that no violation was found, but that this proves too little: a check
	// could not be completed, or the run did not exercise what it should have. It always has a
	// reason.
	INCONCLUSIVE Verdict = "INCONCLUSIVE"
	// FAIL means that a violation was found.
	FAIL Verdict = "FAIL"
)

// verdicts lists the verdicts from best to worst.
var verdicts = []Verdict{OK, INCONCLUSIVE, FAIL}

// StoredVerdict returns the verdict that a file names. Earlier builds had a fourth one, which is now a
// part of INCONCLUSIVE.
func StoredVerdict(stored Verdict) Verdict {
	if stored == "UNKNOWN" {
		return INCONCLUSIVE
	}
	return stored
}

// rank orders verdicts: a worse one has a higher rank.
func (v Verdict) rank() int {
	if i := slices.Index(verdicts, v); i >= 0 {
		return i
	}
	panic(fmt.Sprintf("invalid verdict %q", v))
}

// CompareWorst is a comparison function that sorts verdicts from worst to best. It panics on an
// invalid verdict.
func CompareWorst(a, b Verdict) int { return b.rank() - a.rank() }

// Worst returns the worse of two verdicts. It panics on an invalid verdict.
func Worst(a, b Verdict) Verdict { return slices.MinFunc([]Verdict{a, b}, CompareWorst) }

// Result is the result of a check.
type Result struct {
	Verdict Verdict
	// Reasons explains why the verdict is not OK. It may also hold notes.
	Reasons []string
	// Restated lists those of the reasons that only repeat or count the violations. A caller that shows
	// the violations themselves needs only the others; see [Result.Notes].
	Restated []string
	// Violations holds a bounded number of violations, the smallest counterexample first.
	Violations []Violation
	// Undecided reports that a part of the history could not be checked, and may have a violation.
	// An INCONCLUSIVE history without it was checked completely, but contains too little.
	Undecided bool
	// Unobserved reports that the verdict was lowered for updates that no read has observed; see
	// Options.AllowUnobserved.
	Unobserved bool
	// Abridged reports that Options.AllKeys may add violations or their counterexamples.
	Abridged bool
	// KeysChecked is the number of keys that were checked.
	KeysChecked int
	// OpsChecked is the number of operations that constrain the result: successful operations and
	// writes of unknown outcome.
	OpsChecked int
	// gaveUp reports that a search reached its limits, and might finish within larger ones.
	gaveUp bool
}

// String returns the verdict, and each reason on a line of its own.
func (r Result) String() string {
	return strings.Join(append([]string{string(r.Verdict)}, r.Reasons...), "\n")
}

// Lower sets the verdict to v if v is worse, and appends a formatted reason.
func (r *Result) Lower(v Verdict, format string, args ...any) {
	r.Verdict = Worst(r.Verdict, v)
	r.Reasons = append(r.Reasons, fmt.Sprintf(format, args...))
}

// Fail sets the verdict to FAIL, with a reason that repeats or counts the violations.
func (r *Result) Fail(reason string) {
	r.Lower(FAIL, "%s", reason)
	r.Restated = append(r.Restated, reason)
}

// AddTotal sets the verdict to FAIL, with a reason such as "3 violations in total".
func (r *Result) AddTotal(n int, plural string) { r.Fail(fmt.Sprintf("%d %s in total", n, plural)) }

// Reword replaces the reason that repeats a violation, if there is one, after its text has changed.
func (r *Result) Reword(before, after string) {
	for _, reasons := range [][]string{r.Reasons, r.Restated} {
		if i := slices.Index(reasons, before); i >= 0 {
			reasons[i] = after
		}
	}
}

// Notes returns the reasons that add something to the violations.
func (r Result) Notes() []string {
	return xslices.Filter(r.Reasons, func(reason string) bool { return !slices.Contains(r.Restated, reason) })
}

// MarkUndecided sets Undecided, and lowers the verdict to INCONCLUSIVE with a formatted reason.
func (r *Result) MarkUndecided(format string, args ...any) {
	r.Undecided = true
	r.Lower(INCONCLUSIVE, format, args...)
}

// GiveUp marks r as undecided because a search reached its limits.
func (r *Result) GiveUp(format string, args ...any) {
	r.gaveUp = true
	r.MarkUndecided(format, args...)
}

// failed reports whether r, which may be nil, has a violation.
func (r *Result) failed() bool { return r != nil && len(r.Violations) > 0 }

// disagreementPrefix is the prefix of the reason that is reported when two engines reach different
// verdicts on a key.
const disagreementPrefix = "checkers disagree (this is a bug in one of them): "

// Confirm takes porcupine's result for the counterexample of v. It returns v, unless porcupine
// found a linearization. In that case it marks r as undecided and returns nil. If porcupine timed
// out, it says so in v's message.
func (r *Result) Confirm(v *Violation, result porcupine.CheckResult) *Violation {
	switch result {
	case porcupine.Ok:
		r.MarkUndecided(disagreementPrefix+"porcupine found a linearization of this counterexample: %s",
			v.Message)
		return nil
	case porcupine.Unknown:
		v.Message += "; porcupine timed out while confirming this violation"
	}
	return v
}

// Add lists v in the result of a [KeyCheck]. It does nothing if v is nil.
func (r *Result) Add(v *Violation) {
	if v != nil {
		r.Violations = append(r.Violations, *v)
	}
}
