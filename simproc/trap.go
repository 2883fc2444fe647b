package simproc

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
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
	// Reads and Openings, which are those of existing files and directories, trigger only an ErrorTrap.
	Reads
	Openings
	// AllFileOps holds the operations that change files or make them durable.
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
	// Hold, if not 0, replaces the crash. The goroutine then waits for that time after the operation,
	// while the others run, and Command.OnHold is called.
	Hold time.Duration
	// Skip lists results of PointOf at which the trap does not trigger.
	Skip []string
}

// numberPattern matches a decimal or hexadecimal number in the name of a file.
var numberPattern = regexp.MustCompile(`[0-9a-f]*[0-9][0-9a-f]*`)

// PointOf returns what a location of a trap has in common with others of its kind: the side, the operation
// and the kind of file. For "before the sync of /data/wal/0017.log", that is "before the sync of *.log".
func PointOf(location string) string {
	const wordsBeforePath = 4
	words := strings.SplitN(location, " ", wordsBeforePath+1)
	file := &words[len(words)-1]
	*file = numberPattern.ReplaceAllString(filepath.Base(*file), "*")
	return strings.Join(words, " ")
}

// TrapStatus is the prefix of the exit status of a process that a trap has crashed. The rest is a
// phrase such as "before the sync of /dir/log".
const TrapStatus = "crashed "

// SetTrap replaces the node's trap, before the process runs again. The trap applies to later
// processes too, from their second turn, until it has triggered once.
func (n *Node) SetTrap(t Trap) {
	n.trap = t
	n.sendTrap(kindTrap, t.encode())
}

// encode returns the trap in the format of the simulated runtime.
func (t Trap) encode() []byte {
	// The data is: [1] operations [1] cuts power [8] odds [8] interval in ns [8] hold in ns [8] number
	// of skipped points. The points and the words follow, each with a zero byte.
	data := []byte{byte(t.Ops), 0}
	if t.CutsPower {
		data[1] = 1
	}
	data = append(data, encodeWords(max(t.Odds, 1), uint64(t.Interval), uint64(t.Hold), uint64(len(t.Skip)))...)
	for _, word := range slices.Concat(t.Skip, t.Words) {
		data = append(data, word...)
		data = append(data, 0)
	}
	return data
}

// sendTrap sends an encoded trap to the process, if there is one.
func (n *Node) sendTrap(kind byte, data []byte) {
	if n.run == nil {
		return
	}
	// The packet follows only earlier traps. Its time is 0, so that no time passes before it
	// arrives.
	position := 0
	for i, b := range n.inbox {
		if b[offsetKind] == kind {
			position = i + 1
		}
	}
	n.inbox = slices.Insert(n.inbox, position, newPacket(kind, 0, n.ip, data...))
}

// ErrorTrap makes one file operation fail, and calls Command.OnFileError. The operation has no effect,
// except that a write may store its first pages. The data of a failed sync stays dirty, so that a later sync can
// still make it durable. The zero value never triggers.
type ErrorTrap struct {
	// Trap selects the operation. Its CutsPower and Hold do not apply.
	Trap
	// Errno is the error.
	Errno syscall.Errno
	// Dir is the absolute path of the directory within which an operation can fail, as it can in the node's
	// temporary directory. The path in a location is a result of NameOnDisk for it.
	Dir string
}

// encode returns the trap in the format of the simulated runtime: [1] error, the directory with a zero
// byte, and the Trap.
func (t ErrorTrap) encode() []byte {
	dir := t.Dir
	if resolved, err := filepath.EvalSymlinks(dir); err == nil { // the directory may not exist yet
		dir = resolved
	}
	return slices.Concat([]byte{byte(t.Errno)}, []byte(dir), []byte{0}, t.Trap.encode())
}

// SetErrorTrap replaces the node's ErrorTrap, which is independent of its Trap. It applies to later
// processes too, from their start, until it has triggered once.
func (n *Node) SetErrorTrap(t ErrorTrap) {
	n.errorTrap = t.encode()
	n.sendTrap(kindError, n.errorTrap)
}

// noteFileError handles the report of an ErrorTrap.
func (n *Node) noteFileError(location string) {
	n.errorTrap = nil
	if n.command.OnFileError != nil {
		n.command.OnFileError(location)
	}
}

// noteHold handles the report of a trap that holds a goroutine.
func (n *Node) noteHold(location string) {
	if n.trap.Hold > 0 { // otherwise another trap has replaced it meanwhile
		n.trap = Trap{}
	}
	if n.command.OnHold != nil {
		n.command.OnHold(location)
	}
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
