package runs

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/harness/internal/retired"
	"ordeal/internal/turnlog"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// Files in a run's directory.
const (
	// SummaryFile holds the Summary, and marks a directory as that of a run.
	SummaryFile = "summary.json"
	// PrivateFile holds what SummaryFile omits because it may be secret: the text of the system's
	// file, and the values of the server's arguments. Only its owner can read it, and it must not
	// be posted.
	PrivateFile = "private.json"
	// ScheduleFile holds the plan as text. The user may edit it before a replay.
	ScheduleFile = "schedule.txt"
	// HistoryFile holds the operations of the clients, one per line.
	HistoryFile = "history.jsonl"
	// ReportFile is the self-contained report.
	ReportFile = "report.html"
	// IssueFile is the bug report of a failed run, in Markdown.
	IssueFile = "issue.md"
	// ReportDataFile holds the input of ReportFile; see UpdateReport.
	ReportDataFile = "report.gob"
	// CaseFile holds the case of a failed run, with which other builds can be tested for its
	// failure.
	CaseFile = "case.yaml"
	// CauseCaseFile holds the case of Summary.Cause, if CaseFile tests another failure. Only
	// nightly runs make it.
	CauseCaseFile = "cause.yaml"
	// CrashFile holds panics with their stacks, failed assertions, and the last output of a process
	// that crashed during the run.
	CrashFile = "crash.txt"
	// EventsFile holds the node and link events of a simulated run. For Ordeal's own store, it also
	// holds the nodes' logs. Nodes that are processes have separate logs.
	EventsFile = "events.log"
	// ClientsFile has both ends of the standard error of each process of a client program.
	ClientsFile = "clients.txt"
	// MessagesFile holds the messages of an inspected run; see Inspection.
	MessagesFile = "messages.txt"
	// GoroutinesFile holds the goroutines that the nodes of such a run had at its failure.
	GoroutinesFile = "goroutines.txt"
)

// Subdirectories of a run's directory.
const (
	// ShrunkDir holds the shrunk run.
	ShrunkDir = "shrunk"
	// OtherFailureDir holds a run that has failed another check during shrinking.
	OtherFailureDir = "other-failure"
	// ReplayDir holds the latest replay.
	ReplayDir = "replay"
	// NodesDir holds the files that the nodes had at the end of a failed run; see
	// harness.KeepNodeFiles.
	NodesDir = "nodes"
	// LogsSuffix follows the name of a node in the directory that holds the node's own log files.
	LogsSuffix = "-logs"
)

// runFiles are the names that a run writes, in addition to the logs of its nodes.
var runFiles = []string{
	SummaryFile, ScheduleFile, HistoryFile, ReportFile, ReportDataFile, IssueFile, CaseFile, CauseCaseFile, CrashFile,
	MessagesFile, GoroutinesFile, ClientsFile, NodesDir, PrivateFile, EventsFile, TestLogFile,
	HistoryFile + CompressedSuffix, EventsFile + CompressedSuffix, turnlog.File,
}

// IsNestedRun reports whether name is that of a subdirectory in which a run keeps its replay, or a
// result of shrinking.
func IsNestedRun(name string) bool {
	return name == ShrunkDir || name == OtherFailureDir || name == ReplayDir
}

// logsIn returns the names of the entries of dir that look like the logs of nodes.
func logsIn(dir string) []string {
	entries, _ := os.ReadDir(dir) // a run may have no directory
	isLog := func(e fs.DirEntry) bool {
		return filepath.Ext(e.Name()) == ".log" || (e.IsDir() && strings.HasSuffix(e.Name(), LogsSuffix))
	}
	return xslices.Select(entries, isLog, fs.DirEntry.Name)
}

// RemoveRun removes the files of the run in dir, and dir itself unless it contains other files. It
// returns a usage error if dir is not the directory of a run, but has files that a run would replace.
func RemoveRun(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return Usagef("directory %s cannot be used: %v; choose another -out", dir, err)
	}
	// A run that was killed while it wrote its first summary leaves only a partial file.
	isSummary := func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), SummaryFile) }
	isTaken := func(e fs.DirEntry) bool { return slices.Contains(runFiles, e.Name()) }
	if slices.ContainsFunc(entries, isTaken) && !slices.ContainsFunc(entries, isSummary) {
		return Usagef("refusing to replace directory %s, which does not contain %s: move it or choose another -out",
			dir, SummaryFile)
	}
	return removeRunFiles(dir, nil /* logs */)
}

