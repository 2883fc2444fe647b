package runs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/internal/nodelog"
	"ordeal/internal/secret"
	"ordeal/world"
)

// A search records only what its checks need. Everything else about a failure comes from an
// inspection: an exact replay that knows in advance where the failure is, and that observes the run
// without changing it.
//
// In a simulated server, even one more allocation would change the run. The host therefore decodes
// the messages, and -print sets a breakpoint instead of compiling a print statement.
//
// Two aids are omitted on purpose. The lines that have published the events of a broken invariant
// show where a wrong state becomes visible, and not where it arises. The search for the point from
// which every continuation fails costs up to 30 replays, and mostly leaves that point unconfirmed.

// Inspection specifies what a simulated run observes in addition. It does not affect the trace.
type Inspection struct {
	// Origin is the Times.Origin of the recorded run.
	Origin time.Duration
	// FailedAt is the Times.Failure of the recorded run, or 0.
	FailedAt world.Time
	// Hold, if not nil, makes processes wait for a debugger.
	Hold *Hold
	// Attach is called for each process that waits, and must then arrange its release. An error
	// ends the run.
	Attach func(HeldProcess) error `json:"-"`
}

// Hold specifies when processes wait for a debugger.
type Hold struct {
	// At is the time on the run's clock. A node that is down then is held when it starts.
	At world.Time
	// Until, if not 0, is the time after which no new process is held.
	Until world.Time
	// Node names the node whose process is held once. If it is "", all processes of all nodes are
	// held.
	Node string
}

// HeldProcess is a process that waits until a debugger sets its variable sim.Released. Its variable
// sim.Seconds has the time on the run's clock.
type HeldProcess struct {
	// PID is the ID of the process.
	PID int
	// Node is the name of its node. It is "" if the process runs all nodes, and its variable
	// sim.Node names the current one.
	Node string
	// Origin, if not 0, is the value that the debugger must assign to sim.Origin before the
	// release.
	Origin int64
	// Entries lists the functions in one of which a node continues, as locations of Delve.
	Entries []string
	// SourceDirs maps the prefixes of the names of source files to their directories, if the executable
	// was built with -trimpath. The prefix of the standard library is "".
	SourceDirs map[string]string
}

// MessagesMax bounds the messages that an inspection keeps. They are the last ones before the
// failure.
const MessagesMax = 200_000

// messagesAfterFailure is the time after a failure for which an inspection still keeps messages.
const messagesAfterFailure = 100 * time.Millisecond

// KeepsMessagesAt reports whether the inspection wants a message that is sent at the given time.
func (in *Inspection) KeepsMessagesAt(t world.Time) bool {
	return in.FailedAt == 0 || t <= in.FailedAt.Add(messagesAfterFailure)
}

// OnlyInspects reports whether the run only adds its observations to the directory of a recorded one, which
// already has the files of the nodes; see AdoptInspection.
func (c Config) OnlyInspects() bool { return c.Inspection != nil && c.DeferReport }

// NewInspection returns the inspection for a replay of a recorded run.
func NewInspection(recorded *Summary) *Inspection {
	in := &Inspection{Origin: recorded.Times.Origin}
	if !recorded.Edited { // otherwise its failure says nothing about the new run
		in.FailedAt = recorded.Times.Failure
	}
	return in
}

// AddMessages writes the messages of an inspected run to the MessagesFile in dir, and adds those
// that it needs to the data of its report. It sorts the messages.
func AddMessages(dir string, page *report.Data, messages []report.Message) error {
	slices.SortStableFunc(messages, func(a, b report.Message) int { return cmp.Compare(a.Sent, b.Sent) })
	messages = messages[max(0, len(messages)-MessagesMax):]
	page.Inspected = cmp.Or(page.Inspected, new(report.Inspected))
	page.Inspected.Messages = report.SelectMessages(page, messages)
	return ReplaceFile(filepath.Join(dir, MessagesFile), func(w io.Writer) error {
		return report.WriteMessages(w, secret.Value(messages))
	})
}

// ReadMessages returns the messages in the directory of a run. The error wraps fs.ErrNotExist
// unless the run was inspected.
func ReadMessages(dir string) ([]report.Message, error) {
	f, err := os.Open(filepath.Join(dir, MessagesFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return report.ReadMessages(f)
}

// AdoptInspection adds what an exact replay has observed to the recorded run s and to its directory
// dir. replayDir is the directory of the replay. A directory that has only a summary, as one from a
// bug report does, also gets the data of the report. Existing files of the same names are kept.
func AdoptInspection(s *Summary, dir, replayDir string) error {
	replayed, err := ReadReportData(replayDir)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && replayed.Inspected == nil) {
		return nil // the run was OK, or its process has died
	} else if err != nil {
		return err
	}
	s.Locations, s.Code = replayed.Locations(), replayed.Code()
	if err := UpdateReport(dir, func(page *report.Data) { page.Inspected = replayed.Inspected }); err != nil {
		return err
	}
	for _, name := range []string{MessagesFile, GoroutinesFile, ReportDataFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			continue
		}
		text, err := os.ReadFile(filepath.Join(replayDir, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), text, 0o644)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// AddLogLines inserts lines into the logs in the directory of a run, and into its report. They must
// be sorted by time.
func AddLogLines(dir string, lines []nodelog.Line) error {
	byFile := map[string][]nodelog.Line{}
	var files []string
	for _, l := range lines {
		file := filepath.Join(dir, l.Node+".log")
		if _, err := os.Stat(file); err != nil {
			file = filepath.Join(dir, EventsFile)
		}
		if byFile[file] == nil {
			files = append(files, file)
		}
		byFile[file] = append(byFile[file], l)
	}
	for _, file := range files {
		if err := insertLines(file, byFile[file]); err != nil {
			return fmt.Errorf("add lines to %s: %w", file, err)
		}
	}
	return UpdateReport(dir, func(page *report.Data) { page.Logs = append(page.Logs, lines...) })
}

// insertLines inserts each of the sorted lines into a log file, before the first line that is
// later.
func insertLines(file string, lines []nodelog.Line) error {
	log, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var merged strings.Builder
	insertUntil := func(t world.Time) {
		for ; len(lines) > 0 && lines[0].At < t; lines = lines[1:] {
			if l := lines[0]; filepath.Base(file) == EventsFile {
				fmt.Fprintln(&merged, l)
			} else {
				fmt.Fprintf(&merged, "%10.3f %s\n", l.At.Seconds(), l.Message())
			}
		}
	}
	for line := range strings.Lines(string(log)) {
		if parsed := nodelog.Parse("", line); len(parsed) > 0 {
			insertUntil(parsed[0].At)
		}
		merged.WriteString(line)
	}
	insertUntil(report.Open)
	return os.WriteFile(file, []byte(merged.String()), 0o644)
}
