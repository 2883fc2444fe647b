package harness

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// journal writes the history of a trial in wall time while it is made, so that a process that is killed leaves it. Each
// operation has one line. One that was still open when it was written stays so in the journal, as if its client had
// never heard of it: that is less than is known, but not wrong. At the end the whole history takes its place.
type journal struct {
	file *os.File
	out  *checker.Writer
	// written is how many operations of each client are in the file, given how many of all, at when they came there.
	written []int
	given   int
	at      world.Time
	err     error
}

// journalEvery is how often a journal is written.
const journalEvery = 250 * time.Millisecond

// openJournal begins one in the trial's folder.
func (s *Session) openJournal() error {
	if s.Out == "" {
		return nil
	}
	f, err := os.Create(filepath.Join(s.Out, HistoryFile))
	if err != nil {
		return err
	}
	s.journal = &journal{file: f, out: checker.NewWriter(f)}
	return nil
}

// keep writes what was recorded since the last time. It has its turn, and gives it away while it writes.
func (j *journal) keep(s *Session, now world.Time) {
	if j == nil || j.err != nil || now.Sub(j.at) < journalEvery {
		return
	}
	j.at = now
	var ops []checker.Op
	for i, r := range s.recs {
		if i == len(j.written) {
			j.written = append(j.written, 0)
		}
		r.From(j.written[i], func(o *checker.Op) { ops = append(ops, *o) })
		j.written[i] = r.Len()
	}
	write := func() { j.write(ops) }
	if a, ok := s.Stage.(interface{ away(func()) }); ok {
		a.away(write)
		return
	}
	write()
}

// write writes some operations in an order in which none comes before the write that it saw.
func (j *journal) write(ops []checker.Op) {
	visible := func(o checker.Op) world.Time {
		if changes(&o) {
			return o.Invoke
		}
		return o.Return
	}
	slices.SortStableFunc(ops, func(a, b checker.Op) int { return cmp.Compare(visible(a), visible(b)) })
	for i := range ops {
		j.given++
		if ops[i].ID = j.given; j.err == nil {
			j.err = j.out.Write(&ops[i])
		}
	}
	if j.err == nil {
		j.err = j.out.Flush()
	}
}

// changes says whether others may see something of an operation.
func changes(o *checker.Op) bool {
	refused := (o.Kind == checker.CAS || o.Kind == checker.CAD) && o.Outcome == checker.Ok && !o.Swapped
	return o.Kind.Writes() && !refused
}

// close gives the file back, which stays.
func (j *journal) close() {
	if j != nil {
		_ = j.file.Close() // the whole history takes its place, or nobody is left who would hear of an error
	}
}
