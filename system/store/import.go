package store

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// An import adds pairs to a region without writing them to its log, so each replica writes them only once:
//
//  1. The client reads the region's applied index, and sends the pairs to every member.
//  2. Each member writes them to tables, which it keeps across restarts (import_stage.go).
//  3. The client then has the leader propose an entry, at which each replica ingests its tables.
//
// That entry takes effect only if it directly follows the index of step 1. The region then still has the
// same range, data and members, and any later member starts from a snapshot that includes the pairs. A
// repeated or delayed request has no effect. The rule also tells a member when its tables are obsolete:
// as soon as it has passed that index. If the client disappears, the leader appends an entry for that.
//
// The price is that any other entry voids the import, so the client first gives the pairs their own region.

// importIdleElections is the number of election timeouts without a request after which an import is
// abandoned.
const importIdleElections = 10

// imports holds the store's only import.
type imports struct {
	*shared
	// current is nil if the store has no import.
	current *stagedImport `restart:"volatile"`
}

// importPhase is the state of an import on one store. The phases occur in this order.
type importPhase uint8

const (
	// importReceiving means that the tables are incomplete.
	importReceiving importPhase = iota
	// importKept means that the tables are durable, and that the batch has their record.
	importKept
	// importDurable means that the record is durable too.
	importDurable
	// importDropped means that the tables will be deleted once the end of the import is durable.
	importDropped
)

// stagedImport is an import with its tables.
type stagedImport struct {
	description *ordealpb.Import
	// p is the local peer of the region. It is nil if a restart has found none.
	p      *peer
	phase  importPhase
	tables *engine.Staging
	// isLoaded is set if an earlier incarnation has written the tables.
	isLoaded bool
	// requestTick is the tick of the last request.
	requestTick uint64
	upload
}

// load loads the import that an earlier incarnation has kept, if any.
func (s *imports) load() {
	if tables, note := s.eng.Kept(); tables != nil {
		d := wire.MustDecode[ordealpb.Import](note)
		s.current = &stagedImport{
			description: d,
			p:           s.peers[d.GetRegionId()],
			phase:       importDurable,
			tables:      tables,
			isLoaded:    true,
		}
	}
}

// findComplete returns the import with that description if the store has all of its pairs, and otherwise nil.
func (s *imports) findComplete(d *ordealpb.Import) *stagedImport {
	im := s.current
	if im == nil || !proto.Equal(im.description, d) || (im.phase != importKept && im.phase != importDurable) {
		return nil
	}
	return im
}

// owns reports whether the file of that name is a table of the import. No task may be running.
func (s *imports) owns(name string) bool { return s.current != nil && s.current.tables.Owns(name) }

// proposeIngest proposes the entry of an import. The client must have staged it on all members.
func (s *imports) proposeIngest(p *peer, req *request, d *ordealpb.Import) error {
	if im := s.findComplete(d); im == nil || im.p != p || p.applied.Index != d.GetAfterIndex() {
		return errors.New("the leader has no such import, or has applied other entries since")
	}
	cmd := adminCommand(p.region.GetRegionEpoch(), d)
	return asError(s.ops.propose(p, wire.Marshal(cmd), proposal{admin: req}))
}

// ingestsAt reports whether an entry with the import d takes effect at the given index.
func ingestsAt(d *ordealpb.Import, index uint64) bool {
	return index == d.GetAfterIndex()+1
}

// applyIngest adds the tables of an import to the engine, atomically with the apply state.
func (s *imports) applyIngest(p *peer, d *ordealpb.Import, pr *proposal) {
	if !ingestsAt(d, p.applied.Index) {
		s.applier.replyToProposal(p, pr, &ordealpb.AdminResponse{Error: "another entry has preceded the import"})
		return
	}
	im, err := s.findIntact(d)
	if err != nil {
		s.ops.failProposal(p, pr, region.UndeterminedResult(err.Error()))
		s.quarantines.add(p, p.region, err.Error())
		return
	}

	s.store().publishImported(p, im.tables)
	// All earlier entries were committed to the engine before the import began.
	if s.snapshots.isEmpty(dataRange(p.region)) {
		p.size = sizeState{known: true} // which saves the scan of a region that was just split off
	}
	s.batch.Ingest(im.tables)
	s.batch.Delete(engine.KeptKey())
	s.current = nil
	s.store().putApplyState(p)
	s.store().commit() // the overlay does not track the tables
	s.eng.FinishIngestion()

	p.writeIndex = p.applied.Index
	p.size.recordImport(&s.cfg, d)
	p.traffic.recordImport(d)
	s.applier.replyToProposal(p, pr, &ordealpb.AdminResponse{})
}

// findIntact is like findComplete, but returns an error if the tables are lost. It reads those of an
// earlier incarnation, which may have been damaged or deleted since.
func (s *imports) findIntact(d *ordealpb.Import) (*stagedImport, error) {
	im := s.findComplete(d)
	if im == nil {
		return nil, errors.New("the tables of an import are missing")
	}
	if !im.isLoaded {
		return im, nil
	}
	var sum uint64
	if err := im.tables.Scan(func(key, value []byte) { sum += region.PairChecksum(key, value) }); err != nil {
		return nil, fmt.Errorf("the tables of an import are damaged: %w", err)
	}
	if sum != d.GetChecksum() {
		return nil, errors.New("the tables of an import have the wrong checksum")
	}
	return im, nil
}

// salvage passes the pairs of an import to put, for a recovery that must write them in its only batch.
func (s *imports) salvage(d *ordealpb.Import, put func(key, value []byte)) error {
	im, err := s.findIntact(d)
	if err != nil {
		return err
	}
	return im.tables.Scan(put)
}

// tick ends an import that is obsolete or abandoned.
func (s *imports) tick() {
	s.dropIfObsolete()
	im := s.current
	idleTicksMax := uint64(importIdleElections * s.cfg.ElectionTicks)
	if im == nil || im.phase == importDropped || s.ticks-im.requestTick < idleTicksMax {
		return
	}
	switch p := im.p; {
	case p.group.IsLeader():
		// Followers may have all pairs, even if the leader does not. An empty import never takes effect.
		if p.group.LastIndex() == p.applied.Index && !s.cuts.holds(p) {
			s.store().markReady(p)
			cmd := adminCommand(p.region.GetRegionEpoch(), &ordealpb.Import{})
			_ = s.ops.propose(p, wire.Marshal(cmd), proposal{}) // on failure, the next tick retries
		}
	case im.phase == importReceiving:
		s.drop()
	}
}

// dropIfObsolete drops an import whose entry the local peer will never apply.
func (s *imports) dropIfObsolete() {
	im := s.current
	if im == nil || im.phase == importDropped {
		return
	}
	if im.p == nil || im.p.destroyed || im.p.applied.Index > im.description.GetAfterIndex() {
		s.drop()
	}
}

// drop ends the import. Its tables stay until the next sync, because a crash could still undo the snapshot
// or the removal that has made them obsolete.
func (s *imports) drop() {
	im := s.current
	im.phase = importDropped
	s.batch.Delete(engine.KeptKey())
	s.turn.whenDurable(func() {
		s.snapshots.discardTables(im.tables, im.description.GetRegionId())
		s.current = nil
	})
}
