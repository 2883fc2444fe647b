package syscall

import _ "unsafe" // for go:linkname

// The functions without a body are implemented and documented in the overlay of package runtime.

//go:linkname simSetStandalone runtime.simSetStandalone
func simSetStandalone()

//go:linkname simSpend runtime.simSpend
func simSpend(ns int64)

//go:linkname simLacks runtime.simLacks
func simLacks(feature, symptom string)

//go:linkname simLacksFile runtime.simLacksFile
func simLacksFile(path string)

//go:linkname simListStalls runtime.simListStalls
func simListStalls(data []byte)

//go:linkname simRefuse runtime.simRefuse
func simRefuse(feature string)

//go:linkname simRefuseSharedFile runtime.simRefuseSharedFile
func simRefuseSharedFile(path string)

// SimLacks is simLacks for other packages.
func SimLacks(feature, symptom string) { simLacks(feature, symptom) }

// SimStartsProgram is called before a program is started. The search for that program may already have failed,
// in which case no system call follows.
func SimStartsProgram() {
	if simStandalone {
		simRefuse("starting another program (os/exec)")
	}
}

// SimOpens is called before a file is opened.
func SimOpens(path string) {
	if simStandalone && simHidden(path) {
		simLacksFile(path)
	}
}

var (
	// simStandalone is set for a process with a simproc.Standalone.
	simStandalone bool
	// simOwnDir is the prefix of the paths that the process may change. It is "" if it may change all.
	simOwnDir string
)

// The simulated time that the operations of a standalone process take, in nanoseconds.
const (
	simCallCost = 4_000
	// simNameCost is added for an operation that changes a directory.
	simNameCost = 100_000
	// A sync takes from simQuickSyncMin to simQuickSyncMax, as on a solid-state disk.
	simQuickSyncMin = 400_000
	simQuickSyncMax = 1_000_000
)

// simLoadStandalone parses SIM_STANDALONE, which has a digit and a directory. The digit is 1 if the
// process is confined to that directory.
func simLoadStandalone() {
	setting, _ := Getenv("SIM_STANDALONE")
	if setting == "" {
		return
	}
	simStandalone = true
	simSetStandalone()
	simKeptFile = "" // no process follows
	if setting[0] == '1' {
		simOwnDir = setting[1:]
	}
}

// simBeforeChangeOf ends the process unless it may change a path.
func simBeforeChangeOf(path string) {
	if path != "" && path[:min(len(path), len(simOwnDir))] != simOwnDir {
		simRefuseSharedFile(path)
	}
}

// simBeforeNameChange is called before a name that is relative to dir is created, removed or renamed.
func simBeforeNameChange(dir int, name *byte) {
	if simStandalone {
		simSpend(simNameCost)
		simHold(true)
		simBeforeChangeOf(simResolve(dir, name))
		simHold(false)
	}
}
