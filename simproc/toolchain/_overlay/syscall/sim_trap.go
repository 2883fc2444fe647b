package syscall

// A trap crashes the process immediately before or after a file operation, or holds a goroutine after
// one. A second trap makes an operation fail; see sim_errors.go. See simproc.Trap for both.

// File operations, in the order of the bits of simproc.FileOps.
const (
	simOpSync = iota
	simOpRename
	simOpRemove
	simOpCreate
	simOpTruncate
	simOpWrite
	simOpRead
	simOpOpen
)

// simOpNames holds the start of the description of each operation, which the path completes.
var simOpNames = [...]string{
	"sync of ", "rename to ", "removal of ", "creation of ", "truncation of ", "write to ", "read of ", "opening of ",
}

// simTrap is the data of the latest simTrapIs packet.
var simTrap simTrapData

// simTrapData is a simproc.Trap. No operation matches if ops is 0.
type simTrapData struct {
	ops       byte
	cutsPower bool
	odds      uint64
	interval  int64
	hold      int64
	words     string // each word ends in a zero byte
	skipped   []uint // results of simHashPoint
}

// The starts of the description of a point, by its side of the operation.
const (
	simPointBefore = "before the "
	simPointAfter  = "after the "
	simPointAt     = "at the " // the operation fails
)

// simLastOps holds the time of the latest operation of each kind, by hash.
var simLastOps [1 << 10]int64

// simLastOp returns the element of simLastOps for an operation.
func simLastOp(op int, path string) *int64 {
	return &simLastOps[simHashPoint(uint(op), path)%uint(len(simLastOps))]
}

// decode is the inverse of simproc.Trap.encode.
func (t *simTrapData) decode(b []byte) {
	t.ops = b[0]
	t.cutsPower = b[1] != 0
	t.odds = simGet64(b[2:])
	t.interval = int64(simGet64(b[10:]))
	t.hold = int64(simGet64(b[18:]))
	points := simGet64(b[26:])
	b = b[34:]
	t.skipped = t.skipped[:0]
	for range points {
		t.skipped = append(t.skipped, simHashPoint(0, string(b[:clen(b)])))
		b = b[clen(b)+1:]
	}
	t.words = string(b)
}

// simHashPoint continues a hash with a text. It ignores hexadecimal digits, because numbered files are of
// one kind, and the asterisks that stand for them.
func simHashPoint(hash uint, text string) uint {
	for i := range len(text) {
		if c := text[i]; (c < '0' || c > '9') && (c < 'a' || c > 'f') && c != '*' {
			hash = hash*31 + uint(c)
		}
	}
	return hash
}

// skips reports whether the trap passes over one side of an operation.
func (t *simTrapData) skips(side string, op int, path string) bool {
	point := simHashPoint(simHashPoint(simHashPoint(0, side), simOpNames[op]), path[simBaseStart(path):])
	for _, skipped := range t.skipped {
		if skipped == point {
			return true
		}
	}
	return false
}

// selects reports whether an operation matches the trap and beats its odds. idle is the time since the last
// one of its kind. Within the interval, the operation is selected with a probability of idle/interval.
func (t *simTrapData) selects(op int, path string, idle int64) bool {
	return t.ops&(1<<op) != 0 && simHasWord(path, t.words) && simDraw()%t.odds == 0 &&
		(idle >= t.interval || int64(simDraw()%uint64(t.interval)) < idle)
}

// simBefore is called before a file operation, and may crash the process. The caller must pass the
// result to simAfter once the operation is complete.
//
// If the operation triggers the trap, both sides are equally likely, unless the trap skips one. If
// the side is after, the result is the operation's description, and otherwise "". Callers use:
//
//	defer simAfter(simBefore(simOpWrite, path))
func simBefore(op int, path string) (after string) {
	if op != simOpSync {
		simBeforeChangeOf(path)
	}
	t, last := &simTrap, simLastOp(op, path)
	idle := simNow() - *last
	*last = simNow()
	if !t.selects(op, path, idle) {
		return ""
	}

	simHold(true) // a delay here would let other goroutines see the caller's state
	defer simHold(false)
	skipsBefore := t.hold > 0 || t.skips(simPointBefore, op, path)
	skipsAfter := t.skips(simPointAfter, op, path)
	if !skipsBefore && (skipsAfter || simDraw()%2 == 0) {
		simSpring(simPointBefore, simOpNames[op]+path)
	}
	if skipsAfter {
		return ""
	}
	return simOpNames[op] + path
}

// simAfter triggers the trap if simBefore has selected the operation and the trap is still set.
func simAfter(operation string) {
	if operation == "" || simTrap.ops == 0 {
		return
	}
	if simTrap.hold == 0 {
		simSpring(simPointAfter, operation)
	}
	simTrap.ops = 0
	simHold(true)
	simSend(simTrapHolds, 0, 0, simAddress{ip: SimIP}, 0, []byte(simPointAfter+operation))
	simHold(false)
	simSleep(simTrap.hold)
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
