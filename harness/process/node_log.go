package process

import (
	"bufio"
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"ordeal/internal/nodelog"
	"ordeal/world"
)

// nodeLog logs a node's output across all its incarnations.
type nodeLog struct {
	*nodelog.Writer
	// node is the name that each line is attributed to.
	node string
	// now returns the time of the run. A line gets the time at which it is read, not the server's
	// own timestamp, which clock faults distort.
	now func() world.Time
	// started is how many lines were logged before the node's current or last process started.
	started atomic.Int64
	// onHook, if not nil, receives the reports of the failpoint hook, which are not logged.
	onHook func(report string)
	// onLine, if not nil, receives each other line of output. It must not block.
	onLine func(line string)
	// actions holds the notes that reports list among the steps of a failure.
	actions actionLog
}

const (
	// logLinesMax is how many of a node's newest lines are kept for the report.
	logLinesMax = 200_000
	// lastLinesMax is how many lines are searched for the cause of a process's exit.
	lastLinesMax = 200
	// usageLinesMax is how many lines of usage text may follow them.
	usageLinesMax = 1000
	// lineBytesMax is the length at which a line of output is split.
	lineBytesMax = 64 << 10
)

// read logs lines until all writers have closed the pipe.
//
// It passes the reports of the failpoint hook to onHook, which must not block: the process would
// stall on its next write.
func (l *nodeLog) read(r io.ReadCloser) {
	defer r.Close()
	in := bufio.NewReaderSize(r, lineBytesMax)
	for {
		line, err := in.ReadSlice('\n')
		before, report, hasReport := bytes.Cut(line, []byte(hookPrefix))
		if hasReport && l.onHook != nil {
			l.onHook(string(bytes.TrimSpace(report)))
			line = before // the server's unfinished line
		}
		if len(line) > 0 {
			text := stripEscapes(bytes.TrimRight(line, "\r\n"))
			l.print(text)
			if l.onLine != nil {
				l.onLine(text)
			}
		}
		if err != nil && err != bufio.ErrBufferFull {
			return
		}
	}
}

// escapePattern matches the control sequences of terminals, such as those that set colors.
var escapePattern = regexp.MustCompile(`\x1b\[[0-?]*[ -/]*[@-~]`)

// stripEscapes removes those sequences, which would clutter the report and keep patterns from
// matching.
func stripEscapes(text []byte) string { return string(escapePattern.ReplaceAll(text, nil)) }

// Note adds a line to the node's log, for a request that Ordeal does not record by itself. It is safe
// for concurrent use.
func (n *Node) Note(text string) {
	if n.note != nil {
		n.note(text)
	}
}

// notePrefix marks Ordeal's own lines in a node's log, so that they are not taken for the cause of
// an exit.
const notePrefix = "ordeal: "

// note logs a message from Ordeal itself.
func (l *nodeLog) note(text string) { l.print(notePrefix + text) }

// noteAction is like note, for an action that a report lists among the steps of a failure.
func (l *nodeLog) noteAction(text string) {
	l.note(text)
	l.actions.add(l.now(), text)
}

// noteLostFiles records the files whose contents or names a power loss has reverted, if any.
func (l *nodeLog) noteLostFiles(files []string) {
	if len(files) > 0 {
		l.noteAction("the power loss reverted unsynced changes of " + strings.Join(files, ", "))
	}
}

func (l *nodeLog) print(text string) { l.Add(nodelog.Line{At: l.now(), Node: l.node, Text: text}) }

// newIncarnation records that the following lines come from a new process.
func (l *nodeLog) newIncarnation() { l.started.Store(int64(l.Count())) }

// lastLines returns the newest lines of the current or last process, without Ordeal's notes.
func (l *nodeLog) lastLines() []nodelog.Line { return l.lines(lastLinesMax + usageLinesMax) }

// lines is like lastLines, with a limit of n lines.
func (l *nodeLog) lines(n int) []nodelog.Line {
	first := max(int(l.started.Load()), l.Count()-n)
	lines := l.Since(first)
	return slices.DeleteFunc(lines, func(line nodelog.Line) bool { return strings.HasPrefix(line.Text, notePrefix) })
}
