package simtest

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"

	"ordeal/checker/report"
	"ordeal/cluster/journal"
	"ordeal/harness"
)

// journalMax is how many lines of the nodes' logs a run keeps for its report, about 200 B each.
const journalMax = 50_000

// keepJournal begins the journal of the run, and the file of its folder that gets all of it.
func (r *run) keepJournal() error {
	var told func(journal.Line)
	if r.Out != "" {
		f, err := os.Create(filepath.Join(r.Out, harness.EventsFile))
		if err != nil {
			return err
		}
		r.logFile, r.log = f, bufio.NewWriter(f)
		told = func(l journal.Line) { fmt.Fprintln(r.log, l) } // closeLog has the error
	}
	r.journal = journal.New(r.w.Now, journalMax, told)
	return nil
}

// RunLogged performs a run without a directory, and returns the lines that the nodes logged.
func RunLogged(cfg Config) ([]journal.Line, error) {
	r := newRun(cfg)
	defer r.Close()
	if err := r.Prepare(); err != nil {
		return nil, err
	}
	r.Play()
	return r.journal.Lines(), nil
}

// closeLog ends the file with the journal.
func (r *run) closeLog() error {
	if r.logFile == nil {
		return nil
	}
	f := r.logFile
	r.logFile = nil
	if err := r.log.Flush(); err != nil {
		f.Close()
		return fmt.Errorf("log: %w", err)
	}
	return f.Close()
}

// logs is the journal as the report has it.
func (r *run) logs() []report.LogLine {
	lines := r.journal.Lines()
	all := make([]report.LogLine, len(lines))
	for i, l := range lines {
		all[i] = report.LogLine{Node: l.Node, At: l.At, Region: l.Region, Text: l.Words()}
	}
	return all
}
