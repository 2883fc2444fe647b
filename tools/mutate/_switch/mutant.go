// Package mutant enables the mutant that the environment variable MUTANT selects. If MUTANT_LOG names a
// file, it appends the ID of each mutant that would have changed the execution.
package mutant

import (
	"fmt"
	"os"
	"strconv"
	"sync"
)

var (
	enabled, _ = strconv.Atoi(os.Getenv("MUTANT"))
	// logFile is nil without MUTANT_LOG.
	logFile, _ = os.OpenFile(os.Getenv("MUTANT_LOG"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	// logged is the set of the IDs in logFile.
	logged sync.Map
)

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
