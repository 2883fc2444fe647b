package etcd

import (
	"math"
	"slices"
	"sync"
)

// claim states that an object exists, or that it does not.
type claim struct {
	// object is a name such as "lease 1" or "role reader of user guest".
	object string
	// exists is false for the claim that the object is absent.
	exists bool
}

// not returns the opposite claim.
func (c claim) not() claim { return claim{object: c.object, exists: !c.exists} }

// ledger decides which claims a call can truthfully make, given the other calls. It is safe for
// concurrent use.
//
// It has one rule, which follows from linearizability. If a call has established a claim, a call
// that begins after its end cannot observe the opposite, unless some call with that opposite effect
// had not ended when the first one began. A call of unknown outcome never ends.
type ledger struct {
	// mu guards the fields below and those of the entries.
	mu sync.Mutex
	// clock orders the beginnings and ends of calls.
	clock int64
	// witnesses holds, for each claim, the calls that have established it, in the order of their ends.
	witnesses map[claim][]*entry
	// causes holds, for each claim, the calls that may have made it true.
	causes map[claim][]*entry
}

// entry is a call in a ledger.
type entry struct {
	// description identifies the call in failures.
	description string
	// effects holds the claims that the call makes true if it succeeds.
	effects []claim
	// began is the time at which the call began.
	began int64
	// ended is the time after which the call cannot take effect. It is 0 for a rejected call.
	ended int64
	// responded is the time of the response, if the call is a witness.
	responded int64
	// term is the Raft term in the response, or 0 if that is unknown.
	term uint64
}

// newLedger returns a ledger in which the given claims hold.
func newLedger(initial []claim) *ledger {
	l := &ledger{witnesses: map[claim][]*entry{}, causes: map[claim][]*entry{}}
	l.succeed(l.begin("the setup", initial), 0 /* term */, nil /* observed */)
	return l
}

// begin records a call that is about to be sent.
func (l *ledger) begin(description string, effects []claim) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock++
	e := &entry{description: description, effects: effects, began: l.clock, ended: math.MaxInt64}
	for _, c := range effects {
		l.causes[c] = append(l.causes[c], e)
	}
	return e
}

// succeed records that a call has observed some claims, and has then had its effects.
func (l *ledger) succeed(e *entry, term uint64, observed []claim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.witnessLocked(e, slices.Concat(observed, e.effects))
	e.ended = e.responded
	e.term = term
}

// reject records that a call has observed some claims, and has had no effect.
func (l *ledger) reject(e *entry, observed []claim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.witnessLocked(e, observed)
	e.ended = 0
}

// witnessLocked records that each of the claims held at some time during a call.
func (l *ledger) witnessLocked(e *entry, claims []claim) {
	l.clock++
	e.responded = l.clock
	for _, c := range claims {
		l.witnesses[c] = append(l.witnesses[c], e)
	}
}

// refute returns an earlier call that proves c false throughout the call e, or nil.
func (l *ledger) refute(e *entry, c claim) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	var lastCause int64
	for _, cause := range l.causes[c] {
		if cause != e {
			lastCause = max(lastCause, cause.ended)
		}
	}
	for _, witness := range l.witnesses[c.not()] {
		if lastCause < witness.began && witness.responded < e.began {
			return witness
		}
	}
	return nil
}

// areCertain reports whether all claims are known to hold now.
func (l *ledger) areCertain(claims []claim) bool {
	now := l.begin("", nil)
	return !slices.ContainsFunc(claims, func(c claim) bool { return l.refute(now, c.not()) == nil })
}
