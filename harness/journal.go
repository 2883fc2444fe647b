package harness

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/world"
)

// journal writes the history of a real-time run incrementally, so that it survives if the process
// is killed. Each operation is one line. An operation that is still open when written stays
// indeterminate in the journal, which is imprecise but sound. The complete history replaces the
// journal when the run ends. The journal covers only the main workload.
type journal struct {
	// file is runs.HistoryFile in the run's directory.
	file *os.File
	// out encodes operations to file.
	out *checker.Writer
	// written counts each client's operations in the file.
	written []int
	// total is the sum of written, and the ID of the last operation.
	total int
	// lastFlush is the time of the last write.
	lastFlush world.Time
	// err is the first write error, which ends the journal. It does not fail the run.
	err error
}

// journalInterval is the interval between journal writes.
const journalInterval = 250 * time.Millisecond

// openJournal creates the journal of a real-time run in its directory, or returns nil. A directory
// that the caller has yet to complete is of no use after a kill, so it gets none.
func openJournal(c Config) (*journal, error) {
	if !c.Wall || c.Out == "" || c.DeferReport {
		return nil, nil
	}
	f, err := os.Create(filepath.Join(c.Out, runs.HistoryFile))
	if err != nil {
		return nil, err
	}
	return &journal{file: f, out: checker.NewWriter(f), written: make([]int, c.Clients)}, nil
}

// flush writes the operations recorded since the last call. The caller holds the scheduler's lock,
// which is released during the write.
func (j *journal) flush(env *environment, recs []*checker.Recorder) {
	now := env.Now()
	if j == nil || j.err != nil || now.Sub(j.lastFlush) < journalInterval {
		return
	}
	j.lastFlush = now
	var ops []checker.Op
	for i, r := range recs {
		for _, o := range r.Since(j.written[i]) {
			op := *o
			// The release of a lock is recorded in advance, and may then happen at any time from
			// now on.
			op.Invoke = min(op.Invoke, now)
			ops = append(ops, op)
		}
		j.written[i] = r.Len()
	}
	env.scheduler.(*wallScheduler).outside(func() { j.write(ops) })
}

// write writes operations in an order in which no read precedes the write that it observed.
func (j *journal) write(ops []checker.Op) {
	// A write that was not refused may be observed from its invocation on. Any other operation is
	// placed at its response, which follows the invocation of every write that it has observed.
	visible := func(o checker.Op) world.Time {
		if o.Kind.Writes() && !o.Refused() {
			return o.Invoke
		}
		return o.Return
	}
	slices.SortStableFunc(ops, func(a, b checker.Op) int { return cmp.Compare(visible(a), visible(b)) })
	for i := range ops {
		j.total++
		ops[i].ID = j.total
		if j.err == nil {
			j.err = j.out.Write(secret.Value(&ops[i]))
		}
	}
	if j.err == nil {
		j.err = j.out.Flush()
	}
}

// close closes the file without removing it.
func (j *journal) close() {
	if j != nil {
		_ = j.file.Close() // the complete history replaces the file
	}
}
