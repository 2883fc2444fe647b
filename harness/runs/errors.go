package runs

import (
	"errors"
	"fmt"
	"runtime/debug"

	"ordeal/harness/known"
)

// ErrInternal is wrapped by errors that report a bug in Ordeal itself rather than in the system
// under test. Commands exit with ExitInconclusive for it.
var ErrInternal = errors.New(known.KindInternal)

// RecoverInternal turns a panic into an error that wraps ErrInternal and contains the stack. It
// must be deferred directly.
func RecoverInternal(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: panic: %v\n%s", ErrInternal, p, debug.Stack())
	}
}

// usageError is an error in the command line or in a Config.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Usagef is fmt.Errorf for a usage error: one line with the problem and the valid values.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// IsUsage reports whether err is, or wraps, a usage error. Commands exit with code 2 for such an
// error, and the run has no verdict.
func IsUsage(err error) bool { return errors.As(err, &usageError{}) }
