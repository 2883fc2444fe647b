package checker

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"ordeal/world"
)

// A failed operation constrains nothing, so a history in which nearly everything has failed is valid
// whatever the system does. A missing table or a wrong password produces such a history.

// Errors with which a test ends an operation on purpose. They indicate no problem with the system or its
// client, and [Successes] does not count their operations.
var (
	// ErrUnconfirmed is the result of a write that was sent, but that the server never confirms. Its
	// outcome is unknown.
	ErrUnconfirmed = errors.New("sent without confirmation")
	// ErrClientCrashed is the error of a transaction whose client the test has crashed, so that other
	// clients find its locks.
	ErrClientCrashed = errors.New("client crashed")
	// ErrWithheld is the error of a request that the test did not send, so that a part of the system stays
	// idle.
	ErrWithheld = errors.New("not sent: the test keeps this key range cold")
)

const (
	// Too few reads have succeeded if fewer than one in successOdds did, of at least attemptsMin. The same
	// holds for writes.
	successOdds = 20
	attemptsMin = 20
	// successesEnough suffices in any case. A client that retries without a pause fails very often in a
	// short outage.
	successesEnough = 1000
)

// MostFailed begins the result of [Successes.Warning].
const MostFailed = "most operations failed, so little was tested"

// Successes counts the operations of one or more histories that have succeeded, to tell whether their
// check means anything. The zero value has no operations.
type Successes struct {
	all, reads, writes attempts
	// endsWithCollection is set if a read of a whole set, list or queue has followed the last write. It
	// tests all writes, however many other reads have failed.
	endsWithCollection bool
}

// attempts counts operations.
type attempts struct {
	succeeded int
	// errs holds the error of each operation that has failed or has an unknown outcome.
	errs []string
}

// total returns the number of operations.
func (a attempts) total() int { return a.succeeded + len(a.errs) }

// AddHistory counts the operations of h, except refusals that the state of their object explains, such as
// attempts to acquire a lock that is taken.
func (s *Successes) AddHistory(h Operations) {
	explained := explainedRefusals(h)
	for i, o := range Each(h) {
		if o.Client == Start || explained[i] {
			continue
		}
		reads := !o.Kind.Writes() || o.Kind.onlyReceives()
		s.Add(reads, !reads && !o.Kind.onlyRemoves(), o.Outcome, o.Err)
		if o.Outcome == Ok && (o.Kind == Get || o.Kind == Drain) && len(o.Items) > 0 {
			s.endsWithCollection = true
		} else if o.Outcome == Ok && !reads {
			s.endsWithCollection = false
		}
	}
}

// onlyReceives reports whether an operation of an object returns data, and adds none.
func (k OpKind) onlyReceives() bool {
	return k == Dequeue || k == Pop || k == Drain || k == Poll || k == Notify
}

// onlyRemoves reports whether a write stores nothing. It may succeed although nothing can be stored.
func (k OpKind) onlyRemoves() bool { return k == Delete || k == CAD || k == Remove || k == Release }

// Add counts one operation or transaction, which may both read and write. errText is its error, and may
// be "".
func (s *Successes) Add(reads, writes bool, outcome Outcome, errText string) {
	s.all.add(outcome, errText)
	if reads {
		s.reads.add(outcome, errText)
	}
	if writes {
		s.writes.add(outcome, errText)
	}
}

// add counts an operation, unless the test itself has made it fail.
func (a *attempts) add(outcome Outcome, errText string) {
	switch {
	case outcome == Ok:
		a.succeeded++
	case !isIntended(errText):
		a.errs = append(a.errs, errText)
	}
}

// isIntended reports whether the test itself has caused an error.
func isIntended(errText string) bool {
	return errText == ErrUnconfirmed.Error() || errText == ErrClientCrashed.Error() ||
		strings.Contains(errText, ErrWithheld.Error())
}

// CheckEnough returns an error if almost none of the writes have succeeded, or almost none of the reads.
// That means fewer than 5% of at least 20, and fewer than 1,000. Such a history is INCONCLUSIVE unless it
// has a violation.
func (s *Successes) CheckEnough() error {
	if err := s.writes.checkEnough("writes"); err != nil || s.endsWithCollection {
		return err
	}
	return s.reads.checkEnough("reads")
}

// checkEnough implements Successes.CheckEnough for the operations with the given name.
func (a attempts) checkEnough(name string) error {
	if a.total() < attemptsMin || a.succeeded*successOdds >= a.total() || a.succeeded >= successesEnough {
		return nil
	}
	return fmt.Errorf("only %d of %d %s succeeded%s", a.succeeded, a.total(), name,
		describeErrors("; the others ended", a.errs))
}

