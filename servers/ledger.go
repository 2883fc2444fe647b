package servers

import (
	"errors"
	"math"
	"slices"
	"sync"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/workloads"
)

// absenceProperty is the counterpart of harness.ObjectsExist.
var absenceProperty = checker.Property{
	Title: "deleted object used",
	Text:  "No call finds an object whose deletion or absence was known before the call began.",
}

// Claim states that an object exists, or that it does not.
type Claim struct {
	// Object is a name such as "lease 1" or "role reader of user guest".
	Object string
	// Exists is false for the claim that the object is absent.
	Exists bool
}

// Not returns the opposite claim.
func (c Claim) Not() Claim { return Claim{Object: c.Object, Exists: !c.Exists} }

// Ledger checks that the operations of a Generator agree on which objects exist, such as users,
// tables or leases. The generator surrounds each operation with Begin and End. A Ledger is safe for
// concurrent use.
//
// It has one rule, which follows from linearizability. If a call has established a claim, a call
// that begins after its end cannot observe the opposite, unless some call with that opposite effect
// had not ended when the first one began. A call of unknown outcome never ends.
type Ledger struct {
	// mu guards the fields below and the times of the entries.
	mu sync.Mutex
	// clock orders the beginnings and ends of calls.
	clock int64
	// witnesses holds, for each claim, the calls that have established it, in the order of their ends.
	witnesses map[Claim][]*LedgerEntry
	// causes holds, for each claim, the calls that may have made it true.
	causes map[Claim][]*LedgerEntry
}

// LedgerEntry is a call in a Ledger.
type LedgerEntry struct {
	// Description identifies the call in failures.
	Description string
	// Term is the leader's term in the response, or 0 if that is unknown. The ledger only stores it,
	// for rules about calls that a deposed leader may serve. It must not change after End.
	Term uint64

	// effects holds the claims that the call makes true if it succeeds.
	effects []Claim
	// began is the time at which the call began.
	began int64
	// ended is the time after which the call cannot take effect. It is 0 for a rejected call.
	ended int64
	// responded is the time of the response, if the call is a witness.
	responded int64
}

// NewLedger returns a ledger in which the given claims hold. Other objects may or may not exist.
func NewLedger(initial []Claim) *Ledger {
	l := &Ledger{witnesses: map[Claim][]*LedgerEntry{}, causes: map[Claim][]*LedgerEntry{}}
	l.record(l.Begin("the setup", initial), true /* succeeded */, nil /* observed */)
	return l
}

// Begin records a call that is about to be sent. effects holds the claims that the call makes true
// if it succeeds. If it has both a claim and its opposite, either may hold afterward. An entry that
// is never ended stands for something that may happen at any time, such as an expiry.
func (l *Ledger) Begin(description string, effects []Claim) *LedgerEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock++
	e := &LedgerEntry{Description: description, effects: effects, began: l.clock, ended: math.MaxInt64}
	for _, c := range effects {
		l.causes[c] = append(l.causes[c], e)
	}
	return e
}

// End records the outcome of a call, which is an error as Operation.Do returns it. observed holds the
// claims that follow from a success or a rejection, before any effects; only linearizable calls may
// have any. End returns a *checker.Violation if one of them contradicts earlier calls, and otherwise
// nil.
func (l *Ledger) End(e *LedgerEntry, outcome error, observed []Claim) error {
	if outcome != nil && !errors.Is(outcome, workloads.ErrNoEffect) {
		return nil
	}
	l.record(e, outcome == nil, observed)
	for _, seen := range observed {
		if witness := l.Refute(e, seen); witness != nil {
			return witness.Contradiction(e, seen)
		}
	}
	return nil
}

// Contradiction returns the *checker.Violation for a later call that has observed a claim, although
// witness refutes it.
func (witness *LedgerEntry) Contradiction(later *LedgerEntry, seen Claim) error {
	object := phrase.Key(seen.Object)
	if seen.Exists {
		return absenceProperty.Violation("%s found %s, which was absent after %s",
			later.Description, object, witness.Description)
	}
	return harness.ObjectsExist.Violation("%s missed %s, which existed after %s",
		later.Description, object, witness.Description)
}

// record ends a call that has observed some claims, and has then had all of its effects or none.
func (l *Ledger) record(e *LedgerEntry, succeeded bool, observed []Claim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock++
	e.responded = l.clock
	e.ended = 0
	if succeeded {
		e.ended = l.clock
		observed = slices.Concat(observed, e.effects)
	}
	for _, c := range observed {
		l.witnesses[c] = append(l.witnesses[c], e)
	}
}

// Refute returns an earlier call that proves c false throughout the call e, or nil.
func (l *Ledger) Refute(e *LedgerEntry, c Claim) *LedgerEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	var lastCause int64
	for _, cause := range l.causes[c] {
		if cause != e {
			lastCause = max(lastCause, cause.ended)
		}
	}
	for _, witness := range l.witnesses[c.Not()] {
		if lastCause < witness.began && witness.responded < e.began {
			return witness
		}
	}
	return nil
}

// AreCertain reports whether all claims are known to hold now.
func (l *Ledger) AreCertain(claims ...Claim) bool {
	now := l.Begin("", nil)
	return !slices.ContainsFunc(claims, func(c Claim) bool { return l.Refute(now, c.Not()) == nil })
}
