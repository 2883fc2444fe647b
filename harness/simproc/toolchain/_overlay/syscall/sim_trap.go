package syscall

// A trap crashes the process immediately before or after a file operation. See simproc.Trap.

// File operations, in the order of the bits of simproc.FileOps.
const (
	simOpSync = iota
	simOpRename
	simOpRemove
	simOpCreate
	simOpTruncate
	simOpWrite
)

// simOpNames holds the start of the description of each operation, which the path completes.
var simOpNames = [...]string{"sync of ", "rename to ", "removal of ", "creation of ", "truncation of ", "write to "}

// simTrap is the data of the latest simTrapIs packet. No operation matches if ops is 0.
var simTrap struct {
	ops       byte
	cutsPower bool
	odds      uint64
	interval  int64
	words     string // each word ends in a zero byte
}

// simLastOps holds the time of the latest operation of each kind, by hash.
var simLastOps [1 << 10]int64

// simSetTrap decodes the data of a simTrapIs packet, which simproc.Node.SetTrap encodes.
func simSetTrap(b []byte) {
	t := &simTrap
	t.ops, t.cutsPower, t.odds, t.interval, t.words = b[0], b[1] != 0,
		simGet64(b[2:]), int64(simGet64(b[10:])), string(b[18:])
}

// simBefore is called before a file operation, and may crash the process. The caller must pass the
// result to simAfter once the operation is complete.
//
// If the operation triggers the trap, it is equally likely to crash before and after. The result is
// then the operation's description, and otherwise "". Callers use:
//
//	defer simAfter(simBefore(simOpWrite, path))
func simBefore(op int, path string) (after string) {
	kind := uint(op)
	for _, c := range []byte(path) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') { // numbered files are of one kind
			kind = kind*31 + uint(c)
		}
	}
	t, last := &simTrap, &simLastOps[kind%uint(len(simLastOps))]
	idle := simNow() - *last
	*last = simNow()

	// The operation must match the trap and beat its odds. Within the interval, it then triggers
	// with a probability of idle/interval.
	if t.ops&(1<<op) == 0 || !simHasWord(path, t.words) || simDraw()%t.odds != 0 ||
		(idle < t.interval && int64(simDraw()%uint64(t.interval)) >= idle) {
		return ""
	}

	simHold(true) // a delay here would let other goroutines see the caller's state
	defer simHold(false)
	if simDraw()%2 == 0 {
		simSpring("before the ", simOpNames[op]+path)
	}
	return simOpNames[op] + path
}

// simAfter crashes the process if simBefore has selected the operation and the trap is still set.
func simAfter(operation string) {
	if operation != "" && simTrap.ops != 0 {
		simSpring("after the ", operation)
	}
}

// simHasWord reports whether there are no words, or the base name of path contains one in any case.
func simHasWord(path, words string) bool {
	for at := len(path) - 1; at >= 0 && path[at] != '/'; at-- {
		// Compare each word with the path from at on. Setting bit 0x20 makes a letter lowercase.
		for i := 0; i < len(words); i++ {
			for n := at; words[i] != 0 && n < len(path) && path[n]|0x20 == words[i]|0x20; n++ {
				i++
			}
			if words[i] == 0 {
				return true
			}
			for words[i] != 0 { // skip to the next word
				i++
			}
		}
	}
	return words == ""
}

// simSpring reports where the trap has triggered, and crashes the process in the middle of its
// turn.
func simSpring(phase, operation string) {
	simHold(true)
	simSend(simTrapped, 0, 0, simAddress{ip: SimIP}, 0, []byte(phase+operation))
	if simTrap.cutsPower {
		simCrash()
	}
	simEnd()
	Exit(simExitKilled)
}
