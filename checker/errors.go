package checker

import (
	"errors"
	"regexp"
)

// Errors with which a test ends an operation on purpose. They indicate no problem with the system
// or its client, and package availability does not count their operations.
var (
	// ErrUnconfirmed is the result of a write that was sent, but that the server never confirms.
	// Its outcome is unknown.
	ErrUnconfirmed = errors.New("sent without confirmation")
	// ErrClientCrashed is the error of a transaction whose client the test has crashed, so that
	// other clients find its locks.
	ErrClientCrashed = errors.New("client crashed")
	// ErrWithheld is the error of a request that the test did not send, so that a part of the
	// system stays idle.
	ErrWithheld = errors.New("not sent: the test keeps this key range cold")
)

// ErrKind is the kind of an error that is not an ordinary failure of the system. It is "" for all
// others.
type ErrKind string

// The kinds of errors. Files of histories store these values.
const (
	// Unconfirmed is the kind of ErrUnconfirmed.
	Unconfirmed ErrKind = "unconfirmed"
	// NoUpdates marks an update that failed because the client does not support updates.
	NoUpdates ErrKind = "no-updates"
	// Unsupported marks a request that the client or the system does not support.
	Unsupported ErrKind = "unsupported"
	// Withheld marks a request that the test has not sent, or has abandoned, on purpose.
	Withheld ErrKind = "withheld"
	// Declined marks a request that the system has evaluated, and has rightly not performed, such
	// as a read of a compacted revision.
	Declined ErrKind = "declined"
)

// digits matches the parts of an error that vary between occurrences, such as ports.
var digits = regexp.MustCompile(`\d+`)

// MostFrequent returns an example of the most frequent of the errors, or "" if there are none.
// Errors that differ only in numbers count as the same.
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
