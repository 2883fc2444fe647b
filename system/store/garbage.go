package store

import (
	"bytes"
	"errors"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// Garbage collection runs on request, one part of a region at a time. The leader finds the obsolete
// versions, and all replicas delete them. The safe point is replicated through the log too, so that
// no replica serves a transaction that needs the deleted versions.

// garbageState is a peer's garbage collection state. Times are store turn numbers.
type garbageState struct {
	// safePoint is the timestamp before which versions may be missing.
	safePoint uint64
	// lastWriteTurn is the last turn that wrote to the region.
	lastWriteTurn uint64 `restart:"volatile"`
	// scanStartTurn is the turn in which the current full scan started.
	scanStartTurn uint64 `restart:"volatile"`
	// foundGarbage is set if that scan has seen records that are garbage now or will be at a later
	// safe point.
	foundGarbage bool `restart:"volatile"`
	// scannedClean is set if the scan completed without seeing any such records.
	scannedClean bool `restart:"volatile"`
	// next is the resume key of the scan.
	next []byte `restart:"volatile"`
}

// isClean reports whether a scan would find no garbage at any safe point. It relies on a complete
// scan that began in a later turn than the last write.
func (g *garbageState) isClean() bool { return g.scannedClean && g.lastWriteTurn < g.scanStartTurn }

// collectGarbage scans for garbage and locks, and proposes a command that deletes the garbage.
//
// The command is proposed even if it deletes nothing. Only a current leader can commit it, so
// committing it proves that the scan missed no lock that was acknowledged before the request. Locks
// that were acquired later belong to uncommitted transactions. The outcome records of those
// transactions are kept until another scan has found their locks.
//
// The exception is a hibernating leader that finds nothing, if the caller has offered to obtain
// that proof itself. The region's safe point then stays behind, which is harmless: it protects only
// the records that the region has deleted.
func (s *operations) collectGarbage(p *peer, req *request, c *ordealpb.CollectGarbageRequest) error {
	if !s.cfg.Txn {
		return errors.New("collect garbage: cluster is not transactional")
	}
	if start := c.GetStartKey(); len(start) > 0 && !mvcc.IsEncodedKey(start) && !mvcc.IsRecord(start) {
		return errors.New("collect garbage: start_key must be a region boundary or the previous response's next_key")
	}
	if p.applied.Term != p.group.Term() {
		return regionError{err: region.ServerIsBusy("new leader has not yet applied an entry of its term")}
	}

	// The scan counts as a read: a lock that it misses must commit after LocksUntil.
	if ts := c.GetLocksUntil(); ts > p.reads.scanTS {
		p.reads.scanTS = ts
		p.reads.scanIndex = p.observeRead(ts)
	}
	if p.applied.Index < p.reads.scanIndex {
		return regionError{err: region.ServerIsBusy("earlier prewrites are not yet applied")}
	}

	found, next, err := s.findGarbage(p, c)
	if err != nil {
		s.quarantines.handleReadError(p, err)
		return regionError{err: region.ServerIsBusy("failed to read region data")}
	}
	event.Publish(&s.cfg.Events.GarbageScanned, event.GarbageScanned{
		Store:   s.id(),
		Region:  p.region,
		Index:   p.applied.Index,
		Request: c,
		Next:    next,
		Ops:     found.Ops,
		Locks:   found.Locks,
	})

	resp := &ordealpb.AdminResponse{Regions: []*metapb.Region{p.region}, Locks: found.Locks, NextKey: next}
	if keepsHibernating(p, c) && len(found.Ops) == 0 && len(found.Locks) == 0 {
		resp.Status = p.status()
		s.replyAdmin(req, p, resp)
		return nil
	}

	s.store().markReady(p)
	collect := &ordealpb.CollectGarbageCommand{SafePoint: c.GetSafePoint(), Ops: found.Ops}
	cmd := adminCommand(p.region.GetRegionEpoch(), collect)
	regionErr := s.propose(p, wire.Marshal(cmd), proposal{admin: req, response: resp})
	return asError(regionErr)
}

// keepsHibernating reports whether the leader p handles a request, which may be nil, without
// waking. In a joint configuration, one majority would not confirm the leader.
func keepsHibernating(p *peer, c *ordealpb.CollectGarbageRequest) bool {
	return c.GetKeepHibernating() && p.hibernation.isHibernating() && !region.IsJoint(p.region)
}

// findGarbage scans part of the region, unless an earlier scan showed that the region is clean.
// next is the key at which to resume, or nil at the end of the region.
func (s *operations) findGarbage(
	p *peer, c *ordealpb.CollectGarbageRequest,
) (found mvcc.Garbage, next []byte, err error) {
	from := maxKey(c.GetStartKey(), p.region.GetStartKey())
	g := &p.garbage
	// A request for the start of the region begins a new full scan.
	if bytes.Equal(from, p.region.GetStartKey()) {
		if g.isClean() {
			return found, nil, nil
		}
		g.scanStartTurn = s.turns
		g.foundGarbage = false
		g.scannedClean = false
		g.next = from
	}

	reader := s.store().newReader(p)
	defer reader.close()
	data := mvcc.Region{
		Snapshot: reader,
		Start:    p.region.GetStartKey(),
		End:      p.region.GetEndKey(),
		BytesMax: s.cfg.GarbageBytesMax,
	}
	found, next, err = mvcc.FindGarbage(data, from, c.GetSafePoint(), c.GetLocksUntil())
	if err != nil {
		return found, next, err
	}

	s.meter.onGarbageScanned(p, reader)
	for _, broken := range found.Broken {
		s.store().recordBrokenKey(p, broken)
	}

	// A request that does not resume where the last one ended may skip records, so the scan cannot
	// prove that the region is clean.
	maySkip := !bytes.Equal(from, g.next)
	if found.MoreLater || len(found.Ops) > 0 || maySkip {
		g.foundGarbage = true
	}
	g.scannedClean = next == nil && !g.foundGarbage
	g.next = next
	return found, next, nil
}

// applyGarbage deletes the garbage that the leader found. It first raises the region's safe point,
// which never decreases. If the range has changed since the scan, the command has no effect.
func (s *applier) applyGarbage(p *peer, epoch *metapb.RegionEpoch, c *ordealpb.CollectGarbageCommand, pr *proposal) {
	if !p.matchesVersion(epoch) {
		s.ops.failProposal(p, pr, region.EpochNotMatch(p.region))
		return
	}
	p.garbage.safePoint = max(p.garbage.safePoint, c.GetSafePoint())
	for _, op := range c.GetOps() {
		out, err := s.applyOp(p, op)
		if err != nil {
			s.ops.failProposal(p, pr, region.UndeterminedResult(err.Error()))
			s.quarantines.add(p, p.region, err.Error())
			return
		}
		if out.applied {
			s.recordWrite(p, op)
		}
	}
	event.Publish(&s.cfg.Events.GarbageRemoved, event.GarbageRemoved{
		Store:      s.id(),
		Region:     p.region.GetId(),
		Index:      p.applied.Index,
		SafePoint:  p.garbage.safePoint,
		Descriptor: p.region,
	})
	if pr != nil {
		s.replyToProposal(p, pr, pr.response)
	}
}
