package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic" //tidy:sync Pebble tells of its flushes from goroutines of its own

	"github.com/cockroachdb/pebble/v2"
)

const (
	// toldMax is how many bytes a tree remembers. When there are more, and no snapshot is open, Pebble makes tables of them
	// with the next flush.
	toldMax = 8 << 20
	// eventBytes is about what an event takes besides its batch.
	eventBytes = 100
)

// opLog is what a tree was told since Pebble has had the last of it.
type opLog struct {
	fs     *crashFS
	events []event
	// kept is how many of them a crash leaves, bytes about what all take.
	kept, bytes int
	// max is toldMax, but for tests.
	max int
	// snapshots counts those that ever were.
	snapshots int
}

type toldKind uint8

const (
	toldBatch toldKind = iota + 1
	toldFlush
	toldCompact
	toldExcise
	toldOpen
	toldClose
	toldCloseAll
)

// event is a thing that a tree was told. batch is the content of one, start and end are the range of an excision, and id
// is a snapshot.
type event struct {
	kind       toldKind
	batch      []byte
	start, end []byte
	id         int
}

func (t *opLog) add(e event) {
	t.events = append(t.events, e)
	t.bytes += eventBytes + len(e.batch)
}

// durable adds an event that no crash takes away, nor what came before it.
func (t *opLog) durable(e event) {
	t.add(e)
	t.kept = len(t.events)
}

// forget forgets the events from one on.
func (t *opLog) forget(from int) {
	for _, e := range t.events[from:] {
		t.bytes -= eventBytes + len(e.batch)
	}
	clear(t.events[from:])
	t.events = t.events[:from]
}

// crash forgets what a crash takes away. All snapshots are closed.
func (t *opLog) crash() {
	t.forget(t.kept)
	if len(t.events) > 0 {
		t.durable(event{kind: toldCloseAll})
	}
}

// opened returns the number of a new snapshot.
func (t *opLog) opened() int {
	t.snapshots++
	t.add(event{kind: toldOpen, id: t.snapshots})
	return t.snapshots
}

func (t *opLog) closed(id int) {
	if last := len(t.events) - 1; last >= t.kept && t.events[last].kind == toldOpen && t.events[last].id == id {
		t.forget(last) // as most are: nothing was committed meanwhile
		return
	}
	t.add(event{kind: toldClose, id: id})
}

// makeTables has Pebble do all that the tree was told, and forgets it. No snapshot may be open, and all batches must be
// flushed.
func (t *opLog) makeTables() (err error) {
	db, err := pebble.Open(folder, simOptions(t.fs, &damages{}, &atomic.Uint64{}))
	if err != nil {
		return fmt.Errorf("make tables: %w", err)
	}
	open := map[int]*pebble.Snapshot{}
	for i, e := range t.events {
		if err = e.tell(db, open); err != nil {
			err = fmt.Errorf("make tables: event %d of %d: %w", i+1, len(t.events), err)
			break
		}
	}
	db.TestOnlyWaitForCleaning()
	err = errors.Join(err, db.Close())
	t.fs.syncFolder()
	t.events, t.kept, t.bytes = nil, 0, 0
	return err
}

// tell has Pebble do what a tree was told. Open are its open snapshots.
func (e *event) tell(db *pebble.DB, open map[int]*pebble.Snapshot) error {
	switch e.kind {
	case toldBatch:
		b := db.NewBatch()
		if err := b.SetRepr(e.batch); err != nil {
			return err
		}
		return db.Apply(b, pebble.NoSync)
	case toldFlush:
		return db.Flush()
	case toldCompact:
		return db.Compact(context.Background(), nil, keysEnd, false)
	case toldExcise:
		return db.Excise(context.Background(), pebble.KeyRange{Start: e.start, End: e.end})
	case toldOpen:
		open[e.id] = db.NewSnapshot()
	case toldClose:
		s := open[e.id]
		delete(open, e.id)
		return s.Close()
	case toldCloseAll:
		for _, id := range slices.Sorted(maps.Keys(open)) {
			if err := open[id].Close(); err != nil {
				return err
			}
		}
		clear(open)
	}
	return nil
}
