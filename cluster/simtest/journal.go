package simtest

import (
	"path/filepath"

	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/harness"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// journalMax is the number of log lines that a run keeps for its report. A line takes about 200
// bytes.
const journalMax = 50_000

// createLog creates the log of a run. Unless out is "", it is also written to a file in that directory.
func createLog(out string) (*nodelog.Writer, error) {
	path := ""
	if out != "" {
		path = filepath.Join(out, harness.EventsFile)
	}
	return nodelog.Create(path, journalMax)
}

// openLog creates the run's log, and returns the journal that writes to it.
func (r *run) openLog(out string) (_ *journal.Journal, err error) {
	r.log, err = createLog(out)
	if err != nil {
		return nil, err
	}
	j := journal.New(r.World.Now, r.log.Add)
	// A fault that crashes nodes at failpoints or file operations records only its own start and end.
	r.World.OnCrash(func(id world.NodeID, crash *world.Crash) {
		node, _ := cluster.NodeName(id)
		j.NoteCrash(node, crash.Point)
	})
	return j, nil
}

// RunLogged performs a run without a directory, and returns the lines that the nodes logged. They
// include all region heartbeats and the commands of PD. firstFault is the time of the first fault,
// or 0 if the run had none.
func RunLogged(cfg Config) (lines []nodelog.Line, firstFault world.Time, err error) {
	r := assembleRun(cfg)
	prepared, err := r.prepare(cfg.Encode())
	if err != nil {
		return nil, 0, err
	}
	defer prepared.Close()
	journal.New(r.World.Now, r.log.Add).ListenToHeartbeats(r.Observer.PDs, cluster.PDName)
	prepared.Play()
	firstFault = xslices.Find(prepared.Summary().Faults, world.FaultRecord.IsFault).From()
	return r.log.Since(0), firstFault, nil
}
