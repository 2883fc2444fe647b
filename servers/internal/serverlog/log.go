package serverlog

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"ordeal/internal/nodelog"
	"ordeal/world"
)

// Log logs a node's output across all its incarnations.
type Log struct {
	*nodelog.Writer
	// node is the name that each line is attributed to.
	node string
	// Now returns the time of the run. A line gets the time at which it is read, not the server's
	// own timestamp, which clock faults distort.
	Now func() world.Time
	// started is how many lines were logged before the node's current or last process started.
	started atomic.Int64
	// unforgiven holds the result of Unforgiven, if there is one.
	unforgiven atomic.Pointer[string]
	// OnHook, if not nil, receives the reports of the failpoint hook, which are not logged.
	OnHook func(report string)
	// OnLine, if not nil, receives each other line of output. It must not block.
	OnLine func(line string)
	// OnRecord, if not nil, receives the notes that belong in the run's record of faults.
	OnRecord func(world.FaultRecord)
}

const (
	// LogLinesMax is how many of a node's newest lines are kept for the report.
	LogLinesMax = 200_000
	// LastLinesMax is how many lines are searched for the cause of a process's exit.
	LastLinesMax = 200
	// usageLinesMax is how many lines of usage text may follow them.
	usageLinesMax = 1000
	// LineBytesMax is the length at which a line of output is split.
	LineBytesMax = 64 << 10
)

// hookPrefix starts a report of the failpoint hook on the standard error. A failpoint's name and an
// event follow, as in "ordeal-failpoint beforeCommit 12ms". The event is the duration of a delay,
// "reached" or "crash".
const hookPrefix = "ordeal-failpoint "

// Create creates the log of the named node in a directory. now returns the time of the run.
func Create(dir, node string, now func() world.Time) (*Log, error) {
	w, err := nodelog.Create(filepath.Join(dir, node+".log"), LogLinesMax)
	if err != nil {
		return nil, err
	}
	return &Log{Writer: w, node: node, Now: now}, nil
}

// Read logs lines until all writers have closed the pipe.
//
// It passes the reports of the failpoint hook to OnHook, which must not block: the process would
// stall on its next write.
func (l *Log) Read(r io.ReadCloser) {
	defer r.Close()
	in := bufio.NewReaderSize(r, LineBytesMax)
	for {
		line, err := in.ReadSlice('\n')
		before, report, hasReport := bytes.Cut(line, []byte(hookPrefix))
		if hasReport && l.OnHook != nil {
			l.OnHook(string(bytes.TrimSpace(report)))
			line = before // the server's unfinished line
		}
		if len(line) > 0 {
			text := StripEscapes(bytes.TrimRight(line, "\r\n"))
			l.Print(text)
			if l.OnLine != nil {
				l.OnLine(text)
			}
		}
		if err != nil && err != bufio.ErrBufferFull {
			return
		}
	}
}

// escapePattern matches the control sequences of terminals, such as those that set colors.
var escapePattern = regexp.MustCompile(`\x1b\[[0-?]*[ -/]*[@-~]`)

// StripEscapes removes those sequences, which would clutter the report and keep patterns from
// matching.
func StripEscapes(text []byte) string { return string(escapePattern.ReplaceAll(text, nil)) }

// NotePrefix marks Ordeal's own lines in a node's log, so that they are not taken for the cause of
// an exit.
const NotePrefix = "ordeal: "

// Note logs a message from Ordeal itself.
func (l *Log) Note(text string) { l.Print(NotePrefix + text) }

// NoteAction is like Note, for an event that belongs in the run's record of faults.
func (l *Log) NoteAction(text string) { l.record(text, world.FaultRecord{}) }

// NoteError is like NoteAction, for an error that a fault has injected into an operation of the node.
func (l *Log) NoteError(text string) { l.record(text, world.FaultRecord{InjectedError: true}) }

// NoteLoss is like NoteAction, for a loss of data from the given files.
func (l *Log) NoteLoss(lost world.LostData, text string, files ...string) {
	l.record(text, world.FaultRecord{Lost: lost, Files: files})
}

// NotePowerLoss records that a power loss has reverted n changes of the given files, unless n is 0.
// unforgiven lists the files that have lost content only because the disk is strict.
func (l *Log) NotePowerLoss(n uint64, files, unforgiven []string) {
	if n == 0 {
		return
	}
	names := cmp.Or(strings.Join(files, ", "), "its files")
	l.NoteLoss(world.UnsyncedWrites, "the power loss reverted unsynced changes of "+names, files...)
	if len(unforgiven) > 0 {
		text := "this seed models a stricter file system than ext4, as POSIX allows: " + l.node +
			" replaced " + strings.Join(unforgiven, ", ") + " without an fsync of the new content, and a power " +
			"loss kept the rename or truncation but not that content"
		l.Note(text)
		l.unforgiven.Store(&text)
	}
}

// Unforgiven describes the latest power loss that has lost content only because the disk is strict.
func (l *Log) Unforgiven() (text string, ok bool) {
	if text := l.unforgiven.Load(); text != nil {
		return *text, true
	}
	return "", false
}

// record logs a note, and passes it to OnRecord as the description of f.
func (l *Log) record(text string, f world.FaultRecord) {
	l.Note(text)
	if l.OnRecord != nil {
		f.Description = l.node + ": " + text
		l.OnRecord(f)
	}
}

// Print logs a line at the current time.
func (l *Log) Print(text string) { l.Add(nodelog.Line{At: l.Now(), Node: l.node, Text: text}) }

// NewIncarnation records that the following lines come from a new process.
func (l *Log) NewIncarnation() { l.started.Store(int64(l.Count())) }

// Incarnation returns a number that identifies the node's current or last process, provided that the
// one before it has left any line in the log.
func (l *Log) Incarnation() int64 { return l.started.Load() }

// LastLines returns the newest lines of the current or last process, without Ordeal's notes.
func (l *Log) LastLines() []nodelog.Line { return l.Lines(LastLinesMax + usageLinesMax) }

// Lines is like LastLines, with a limit of n lines.
func (l *Log) Lines(n int) []nodelog.Line {
	first := max(int(l.started.Load()), l.Count()-n)
	lines := l.Since(first)
	return slices.DeleteFunc(lines, func(line nodelog.Line) bool { return strings.HasPrefix(line.Text, NotePrefix) })
}
