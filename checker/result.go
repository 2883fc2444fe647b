package checker

import (
	"fmt"
	"time"

	"ordeal/world"
)

// Verdict is what a check came to.
type Verdict string

// The verdicts, from best to worst.
const (
	// OK: judged, and nothing wrong.
	OK Verdict = "OK"
	// INCONCLUSIVE: nothing wrong, but the run did not try what it should have tried.
	INCONCLUSIVE Verdict = "INCONCLUSIVE"
	// UNKNOWN: it could not be judged.
	UNKNOWN Verdict = "UNKNOWN"
	// FAIL: a violation was found.
	FAIL Verdict = "FAIL"
)

func (v Verdict) rank() int {
	for i, known := range [...]Verdict{OK, INCONCLUSIVE, UNKNOWN, FAIL} {
		if v == known {
			return i
		}
	}
	panic(fmt.Sprintf("no verdict: %q", v))
}

// CompareWorst sorts verdicts, the worst first.
func CompareWorst(a, b Verdict) int { return b.rank() - a.rank() }

// Worst returns the worse of two verdicts.
func Worst(a, b Verdict) Verdict {
	if a.rank() >= b.rank() {
		return a
	}
	return b
}

// Violation is a broken promise with its evidence.
type Violation struct {
	// Check names the promise: "linearizability", "two leaders in one term".
	Check string `json:"check"`
	// Headline says in one line what happened, in the words of the field: "Stale read: store 4 answered from term 5
	// after store 2 had acknowledged a delete in term 6". Anomaly is the name at its beginning. Both are "" where nobody
	// has looked for it.
	Headline string `json:"headline,omitempty"`
	Anomaly  string `json:"anomaly,omitempty"`
	// Promise and Follows are those of the violated Property; Promise is "" if it is not known.
	Promise string `json:"promise,omitempty"`
	Follows bool   `json:"-"`
	// Events are the two or three things that broke it, in their order.
	Events []Event `json:"events,omitempty"`
	// Key is the key concerned, empty for an invariant of the store.
	Key string `json:"key,omitempty"`
	// Message says in plain words what happened.
	Message string `json:"message"`
	// At is when an invariant was seen to be broken, on the clock of the world; 0 if nobody keeps time, and where Ops
	// tell.
	At world.Time `json:"-"`
	// Ops is a set of operations, as small as could be made, that no order explains. Those of an invariant are empty.
	Ops []Op `json:"ops,omitempty"`
	// Notes says of each of Ops which part of it matters, where that is not all of it.
	Notes []string `json:"notes,omitempty"`
	// Wrong is the ID of the one of Ops that had the first wrong answer, if it is known which, and Count how many there
	// were on this key, if that is known. The first violation of an invariant has the number of all in Count.
	Wrong int `json:"wrong,omitempty"`
	Count int `json:"count,omitempty"`
	// Arrows say which of Ops must come before which, where that is a circle.
	Arrows []Arrow `json:"arrows,omitempty"`
	// Picture is porcupine's drawing of Ops: a whole HTML page, or nil.
	Picture []byte `json:"-"`
}

// Arrow says that one operation must come before another one; both are places in Violation.Ops.
type Arrow struct {
	From int `json:"from"`
	To   int `json:"to"`
	// Why says so in a few words: "did not see".
	Why string `json:"why"`
}

// Options configures Check.
type Options struct {
	// Engine judges the keys; "" is Auto.
	Engine Engine
	// KeyTimeout bounds each of porcupine's searches for an order of one key's operations, in wall-clock time. 0 is
	// DefaultKeyTimeout. A key that takes longer makes the verdict UNKNOWN. Other engines have bounds of their own.
	KeyTimeout time.Duration
	// Repeats says that values may be written more than once to a key, as in histories from elsewhere. What else counts
	// on unique values is left out then: engine Auto or Frontier or Porcupine searches for an order. Without it, a key
	// with such a value is UNKNOWN unless it fails, since a workload of ours that repeats itself is broken.
	Repeats bool
	// Reads is how much is demanded of reads; "" is as much as of writes: that they are linearizable. Engine does not
	// matter for less.
	Reads Reads
	// Parallel does n pieces of work, in any order and several at a time if it likes. Every goroutine that takes part
	// calls worker once and does its pieces with what that returns. nil does one piece after the other.
	Parallel func(n int, worker func() (do func(i int)))
}

// work does n pieces of work, with o.Parallel if it is set.
func (o *Options) work(n int, worker func() (do func(i int))) {
	if o.Parallel != nil {
		o.Parallel(n, worker)
		return
	}
	do := worker()
	for i := range n {
		do(i)
	}
}

// DefaultKeyTimeout is the default of Options.KeyTimeout.
const DefaultKeyTimeout = 10 * time.Second

// Result is what a check found.
type Result struct {
	Verdict Verdict
	// Reasons says in plain words why the verdict is not OK.
	Reasons []string
	// Violations is sorted, the smallest evidence first, and holds at most violationsMax.
	Violations []Violation
	// KeysChecked is the number of keys that were judged.
	KeysChecked int
	// OpsChecked is the number of operations that had a say: those that were ok, and writes of unknown outcome.
	OpsChecked int
}

// Lower makes the verdict v, if that is worse, and adds a reason for it.
func (r *Result) Lower(v Verdict, format string, args ...any) {
	r.Verdict = Worst(r.Verdict, v)
	r.Reasons = append(r.Reasons, fmt.Sprintf(format, args...))
}
