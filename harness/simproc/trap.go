package simproc

import (
	"encoding/binary"
	"slices"
	"time"
)

// OutputSuffix ends the name of a file in which a process reports to the harness. Such a file is not
// on the simulated disk: its writes survive a power loss, and no disk fault or trap affects them.
const OutputSuffix = ".ordeal-output"

// FileOps is a set of file operations.
type FileOps byte

// The file operations at which a trap can trigger.
const (
	Syncs FileOps = 1 << iota
	Renames
	Removals
	Creations
	Truncations
	Writes
	AllFileOps = Writes<<1 - 1
)

// Trap crashes a process at a random file operation, either immediately before or immediately after
// it. No other goroutine runs in between. The zero value never triggers.
type Trap struct {
	// Ops is the set of operations that can trigger the trap.
	Ops FileOps
	// Words, if not empty, restricts the trap to files whose base name contains one of the words,
	// ignoring case. For a rename, that is the new name.
	Words []string
	// Odds, if greater than 1, lets only one in this many operations trigger the trap.
	Odds uint64
	// Interval, if not 0, keeps frequent operations from hiding rare ones. An operation triggers
	// the trap with a probability that grows to 1 over this time since the last one of its kind.
	// Operations are of one kind if their types are equal and their paths differ only in numbers.
	Interval time.Duration
	// CutsPower makes the crash a power loss, as in CutPower. Otherwise it is like Kill.
	CutsPower bool
}

// TrapStatus is the prefix of the exit status of a process that a trap has crashed. The rest is a
// phrase such as "before the sync of /dir/log".
const TrapStatus = "crashed "

// SetTrap replaces the node's trap, before the process runs again. The trap applies to later
// processes too, from their second turn, until it has triggered once.
func (n *Node) SetTrap(t Trap) {
	n.trap = t
	if n.run == nil {
		return
	}
	// The data is: [1] operations [1] cuts power [8] odds [8] interval in ns, and then the words,
	// each followed by a zero byte.
	data := []byte{byte(t.Ops), 0}
	if t.CutsPower {
		data[1] = 1
	}
	data = binary.LittleEndian.AppendUint64(data, max(t.Odds, 1))
	data = binary.LittleEndian.AppendUint64(data, uint64(t.Interval))
	for _, word := range t.Words {
		data = append(data, word...)
		data = append(data, 0)
	}

	// The packet follows only earlier traps. Its time is 0, so that no time passes before it
	// arrives.
	at := 0
	for i, b := range n.inbox {
		if b[offsetKind] == kindTrap {
			at = i + 1
		}
	}
	n.inbox = slices.Insert(n.inbox, at, newPacket(kindTrap, 0, n.ip, data...))
}

// stopIfTrapped ends a process whose trap has triggered in this turn.
func (n *Node) stopIfTrapped() {
	if n.trapped == "" {
		return
	}
	location := n.trapped
	n.poweredOff = n.trap.CutsPower
	n.trap = Trap{}
	n.trapped = ""
	n.stop(TrapStatus + location)
}
