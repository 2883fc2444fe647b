package checker

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/world"
)

// Verdict is the outcome of a check.
type Verdict string

// The verdicts, from best to worst.
const (
	// OK means that the check completed and found no violation.
	OK Verdict = "OK"
	// INCONCLUSIVE means that no violation was found, but that this proves too little: a check could
	// not be completed, or the run did not exercise what it should have. It always has a reason.
	INCONCLUSIVE Verdict = "INCONCLUSIVE"
	// FAIL means that a violation was found.
	FAIL Verdict = "FAIL"
)

// verdicts lists the verdicts from best to worst.
var verdicts = []Verdict{OK, INCONCLUSIVE, FAIL}

// StoredVerdict returns the verdict that a file names. Earlier builds had a fourth verdict, which is
// now a part of INCONCLUSIVE.
func StoredVerdict(name string) Verdict {
	if name == "UNKNOWN" {
		return INCONCLUSIVE
	}
	return Verdict(name)
}

// UnmarshalJSON implements json.Unmarshaler with StoredVerdict. It does not apply to the keys of maps.
func (v *Verdict) UnmarshalJSON(data []byte) error {
	var name string
	err := json.Unmarshal(data, &name)
	*v = StoredVerdict(name)
	return err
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

// Violation is a violated property with its evidence.
type Violation struct {
	// Check names the property or its violation: "linearizability", "two leaders in one term".
	Check string `json:"check"`
	// Headline is a one-line diagnosis: "Stale read: store 4 served a read from term 5 after store
	// 2 had acknowledged a delete in term 6". It is "" if the violation was not diagnosed.
	Headline string `json:"headline,omitempty"`
	// Anomaly is the name at the start of Headline, or "".
	Anomaly string `json:"anomaly,omitempty"`
	// Guarantee is the text of the violated Property, or "" if the property is unknown.
	Guarantee string `json:"guarantee,omitempty"`
	// Follows and Stalls are copied from the violated Property.
	Follows bool `json:"-"`
	Stalls  bool `json:"-"`
	// Events lists the few events that constitute the violation, in order.
	Events []Event `json:"events,omitempty"`
	// Workload names the workload whose clients observed the violation, or is "". The harness sets it.
	Workload string `json:"-"`
	// Key is the key whose history is wrong. It is empty for an invariant of the store.
	Key string `json:"key,omitempty"`
	// Part, which may be "", distinguishes the bugs that violate one property. It names the kind of
	// state that is wrong, such as "members", without anything that varies between runs.
	Part string `json:"part,omitempty"`
	// Message describes the violation.
	Message string `json:"message"`
	// Concerns lists the keys, regions and nodes that have failed, in addition to Key and to those of
	// Ops. [Violation.Objects] returns all of them.
	Concerns world.Objects `json:"concerns,omitzero"`
	// Stack is the stack trace or the last output of a node that has crashed, or "".
	Stack string `json:"stack,omitempty"`
	// At is the time on the world's clock at which an invariant violation was detected. It is 0 if
	// the time is unknown or given by Ops.
	At world.Time `json:"-"`
	// Since is the time at which a lasting condition began, such as an outage that was detected at At.
	// It is 0 for other violations, and if the time is unknown.
	Since world.Time `json:"-"`
	// Ops is a minimized set of operations that has no linearization. It is empty for an invariant.
	Ops []Op `json:"ops,omitempty"`
	// Notes has one entry for each operation in Ops. If only part of an operation matters, its
	// entry describes that part.
	Notes []string `json:"notes,omitempty"`
	// Requests is empty, or has one entry for each operation in Ops. If the operation is only a part
	// of what its client has sent, the entry describes the whole request. The harness sets it.
	Requests []string `json:"requests,omitempty"`
	// Wrong is the ID of the operation with the first wrong response, or 0 if it is unknown.
	Wrong int `json:"wrong,omitempty"`
	// Count is the number of wrong responses on this key, or 0 if it is unknown. In the first
	// violation of an invariant, it is the total number of that invariant's violations.
	Count int `json:"count,omitempty"`
	// Persists is set for the anomaly "lost write or stale read". It is the time from the wrong
	// response to the last one that misses the same write. A lost write stays missing.
	Persists time.Duration `json:"-"`
	// Arrows holds the ordering constraints among Ops if they form a cycle.
	Arrows []Arrow `json:"arrows,omitempty"`
	// Picture is porcupine's visualization of Ops as a complete HTML page, or nil.
	Picture []byte `json:"-"`
}

// Arrow requires one operation to precede another. From and To are indexes into Violation.Ops.
type Arrow struct {
	From int `json:"from"`
	To   int `json:"to"`
	// Why is a short label for the constraint: "did not see".
	Why string `json:"reason"`
}

// Result is the result of a check.
type Result struct {
	Verdict Verdict
	// Reasons explains why the verdict is not OK. It may also hold remarks.
	Reasons []string
	// Violations holds a bounded number of violations, the smallest counterexample first.
	Violations []Violation
	// Undecided reports that a part of the history could not be checked, and may have a violation. An
	// INCONCLUSIVE history without it was checked completely, but contains too little.
	Undecided bool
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
// found a linearization. In that case it marks r as undecided and returns nil.
func (r *Result) Confirm(v *Violation, result porcupine.CheckResult) *Violation {
	switch result {
	case porcupine.Ok:
		r.MarkUndecided(disagreementPrefix+"porcupine found a linearization of this counterexample: %s", v.Message)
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
