package runtime

import (
	"internal/stringslite"
	"unsafe"
)

// The inherited variables of a standalone process precede simOwnMarker in its real environment. The runtime does not
// copy them to the heap, so they cannot affect a run until the program asks for them.

// simOwnMarker must match simproc's ownMarker.
const simOwnMarker = "SIM_OWN="

// simInheritedCount is the number of those variables.
var simInheritedCount int32

// simRealVariable returns an element of the real environment, or "" after the last one. It does not allocate.
func simRealVariable(index int32) string {
	p := argv_index(argv, argc+1+index)
	return unsafe.String(p, findnull(p))
}

// simCountInherited sets and returns simInheritedCount.
func simCountInherited() int32 {
	for i := int32(0); simOn && simRealVariable(i) != ""; i++ {
		if simRealVariable(i) == simOwnMarker {
			simInheritedCount = i
		}
	}
	return simInheritedCount
}

// simInherited returns an inherited variable as NAME=value, and its name. Both are "" after the last one.
func simInherited(index int) (name, variable string) {
	if index < int(simInheritedCount) {
		variable = simRealVariable(int32(index))
		name, _, _ = stringslite.Cut(variable, "=")
	}
	return name, variable
}

// simLooksUp reports the first use of a name that the process may inherit.
func simLooksUp(name string) { simNotice(simNoticeLookedUp, name, "") }
