package simproc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// Standalone configures a process that is alone in its world and that judges its own timing, as a Go
// test does. Apart from the stalls of its Policy, it has the timing of an idle machine:
//
//   - Allocations, synchronizations, system calls and readings of the clock take simulated time.
//     The clock of the process may therefore be ahead of World.Now. They take four times as long
//     under a load that has lasted for over 0.1 s.
//   - Timers fire up to 0.1 ms late, and a sync takes 0.4 to 1 ms.
type Standalone struct {
	// Confined ends the process, with the notice SharedFile, before it changes a file outside of
	// Config.Dir. It does not affect the process until then.
	Confined bool
	// OnNotice is called for each notice, before the end of its turn. It is required.
	OnNotice func(Notice)
	// Stalls, if not nil, replaces the random stalls of the Policy. Its elements come from the notices of an
	// earlier process with the same seed, and may have other lengths. With all of them, the run is the same.
	Stalls []Stall
	// Inherited holds further variables, as NAME=value. Those of Command.Env and the node's directories take
	// precedence. Unlike these, one affects the run only after the notice LookedUp, and the runtime ignores it. The
	// process has no default for PATH and TZ.
	Inherited []string
}

// ownMarker follows the inherited variables in the environment. The runtime's overlay shares it.
const ownMarker = "SIM_OWN="

// AllVariables is the subject of the notice LookedUp if a process lists or clears its environment.
const AllVariables = "="

// OmitTests returns the variable with which package testing omits the tests and subtests with exactly these names.
func OmitTests(names []string) string { return "SIM_OMITTED= " + strings.Join(names, " ") + " " }

// StallsMax is the number of stalls after which a standalone process has no more.
const StallsMax = 1000

// A Stall is a period in which one goroutine of a standalone process does not run.
type Stall struct {
	// ID identifies a site of the executable, and one of its visits.
	ID     uint64
	Length time.Duration
	// At and Stack are those of the notice.
	At    time.Duration
	Stack string
}

// Stall returns the stall that a notice of the kind Stalled describes.
func (n Notice) Stall() Stall {
	word := func(i int) uint64 { return binary.LittleEndian.Uint64([]byte(n.Text[8*i:])) }
	return Stall{ID: word(0), Length: time.Duration(word(1)), At: n.At, Stack: n.Stack}
}

// encodeStalls returns the data of a packet. Like the text of a notice, each stall is:
//
//	[8] ID [8] length in ns
func encodeStalls(stalls []Stall) (data []byte) {
	for _, s := range stalls {
		data = append(data, encodeWords(s.ID, uint64(s.Length))...)
	}
	return data
}

// NoticeKind is the kind of a Notice.
type NoticeKind int

// The kinds of notices. The runtime's overlay shares these values.
const (
	// TestFailed is made for at least the first failure of each Go test or subtest, whose name is the subject. The
	// text is the last line that the goroutine has logged through package testing.
	TestFailed NoticeKind = iota + 1
	// Exiting precedes an exit, a fatal panic or a fatal error of the runtime. The subject names the test of
	// the goroutine, or is "".
	Exiting
	// Lacking is a request for a feature that the simulated machine lacks, which is the subject. The
	// request fails with an error that contains the text, and the process continues.
	Lacking
	// SharedFile ends a confined process. The subject is the path.
	SharedFile
	// Unsupported is the use of a feature that no real machine lacks, which is the subject. The process
	// ends, unless that use can return an error. The text names the test or subtest whose goroutines have
	// used the feature, or is "".
	Unsupported
	// TestStarted and TestSkipped are made for each test and subtest, whose name is the subject. The text of
	// the latter is as for TestFailed. A parallel test starts a second time, when it continues.
	TestStarted
	TestSkipped
	// Stalled precedes a stall; see Notice.Stall.
	Stalled
	// Hung precedes the dump of a hung process. The subject names the test of the running goroutine, or is "".
	Hung
	// LookedUp precedes the first use of a variable that is inherited or not set. The subject is its name.
	LookedUp
	// LockedThread is the first call of runtime.LockOSThread, which has no effect.
	LockedThread
)

// FailureFunction is the function that a process calls after the notices TestFailed and Exiting.
const FailureFunction = "runtime.simFailedHere"

// A Notice is an event within a standalone process.
type Notice struct {
	Kind NoticeKind
	// At is the time on the clock of World.Now.
	At time.Duration
	// Subject and Text depend on the kind. Text has at most 64 KiB.
	Subject, Text string
	// Stack has the frames of the goroutine, in the format of a panic. It is "" for TestStarted, Hung and LookedUp.
	Stack string
}

// setting returns the environment variable for a process in a world with the given directory. Its size does
// not depend on s, so neither does the layout of the heap.
func (s *Standalone) setting(dir string, mounts Mounts) string {
	if virtual := mounts.Virtual(dir); virtual != dir {
		dir = virtual
	} else if resolved, err := filepath.EvalSymlinks(dir); err == nil { // the process sees resolved paths
		dir = resolved
	}
	confined := "0"
	if s.Confined {
		confined = "1"
	}
	return "SIM_STANDALONE=" + confined + dir + "/"
}

// ErrUnsupported is wrapped by the error that ends a simulation if a process that is not standalone
// has used a feature that cannot be simulated.
var ErrUnsupported = errors.New("not simulated")

// deliverNotice passes the report of a notice to Standalone.OnNotice. Any other process reports only an
// unsupported feature, which ends the simulation before its peers learn of its exit. The data is:
//
//	[8] kind [8] time [8] size of the subject [8] size of the text, subject, text, stack
func (n *Node) deliverNotice(data []byte) {
	const words = 4
	word := func(i int) int64 { return int64(binary.LittleEndian.Uint64(data[8*i:])) }
	texts := string(data[8*words:])
	textStart, stackStart := word(2), word(2)+word(3)
	notice := Notice{
		Kind:    NoticeKind(word(0)),
		At:      time.Duration(word(1) - epoch),
		Subject: texts[:textStart],
		Text:    texts[textStart:stackStart],
		Stack:   texts[stackStart:],
	}
	if n.command.Standalone != nil {
		n.command.Standalone.OnNotice(notice)
	} else if n.w.err == nil {
		n.w.err = fmt.Errorf("cannot simulate %s: %s is %w. It was called from:\n%s",
			n.name, notice.Subject, ErrUnsupported, strings.TrimSpace(notice.Stack))
	}
}
