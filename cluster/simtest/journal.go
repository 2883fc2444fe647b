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
	if r.cfg.Out != "" {
		f, err := os.Create(filepath.Join(r.cfg.Out, harness.EventsFile))
		if err != nil {
			return err
		}
		r.logFile, r.log = f, bufio.NewWriter(f)
		told = func(l journal.Line) { fmt.Fprintln(r.log, l) } // closeLog has the error
	}
	r.journal = journal.New(r.w.Now, journalMax, told)
	return nil
}

// RunLogged is Run for who wants to read what the nodes logged. No folder is written for it.
func RunLogged(cfg Config) (*Summary, []journal.Line, error) {
	cfg.Out = ""
	r := newRun(cfg, nil)
	defer r.close()
	if err := r.prepare(); err != nil {
		return nil, nil, err
	}
	r.play()
	s, err := r.finish()
	return s, r.journal.Lines(), err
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
