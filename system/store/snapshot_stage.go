package store

import (
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/version"
	"ordeal/world"
)

// batchedSnapshotBytesMax limits the size of a snapshot below cluster version 2, at which every
// snapshot is kept in memory and applied as a batch.
const batchedSnapshotBytesMax = 1 << 30

// errMalformedChunk reports a chunk whose checksum is valid but whose pairs are not.
var errMalformedChunk = errors.New("malformed snapshot chunk")

// stage stores the chunks that have arrived in order, and acknowledges them. After the last chunk,
// it finishes the stream. A snapshot stays in memory until it exceeds SnapshotIngestBytes.
func (s *snapshots) stage(in *incomingSnapshot) {
	if in.tables == nil && in.bytes > s.cfg.SnapshotIngestBytes && s.store().ClusterVersion() >= version.V2 {
		in.tables = s.eng.NewStaging(s.cfg.SnapshotTableBytes)
	}
	switch {
	case in.tables != nil:
		// writeBuffered continues at the end of the turn.
	case in.bytes > batchedSnapshotBytesMax:
		s.refuse(in)
	default:
		s.onStored(in, in.next, in.complete)
	}
}

// onStored acknowledges the first count chunks of a stream, or finishes the stream if they are all.
func (s *snapshots) onStored(in *incomingSnapshot, count uint32, all bool) {
	s.meter.onChunksStored(in)
	if all {
		s.finishReceiving(in)
		return
	}
	in.stored = count
	s.acknowledge(in.newAck())
}

// writeBuffered starts to write the buffered chunks of each stream that has no running task. The
// stream of a busy sender also waits for the budget, which delays its acknowledgments and thereby
// the sender.
func (s *snapshots) writeBuffered() {
	for _, in := range slices.Clone(s.receiving) {
		if in.tables == nil || in.writing || len(in.buffered) == 0 {
			continue
		}
		if in.senderBusy && s.busyBudget.available(s.now) <= 0 {
			continue
		}
		s.startWriting(in)
		moveToEnd(s.receiving, in)
	}
}

// startWriting starts a task that adds the buffered chunks to the tables.
func (s *snapshots) startWriting(in *incomingSnapshot) {
	s.meter.onChunksWriting(in)
	w := &chunkWrite{tables: in.tables, chunks: in.buffered, last: in.complete}
	count := in.next
	in.buffered = nil
	in.writing = true
	task := world.Task{Run: w.run, Syncs: w.last}
	for _, data := range w.chunks {
		task.Bytes += len(data)
	}
	if in.senderBusy {
		s.busyBudget.spend(task.Bytes)
	}
	s.tasks.start(task, func() {
		in.writing = false
		switch {
		case !slices.Contains(s.receiving, in):
			// The stream has ended meanwhile.
		case w.err != nil:
			s.publishStagingError(in.region, w.err)
			s.refuse(in)
		default:
			s.onStored(in, count, w.last)
		}
	})
}

// chunkWrite adds chunks to tables, outside the event loop.
type chunkWrite struct {
	tables *engine.Staging
	// chunks holds the data of the chunks, in order.
	chunks [][]byte
	// last is set if the chunks end the snapshot.
	last bool
	// err is the first error, after which the tables must be discarded.
	err error
}

// run adds the chunks, and makes the tables durable after the last.
func (w *chunkWrite) run() {
	add := func(key, value []byte) {
		if w.err == nil {
			w.err = w.tables.Add(key, value)
		}
	}
	for _, data := range w.chunks {
		if valid := eachPair(data, add); !valid {
			w.err = errMalformedChunk
		}
	}
	if w.last && w.err == nil {
		w.err = w.tables.Finish()
	}
}

// addStaged adds the pairs of a complete snapshot to the batch. It panics if a chunk is malformed.
func (s *snapshots) addStaged(p *peer, in *incomingSnapshot) {
	if in.tables != nil {
		s.meter.onIngested(p, in)
		s.batch.Ingest(in.tables)
		return
	}
	for seq, data := range in.buffered {
		valid := eachPair(data, func(k, v []byte) { s.batch.Put(engine.DataKey(k), v) })
		s.store().assert(p, valid, "snapshot chunk %d is malformed", seq)
	}
}

// discardStaged deletes the tables of a stream, if it has any.
func (s *snapshots) discardStaged(in *incomingSnapshot) {
	if in.tables != nil {
		s.discardTables(in.tables, in.region)
	}
}

// discardTables deletes the staged tables of a region, after any task that still writes to them.
func (s *snapshots) discardTables(tables *engine.Staging, region uint64) {
	var err error
	s.tasks.start(world.Task{Run: func() { err = tables.Discard() }}, func() {
		if err != nil {
			s.undeleted = append(s.undeleted, tables)
			s.publishStagingError(region, err)
		}
	})
}

// publishStagingError publishes a failure to write or delete the staged tables of a region.
func (s *snapshots) publishStagingError(region uint64, err error) {
	event.Publish(&s.cfg.Events.SnapshotFailed, event.SnapshotFailed{Store: s.id(), Region: region, Err: err})
}

// checkStaged returns an error if the disk has a staged table that no stream, import or task owns,
// unless the disk has refused to delete that table.
func (s *snapshots) checkStaged() error {
	if len(s.receiving) > 0 || !s.tasks.isIdle() {
		return nil
	}
	names, err := s.eng.StagedTables()
	for _, name := range names {
		ownsTable := func(staging *engine.Staging) bool { return staging.Owns(name) }
		if !s.imports.owns(name) && !slices.ContainsFunc(s.undeleted, ownsTable) {
			return fmt.Errorf("table %s of a snapshot was never deleted", name)
		}
	}
	return err
}

// dropSpools removes the chunks that a build of version 1 received before it was replaced.
func (s *snapshots) dropSpools() {
	if lo, hi := engine.AllSpoolsRange(); !s.isEmpty(lo, hi) {
		s.batch.DeleteRange(lo, hi)
		s.store().commit()
	}
}
