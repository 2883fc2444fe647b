package simtest

import (
	"path/filepath"

	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/harness"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// journalMax is the number of log lines that a run keeps for its report. A line takes about 200
// bytes.
const journalMax = 50_000

// openLog opens the run's log and returns the journal that writes to it. If the run has a
// directory, the log is also written to a file there.
func (r *run) openLog() (_ *journal.Journal, err error) {
	path := ""
	if r.Out != "" {
		path = filepath.Join(r.Out, harness.EventsFile)
	}
	r.log, err = nodelog.Create(path, journalMax)
	return journal.New(r.w.Now, r.log.Add), err
}

// RunLogged performs a run without a directory, and returns the lines that the nodes logged. They
// include all region heartbeats and the commands of PD. firstFault is the time of the first fault,
// or 0 if the run had none.
func RunLogged(cfg Config) (lines []nodelog.Line, firstFault world.Time, err error) {
	r := newRun(cfg)
	defer r.Close()
	if err := r.Prepare(); err != nil {
		return nil, 0, err
	}
	journal.New(r.w.Now, r.log.Add).ListenToHeartbeats(r.observer.pds, cluster.PDName)
	r.Play()
	if len(r.Records) > 0 {
		firstFault = r.Records[0].AppliedAt
	}
	return r.log.Since(0), firstFault, nil
}
