// Package testing is patched to report where a test first fails. Its output does not distinguish a
// failure from a line of the log.
package testing

import (
	"strings"
	"syscall"
	_ "unsafe" // for go:linkname
)

// These functions are implemented and documented in the overlay of package runtime.

//go:linkname simTestStarts runtime.simTestStarts
func simTestStarts(name string)

//go:linkname simTestSkips runtime.simTestSkips
func simTestSkips(name string)

//go:linkname simTestLogs runtime.simTestLogs
func simTestLogs(line string)

//go:linkname simTestFails runtime.simTestFails
func simTestFails(name string)

//go:linkname simHold runtime.simHold
func simHold(held bool)

// simOmitted has the names of the tests and subtests that must not run, each between two spaces. Unlike -test.skip,
// it tells the subtest "a" from its sibling "a/b".
var simOmitted, _ = syscall.Getenv("SIM_OMITTED")

// simOmits reports whether simOmitted has a name.
func simOmits(name string) bool {
	return simOmitted != "" && strings.Contains(simOmitted, " "+name+" ")
}