// removeRunFiles is RemoveRun for a directory that is known to be that of a run. logs adds to the logs
// that its summary names.
func removeRunFiles(dir string, logs []string) error {
	var saved struct{ Logs []string }
	text, _ := os.ReadFile(filepath.Join(dir, SummaryFile))
	_ = json.Unmarshal(text, &saved) // without a summary, the logs stay
	logs = slices.Concat(logs, saved.Logs)

	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name, path := e.Name(), filepath.Join(dir, e.Name())
		switch {
		case IsNestedRun(name) && e.IsDir():
			err = errors.Join(err, removeRunFiles(path, nil /* logs */))
		case filepath.Ext(name) == partSuffix || slices.Contains(runFiles, name) || slices.Contains(logs, name):
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	_ = os.Remove(dir) // fails if the user has files there
	return err
}

// WriteSummary replaces SummaryFile in dir, and PrivateFile if the run needs one.
func WriteSummary(dir string, s *Summary) error {
	indent := "  "
	if s.Config.IsCompact(s.Verdict) {
		indent = ""
	}
	err := ReplaceFile(filepath.Join(dir, SummaryFile), func(w io.Writer) error { return writeJSON(w, s, indent) })
	if err != nil {
		return err
	}
	return writePrivate(dir, s)
}

// WriteJSON writes v as one line of JSON.
func WriteJSON(w io.Writer, v any) error { return writeJSON(w, v, "") }

// writeJSON writes v without escaping <, > and &, which are common in messages. An indent of ""
// puts it on one line.
func writeJSON(w io.Writer, v any, indent string) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	return enc.Encode(v)
}

// ReadSummary reads the summary of the run in dir. If schedule.txt has been edited, the summary
// and its Config have the edited schedule. Every error is a usage error of one line.
func ReadSummary(dir string) (*Summary, error) {
	file := filepath.Join(dir, SummaryFile)
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, Usagef("%s is not a run directory (such as out/register-1): %v", dir, err)
	}
	s, err := DecodeSummary(text)
	if err != nil {
		return nil, Usagef("%s is corrupt: %v", file, err)
	}
	switch {
	case !slices.Contains(Verdicts, s.Verdict):
		return nil, Usagef("%s is corrupt: unknown verdict %q (valid: %v)", file, s.Verdict, Verdicts)
	case s.Config.Duration == 0:
		return nil, Usagef("%s was written by another version of Ordeal; use that version to replay it", file)
	}
	if err := s.Config.Validate(); err != nil {
		return nil, Usagef("%s: %w", file, err)
	}
	if err := s.restorePrivate(dir); err != nil {
		return nil, err
	}
	scheduleFile := filepath.Join(dir, ScheduleFile)
	if err := s.readSchedule(scheduleFile); err != nil {
		return nil, Usagef("%s: %w", scheduleFile, err)
	}
	return s, nil
}

// readSchedule replaces the schedule of the summary with that in a file, which takes precedence.
func (s *Summary) readSchedule(file string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the run ended before it had a schedule
	} else if err != nil {
		return err
	}
	schedule := string(text)
	if retired.Plan(schedule) == s.Schedule { // an earlier build has written both
		schedule = s.Schedule
	}
	if _, err := nemesis.ParsePlan(schedule); err != nil {
		return err
	}
	if schedule != s.Schedule {
		s.Config = s.Config.WithSchedule(schedule)
		s.Edited = s.Schedule != ""
		s.Schedule = schedule
	}
	if s.Edited {
		// Both would omit what the user has appended.
		s.Config.LastStage, s.Config.CutAt = "", 0
	}
	return nil
}

// WriteFile writes a file of the run's directory, if there is one.
func (c Config) WriteFile(name, text string) error {
	if c.Out == "" {
		return nil
	}
	return os.WriteFile(filepath.Join(c.Out, name), []byte(text), 0o644)
}

// Exists reports whether a file exists and is accessible.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
