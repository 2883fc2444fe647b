package harness

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// usageError is an error in the command line or in a Config.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Usagef is fmt.Errorf for a usage error: one line with the problem and the valid values.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// IsUsage reports whether err is, or wraps, a usage error. Commands exit with code 2 for such an
// error, and the run has no verdict.
func IsUsage(err error) bool { return errors.As(err, &usageError{}) }

// plainWord matches text that a shell takes literally.
var plainWord = regexp.MustCompile(`^[\w/.+:@%,=-]+$`)

// ShellQuote quotes text for a POSIX shell, if necessary.
func ShellQuote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
