package simtest

// Names of procs. A proc's random numbers depend on its name, so another name would make every run another one.
const (
	pdRotationProc = "office"
	pdObserverProc = "witness"
	garbageProc    = "garbage"
)
