package checker

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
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
