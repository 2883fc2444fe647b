package simproc

import (
	"encoding/binary"
	"path/filepath"
	"time"
)

// Standalone configures a process that is alone in its world and that judges its own timing, as a Go
// test does. Such a process has the timing of an idle machine:
//
//   - Allocations, synchronizations, system calls and readings of the clock take simulated time.
//     The clock of the process may therefore be ahead of World.Now. They take four times as long
//     under a load that has lasted for over 0.1 s.
//   - Timers fire up to 0.1 ms late, and a sync takes 0.4 to 1 ms.
//   - The pauses of Command.GoroutinePauses last at most 1 ms. Together they take at most a quarter
//     of any period, plus 3 ms. With odds above 1,000, a pause only lets the other goroutines run.
type Standalone struct {
	// Confined ends the process, with the notice SharedFile, before it changes a file outside of
	// Config.Dir. It does not affect the process until then.
	Confined bool
	// OnNotice is called for each notice, before the end of its turn. It is required.
	OnNotice func(Notice)
}

// NoticeKind is the kind of a Notice.
type NoticeKind int

// The kinds of notices. The runtime's overlay shares these values.
const (
	// TestFailed is the first failure of a Go test. The subject is the name of the test or subtest,
	// and the text is the last line that the goroutine has logged through package testing.
	TestFailed NoticeKind = iota + 1
	// Exiting precedes an exit, a fatal panic or a fatal error of the runtime.
	Exiting
	// Lacking is a request for a feature that the simulated machine lacks, which is the subject. The
	// request fails, and the process continues.
	Lacking
	// SharedFile ends a confined process. The subject is the path.
	SharedFile
	// Unsupported is the use of a feature that no real machine lacks, which is the subject. The process
	// ends, unless that use can return an error.
	Unsupported
	// TestStarted and TestSkipped are made for each test and subtest, whose name is the subject. The text of
	// the latter is as for TestFailed.
	TestStarted
	TestSkipped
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
	// Stack has the frames of the goroutine, in the format of a panic.
	Stack string
}

// setting returns the environment variable for a process in a world with the given directory. Its size does
// not depend on s, so neither does the layout of the heap.
func (s *Standalone) setting(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil { // the process sees resolved paths
		dir = resolved
	}
	confined := "0"
	if s.Confined {
		confined = "1"
	}
	return "SIM_STANDALONE=" + confined + dir + "/"
}

// deliverNotice passes the report of a notice to Standalone.OnNotice. Its data is:
//
//	[8] kind [8] time [8] size of the subject [8] size of the text, subject, text, stack
func (n *Node) deliverNotice(data []byte) {
	const words = 4
	word := func(i int) int64 { return int64(binary.LittleEndian.Uint64(data[8*i:])) }
	texts := string(data[8*words:])
	textStart, stackStart := word(2), word(2)+word(3)
	n.command.Standalone.OnNotice(Notice{
		Kind:    NoticeKind(word(0)),
		At:      time.Duration(word(1) - epoch),
		Subject: texts[:textStart],
		Text:    texts[textStart:stackStart],
		Stack:   texts[stackStart:],
	})
}
