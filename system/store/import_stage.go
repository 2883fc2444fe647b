package store

import (
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/world"
)

// importBacklogBytes is the size of the unwritten pairs from which on a store refuses further ones.
const importBacklogBytes = 4 << 20

// upload is the progress of an import's pairs from the client to the tables.
type upload struct {
	// keys, bytes and checksum describe the pairs that have arrived.
	keys, bytes, checksum uint64
	// backlog is the size of those that no task has written yet.
	backlog int
	// writer belongs to the tasks.
	writer pairWriter
	// err is the first error, after which the import cannot be completed.
	err error
}

// pairWriter adds pairs to tables, outside the event loop.
type pairWriter struct {
	tables *engine.Staging
	// err is the first error, after which the tables take no more pairs.
	err error
}

// write adds pairs, and makes the tables durable after the last.
func (w *pairWriter) write(pairs []*kvrpcpb.KvPair, isLast bool) error {
	for i := 0; i < len(pairs) && w.err == nil; i++ {
		w.err = w.tables.Add(pairs[i].GetKey(), pairs[i].GetValue())
	}
	if isLast && w.err == nil {
		w.err = w.tables.Finish()
	}
	return w.err
}

// stage accepts pairs of an import, and returns its progress. It responds before the pairs are written, so
// that the client can send the next ones meanwhile. req must therefore belong to the store.
func (s *imports) stage(p *peer, req *ordealpb.StageRequest) (*ordealpb.StageResponse, error) {
	im, err := s.findOrBegin(p, req.GetImport())
	if err != nil {
		return nil, err
	}
	im.requestTick = s.ticks
	isNew := im.phase == importReceiving && req.GetOffset() >= im.keys && len(req.GetPairs()) > 0
	if isNew && im.err == nil {
		if err := s.checkPairs(im, req); err != nil {
			return nil, err
		}
		s.startWriting(im, req.GetPairs())
	}
	return &ordealpb.StageResponse{Full: im.backlog >= importBacklogBytes, Durable: im.phase == importDurable}, im.err
}

// findOrBegin returns the import with the description d, and begins it unless the store has another.
func (s *imports) findOrBegin(p *peer, d *ordealpb.Import) (*stagedImport, error) {
	s.dropIfObsolete()
	switch im := s.current; {
	case s.cfg.Txn:
		return nil, errNotRaw
	case s.store().ClusterVersion() < version.V7:
		return nil, errors.New("imports need cluster version 7")
	case d.GetKeys() == 0 || d.GetBytes() > region.ImportBytesMax:
		return nil, fmt.Errorf("an import needs at least one pair, and at most %d B", region.ImportBytesMax)
	case d.GetRegionId() != p.region.GetId() || d.GetAfterIndex() != p.applied.Index:
		return nil, fmt.Errorf("the import follows entry %d of region %d, but the peer is at entry %d of region %d",
			d.GetAfterIndex(), d.GetRegionId(), p.applied.Index, p.region.GetId())
	case im == nil:
	case im.phase == importDropped || !proto.Equal(im.description, d):
		return nil, errors.New("the store has another import")
	default:
		return im, nil
	}

	d = proto.CloneOf(d)
	if err := wire.DropUnknown(d); err != nil { // it will be stored
		return nil, err
	}
	s.current = &stagedImport{description: d, p: p, tables: s.eng.NewStaging(s.cfg.SnapshotTableBytes)}
	s.current.writer.tables = s.current.tables
	return s.current, nil
}

// checkPairs returns an error unless the pairs of req can be added to im now.
func (s *imports) checkPairs(im *stagedImport, req *ordealpb.StageRequest) error {
	key, isOutside := firstOutside(im.p.region, req.GetPairs(), (*kvrpcpb.KvPair).GetKey)
	switch {
	case req.GetOffset() != im.keys || im.keys == im.description.GetKeys():
		return fmt.Errorf("the store has %d of the import's %d pairs", im.keys, im.description.GetKeys())
	case im.backlog >= importBacklogBytes:
		return errors.New("the store has yet to write earlier pairs")
	case s.space.isLow():
		return errors.New("disk is nearly full")
	case isOutside:
		return fmt.Errorf("key %s is outside the region", region.FormatKey(key))
	}
	return region.CheckBatchPut(req.GetPairs())
}

// startWriting starts a task that adds pairs to the tables. After the last pair, it keeps the tables.
func (s *imports) startWriting(im *stagedImport, pairs []*kvrpcpb.KvPair) {
	size := 0
	for _, pair := range pairs {
		size += len(pair.GetKey()) + len(pair.GetValue())
		im.checksum += region.PairChecksum(pair.GetKey(), pair.GetValue())
	}
	im.keys += uint64(len(pairs))
	im.bytes += uint64(size)
	d := im.description
	isLast := im.keys >= d.GetKeys()
	isExact := im.keys == d.GetKeys() && im.bytes == d.GetBytes() && im.checksum == d.GetChecksum()
	if im.bytes > d.GetBytes() || (isLast && !isExact) {
		im.err = errors.New("the pairs differ from the description of the import")
		return
	}

	im.backlog += size
	s.space.onWritten(size)
	var err error
	write := func() { err = im.writer.write(pairs, isLast) }
	s.tasks.start(world.Task{Run: write, Bytes: size, Syncs: isLast}, func() {
		im.backlog -= size
		im.err = cmp.Or(im.err, err)
		if isLast && im.err == nil && im.phase == importReceiving {
			s.keep(im)
		}
	})
}

// keep records an import whose tables are durable. The sync also covers the peer's applied index.
func (s *imports) keep(im *stagedImport) {
	im.phase = importKept
	s.batch.Keep(im.tables, wire.Marshal(im.description))
	s.turn.whenDurable(func() { im.phase = max(im.phase, importDurable) })
}
