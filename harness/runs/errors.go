package runs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/secret"
	"ordeal/world"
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

// An error of Ordeal itself is no evidence against the system under test, and the next seed may
// well avoid it. The Runner therefore turns it into an INCONCLUSIVE run with known.KindInternal,
// which keeps its directory. This covers panics, the errors of an Executor, and the death of its
// processes.

// InternalAdvice tells the user what to do about an internal error.
const InternalAdvice = "this is a bug in Ordeal or in an adapter, not in the system under test; " +
	"please report it to Ordeal's issue tracker, with the files of the run and the output of `ordeal -version`"

// isInternal reports whether the error of a run is Ordeal's own. The other errors would recur in
// each further run: usage errors, cancellation, and a full disk.
func isInternal(ctx context.Context, err error) bool {
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, errInterrupted) || IsDiskFull(err):
		return false
	case errors.Is(err, ErrInternal):
		return true
	}
	return !IsUsage(err)
}

// recordInternal records the run c, which has ended with an internal error, and adds the whole
// error to its CrashFile. s is the summary that the run has produced nevertheless, or nil. A
// violation in s remains a failure.
func (r Runner) recordInternal(c Config, s *Summary, cause error) (_ *Summary, err error) {
	defer RecoverInternal(&err) // the cause may be a panic in Record
	reason, _, _ := strings.Cut(cause.Error(), "\n")
	if !strings.Contains(reason, known.KindInternal) {
		reason = known.KindInternal + ": " + reason
	}
	if s == nil {
		s = &Summary{Faults: []world.FaultRecord{}}
	}
	if s.Verdict == checker.FAIL {
		s.Warnings = append(s.Warnings, reason+"; "+InternalAdvice)
	} else {
		s.Verdict = checker.INCONCLUSIVE
		s.Kind = known.KindInternal
		s.Reasons = slices.Insert(s.Reasons, 0, reason)
		s.Stack = cause.Error()
	}

	if c.Out != "" {
		if err := os.MkdirAll(c.Out, 0o755); err != nil {
			return nil, errors.Join(cause, err)
		}
		earlier, _ := os.ReadFile(filepath.Join(c.Out, CrashFile)) // most runs have none
		if err := c.WriteFile(CrashFile, string(earlier)+secret.Text(cause.Error())+"\n"); err != nil {
			return nil, errors.Join(cause, err)
		}
	}
	return s, r.Record(c, s)
}
