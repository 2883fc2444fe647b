// Package mutant enables the mutant that the environment variable MUTANT selects. If MUTANT_LOG names a
// file, it appends the ID of each mutant that would have changed the execution.
package mutant

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync"
)

var (
	// enabled is the ID of the selected mutant. Command mutate sets MUTANT either to a number or not at
	// all, and the error for an unset variable yields 0, which no mutant has.
	enabled, _ = strconv.Atoi(os.Getenv("MUTANT"))
	// logFile is nil without MUTANT_LOG.
	logFile = openLog(os.Getenv("MUTANT_LOG"))
	// logged is the set of the IDs in logFile.
	logged sync.Map
)

// openLog opens the log, or returns nil if path is "". It panics after an error, because the test
// would otherwise seem to reach no mutant.
func openLog(path string) *os.File {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil && path != "" {
		panic(err)
	}
	return f
}

// Keeps reports whether the statement of a mutant is executed.
func Keeps(id int) bool {
	if logFile != nil {
		if _, found := logged.LoadOrStore(id, true); !found {
			fmt.Fprintln(logFile, id)
		}
	}
	return id != enabled
}

// Condition returns the value of a condition, unless the mutant is enabled that makes it always true, or
// always false.
func Condition(alwaysTrue, alwaysFalse int, value bool) bool {
	if value {
		return Keeps(alwaysFalse)
	}
	return !Keeps(alwaysTrue)
}

// Compare returns the result of a comparison, whose operator is "<", "<=", ">" or ">=". If its mutant
// is enabled, the result for equal operands is the opposite.
func Compare[T cmp.Ordered](id int, a T, operator string, b T) bool {
	if a == b {
		includesBound := operator == "<=" || operator == ">="
		return includesBound == Keeps(id)
	}
	if operator == "<" || operator == "<=" {
		return a < b
	}
	return a > b
}
