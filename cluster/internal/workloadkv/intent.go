package workloadkv

import (
	"errors"

	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// Intent marks the failures that the test has caused on purpose, so that they count as no outage.
type Intent struct {
	// withheld is set once a call of the current operation has not been sent.
	withheld bool
}

// NoteWithheld notes that the test has kept a call of the current operation from being sent.
func (in *Intent) NoteWithheld() { in.withheld = true }

// explain ends an operation. It returns its error, which also wraps the intended cause if there is
// one.
func (in *Intent) explain(err error) error {
	withheld := in.withheld
	in.withheld = false
	switch {
	case errors.Is(err, kvclient.ErrClientCrashed):
		return intendedError{error: err, cause: workloads.ErrClientCrashed}
	case err != nil && withheld:
		return intendedError{error: err, cause: workloads.ErrWithheld}
	}
	return err
}

// intendedError adds a cause to an error, and keeps its text.
type intendedError struct {
	error
	cause error
}

// Unwrap returns the error and its cause.
func (e intendedError) Unwrap() []error { return []error{e.error, e.cause} }
