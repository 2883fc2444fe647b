package syscall

import _ "unsafe" // for go:linkname

// An inherited variable enters the environment when the program first uses its name; see
// simproc.Standalone.Inherited. The functions without a body are documented in the overlay of package runtime.

//go:linkname simInherited runtime.simInherited
func simInherited(index int) (name, variable string)

//go:linkname simLooksUp runtime.simLooksUp
func simLooksUp(name string)

// simAllNames stands for the names of all variables. It must match simproc.AllVariables.
const simAllNames = "="

// simUsedNames holds the names that the program has used. envLock guards it.
var simUsedNames = map[string]bool{}

// simIsUsed reports whether the program has used a name. The caller holds envLock.
func simIsUsed(name string) bool { return simUsedNames[name] || simUsedNames[simAllNames] }

// simInherit is called before the program reads or changes a variable, or lists or clears them all.
func simInherit(name string) {
	if !simStandalone {
		return
	}
	copyenv()
	// An exclusive lock for every read would hide races from the detector.
	envLock.RLock()
	isUsed := simIsUsed(name)
	envLock.RUnlock()
	if isUsed {
		return
	}

	envLock.Lock()
	defer envLock.Unlock()
	if _, isOwn := env[name]; !isOwn {
		simLooksUp(name)
	}
	for i := 0; ; i++ {
		other, variable := simInherited(i)
		if variable == "" {
			break
		}
		if (name == other || name == simAllNames) && !simIsUsed(other) {
			env[other] = len(envs)
			envs = append(envs, variable)
		}
	}
	simUsedNames[name] = true
}