// Warning returns a warning if more than half of the operations have not succeeded, and otherwise "".
func (s *Successes) Warning() string {
	errs := s.all.errs
	total := s.all.total()
	if 2*len(errs) <= total {
		return ""
	}
	return fmt.Sprintf("%s: %d of %d%s", MostFailed, len(errs), total, describeErrors(",", errs))
}

// describeErrors returns a phrase with the most frequent error after the prefix, or "" if that error has
// no text.
func describeErrors(prefix string, errs []string) string {
	example := MostFrequent(errs)
	if example == "" {
		return ""
	}
	return fmt.Sprintf("%s most often with %.200q", prefix, example)
}

// digits matches the parts of an error that vary between occurrences, such as ports.
var digits = regexp.MustCompile(`\d+`)

// MostFrequent returns an example of the most frequent of the errors, or "" if there are none. Errors that
// differ only in numbers count as the same.
func MostFrequent(errs []string) (example string) {
	counts := map[string]int{}
	highest := 0
	for _, text := range errs {
		pattern := digits.ReplaceAllString(text, "")
		counts[pattern]++
		if counts[pattern] > highest {
			highest = counts[pattern]
			example = text
		}
	}
	return example
}

// Many tools record a lock that is taken, an empty queue and a mismatch of a compare-and-swap as failures.
// A correct system may refuse most such operations, so they do not show that it is unavailable. That
// excuse needs evidence too: the other operations on the object must be able to explain the refusal.

// isRefusal reports whether o may have failed only because of the state of its object.
func isRefusal(o *Op) bool {
	switch o.Kind {
	case Acquire: // a client may wait for the lock until it times out
		return o.Outcome != Ok
	case Dequeue, Pop:
		return o.Outcome == Failed
	case CAS, CAD:
		return o.Outcome == Failed && o.Err == ""
	}
	return false
}

// likelyState is the state of an object if its operations took effect in the order of their invocations.
type likelyState struct {
	// count is the number of the holders of a lock, or of the elements of a queue.
	count int
	// value is that of a register. It is nil if the register is absent, or has not been written.
	value *string
	// changedUntil is the latest return of a successful change.
	changedUntil world.Time
	// suspects lists the unexplained refusals since the latest such change was invoked.
	suspects []suspect
}

// suspect identifies a refusal that a concurrent change may still explain.
type suspect struct {
	index    int
	returned world.Time
}

// explains reports whether the state explains a refusal.
func (s *likelyState) explains(o *Op) bool {
	switch {
	case o.Invoke < s.changedUntil:
		return true
	case o.Kind == Acquire:
		return s.count > 0
	case o.Kind == Dequeue || o.Kind == Pop:
		return s.count <= 0
	}
	return s.value == nil || o.Expect == nil || *s.value != *o.Expect
}

// apply updates the state, and reports whether o has certainly changed it.
func (s *likelyState) apply(o *Op) (changed bool) {
	switch {
	case o.Kind == Dequeue || o.Kind == Pop: // even one with an unknown outcome may have taken an element
		s.count = max(0, s.count-1)
	case o.Outcome != Ok:
	case o.Kind == Acquire || o.Kind == Enqueue || o.Kind == Push:
		s.count++
	case o.Kind == Release || o.Kind == Drain:
		s.count = 0
	case o.Kind == Put || (o.Kind == CAS && o.Swapped):
		s.value = new(o.Value)
	case o.Kind == Delete || (o.Kind == CAD && o.Swapped):
		s.value = nil
	default:
		return false
	}
	return o.Outcome == Ok
}

// explainedRefusals returns the set of the indexes of the refusals in h that need no other cause than the
// state of their object. It errs in their favor.
func explainedRefusals(h Operations) map[int]bool {
	states := map[string]*likelyState{}
	explained := map[int]bool{}
	for i, o := range Each(h) {
		s := states[o.Key]
		if s == nil {
			s = &likelyState{changedUntil: Beginning}
			states[o.Key] = s
		}
		switch {
		case isRefusal(o) && s.explains(o):
			explained[i] = true
		case isRefusal(o):
			s.suspects = append(s.suspects, suspect{index: i, returned: o.Return})
		case s.apply(o):
			for _, earlier := range s.suspects {
				explained[earlier.index] = earlier.returned != Never && earlier.returned > o.Invoke
			}
			s.suspects = nil
			s.changedUntil = max(s.changedUntil, o.Return)
		}
	}
	return explained
}
