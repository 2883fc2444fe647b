package store

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
)

// validate returns an error unless the store can execute plan. A store cannot refuse a committed
// plan, so every condition must be checked before the store votes for it.
func (s *recovery) validate(plan *ordealpb.RecoveryPlan) error {
	if err := checkNewRegions(plan); err != nil {
		return err
	}
	var previous *metapb.Region
	for _, recovered := range plan.GetRegions() {
		r := recovered.GetRegion()
		if previous != nil && !endsBefore(previous, r) {
			return fmt.Errorf("%s does not follow %s", region.Format(r), region.Format(previous))
		}
		previous = r
		if len(r.GetPeers()) != 1 || s.peers[r.GetId()] != nil || s.tombstones[r.GetId()] != 0 {
			return fmt.Errorf("%s is not a new region with one peer", region.Format(r))
		}
		for _, local := range s.ranges.allOverlapping(0, r.GetStartKey(), r.GetEndKey()) {
			if _, ended := slices.BinarySearch(plan.GetEndedRegions(), local.GetId()); !ended {
				return fmt.Errorf("%s overlaps %s, which does not end", region.Format(r), region.Format(local))
			}
		}
		if id := recovered.GetSourceRegionId(); id != 0 && s.isLocal(r) {
			source := s.peers[id]
			if source == nil || !source.initialized() || !covers(source.region, r) {
				return fmt.Errorf("no replica of region %d holds the range of %s", id, region.Format(r))
			}
		}
	}
	return nil
}

// checkNewRegions returns an error unless each new region of plan is well formed and has its own
// ID.
func checkNewRegions(plan *ordealpb.RecoveryPlan) error {
	seen := map[uint64]bool{}
	for _, recovered := range plan.GetRegions() {
		r := recovered.GetRegion()
		isInvalid := func(p *metapb.Peer) bool { return p.GetId() == 0 || p.GetRole() != metapb.PeerRole_Voter }
		switch {
		case r.GetId() == 0 || seen[r.GetId()]:
			return fmt.Errorf("%s has no ID of its own", region.Format(r))
		case r.GetRegionEpoch() == nil || slices.ContainsFunc(r.GetPeers(), isInvalid):
			return fmt.Errorf("%s needs an epoch, and a voter with an ID", region.Format(r))
		case len(r.GetEndKey()) > 0 && string(r.GetStartKey()) >= string(r.GetEndKey()):
			return fmt.Errorf("%s has no keys", region.Format(r))
		}
		seen[r.GetId()] = true
	}
	return nil
}

// isLocal reports whether r has a peer on this store.
func (s *recovery) isLocal(r *metapb.Region) bool { return region.FindPeer(r, s.cfg.StoreID) != nil }

// endsBefore reports whether all keys of a precede all keys of b.
func endsBefore(a, b *metapb.Region) bool {
	return len(a.GetEndKey()) > 0 && string(a.GetEndKey()) <= string(b.GetStartKey())
}

// covers reports whether outer contains every key of inner.
func covers(outer, inner *metapb.Region) bool {
	return region.Contains(outer, inner.GetStartKey()) && region.EndsIn(outer, inner.GetEndKey())
}

// execute replaces the ended regions of a committed plan with the new ones, and resumes the store.
// All changes are in one batch, which also holds the new generation. After a crash, the plan has
// therefore either taken effect or is executed again.
func (s *recovery) execute(plan *ordealpb.RecoveryPlan) {
	// A new region inherits from its source like the child of a split. An empty one has no source.
	sources := map[uint64]*peer{0: {}}
	carried := s.carriedEntries(plan.GetEndedRegions())
	for _, recovered := range plan.GetRegions() {
		id := recovered.GetSourceRegionId()
		if sources[id] == nil && s.isLocal(recovered.GetRegion()) {
			sources[id] = s.peers[id]
			s.applyRemainingWrites(sources[id], carried[id])
		}
	}
	for _, id := range plan.GetEndedRegions() {
		s.endReplica(id)
	}

	// Keep only the data that a new local region adopts from its source.
	var created []*ordealpb.RecoveredRegion
	for _, recovered := range plan.GetRegions() {
		r, source := recovered.GetRegion(), recovered.GetSourceRegionId()
		if !s.isLocal(r) || source == 0 {
			s.batch.DeleteRange(dataRange(r))
		}
		if s.isLocal(r) {
			s.splits.writeInitialState(r, r.GetPeers()[0], nil, sources[source])
			created = append(created, recovered)
		}
	}

	s.resume(plan)
	s.store().commit() // the new peers are loaded from disk
	for _, recovered := range created {
		p := s.store().openSoleVoter(recovered.GetRegion())
		p.merge.history = sources[recovered.GetSourceRegionId()].merge.history
		p.size.partial = true
	}
}

// endReplica destroys the local replica of an ended region, if any. It keeps the data of a replica
// that is not corrupt, since a new region may adopt it.
func (s *recovery) endReplica(id uint64) {
	if q := s.quarantines.find(id); q != nil {
		s.quarantines.discard(q)
	}
	if p := s.peers[id]; p != nil {
		s.ops.failAll(p, "region was replaced when failed stores were removed")
		s.snapshots.stop(p)
		s.hashes.stop(p)
		s.store().destroyPeer(p, p.region.GetRegionEpoch(), nil)
	}
}

// carriedEntries returns the entries that the unapplied CommitMerges of the given regions carry, by
// the ID of the merge's source. The source has committed them, even if the merge never takes
// effect.
func (s *recovery) carriedEntries(regions []uint64) map[uint64][]*raft.Entry {
	carried := map[uint64][]*raft.Entry{}
	for _, id := range regions {
		p := s.peers[id]
		if p == nil || !p.initialized() {
			continue
		}
		for _, e := range p.unappliedEntries() {
			if raft.IsConfChange(e) {
				continue
			}
			merge := wire.MustDecode[ordealpb.Command](e.GetData()).GetAdmin().GetCommitMerge()
			source := merge.GetSource().GetId()
			for _, encoded := range merge.GetEntries() {
				carried[source] = append(carried[source], wire.MustDecode[raft.Entry](encoded))
			}
		}
	}
	return carried
}

// extendLog adds committed entries to log, which holds the entries after the index applied. As in
// Raft, an entry with another term replaces the rest of the log. Entries that would leave a gap are
// omitted. The argument is not modified.
func extendLog(applied uint64, log, committed []*raft.Entry) []*raft.Entry {
	log = slices.Clone(log)
	for _, e := range committed {
		next := applied + uint64(len(log)) + 1
		if e.GetIndex() <= applied || e.GetIndex() > next {
			continue
		}
		i := e.GetIndex() - applied - 1
		if e.GetIndex() == next || log[i].GetTerm() != e.GetTerm() {
			log = append(log[:i], e)
		}
	}
	return log
}

// applyRemainingWrites applies the writes in p's log that are not known to be committed. The
// lost majority may have acknowledged them. The survivor itself may even have applied them, and
// lost that work in a power failure. carried holds further entries of p's region, which have
// reached this store in the log of a merge's target.
//
// The writes have the effect that they would have had in the region. They stop at a corrupt block,
// and at a CommitMerge, because later writes depend on the data of another region.
func (s *recovery) applyRemainingWrites(p *peer, carried []*raft.Entry) {
	if !p.isMember() {
		return // the peer has skipped the writes since its removal
	}
	future := s.store().project(p)
	for _, e := range extendLog(p.applied.Index, p.unappliedEntries(), carried) {
		cmd := future.advance(e)
		if cmd.GetAdmin().GetCommitMerge() != nil {
			return
		}
		event.Publish(&s.cfg.Events.EntrySalvaged, event.EntrySalvaged{
			Store:     s.id(),
			Region:    p.region,
			Index:     e.GetIndex(),
			Projected: future.region,
		})
		if d := cmd.GetAdmin().GetIngest(); d != nil {
			put := func(key, value []byte) { s.applier.put(key, slices.Clone(value)) }
			if s.imports.salvage(d, put) != nil {
				return
			}
		}
		ops := cmd.GetOps()
		if gc := cmd.GetAdmin().GetCollectGarbage(); gc != nil {
			p.garbage.safePoint = max(p.garbage.safePoint, gc.GetSafePoint())
			ops = gc.GetOps()
		}
		// The writes need the projected range, which may differ from that in the store's tables.
		projected := &peer{region: future.region, meta: p.meta, applied: p.applied, garbage: p.garbage}
		for _, op := range ops {
			if _, err := s.applier.applyOp(projected, op); err != nil {
				return // the new replica finds the block again
			}
		}
	}
}

// projection follows the descriptor of a region through log entries, without applying them.
type projection struct {
	// store only decodes membership changes. A projection never modifies it.
	store *Store
	// region is the descriptor after the entries so far.
	region *metapb.Region
	// prepareIndex is the index of the PrepareMerge that has frozen the region, or 0.
	prepareIndex uint64
}

// project returns a projection that starts at p's applied index.
func (s *Store) project(p *peer) *projection {
	return &projection{store: s, region: p.region, prepareIndex: p.merge.prepared.GetCommitIndex()}
}

// advance moves the projection past the next entry, by the rules of applier.apply. It returns the
// entry's command if that would take effect, and nil otherwise or for a membership change.
func (f *projection) advance(e *raft.Entry) *ordealpb.Command {
	if raft.IsConfChange(e) {
		_, change, epochMatches := f.store.membership.decodeChange(&peer{region: f.region}, e)
		if epochMatches && f.prepareIndex == 0 {
			f.region = regionAfterChange(f.region, change)
		}
		return nil
	}
	cmd := wire.MustDecode[ordealpb.Command](e.GetData())
	admin := cmd.GetAdmin()
	// A frozen region applies only the RollbackMerge of its current merge.
	if f.prepareIndex != 0 {
		if admin.GetRollbackMerge().GetCommitIndex() != f.prepareIndex {
			return nil
		}
		f.prepareIndex = 0
		f.raiseEpoch(0)
		return cmd
	}
	// Writes depend only on the key range. Admin commands also depend on the membership.
	writes := admin == nil || admin.GetCollectGarbage() != nil
	if !region.CheckEpoch(cmd.GetEpoch(), f.region.GetRegionEpoch(), !writes, true /* checkVersion */) {
		return nil
	}
	switch body := admin.GetBody().(type) {
	case *ordealpb.AdminCommand_Split:
		parts, own := splitParts(f.region, body.Split)
		f.region = parts[own]
	case *ordealpb.AdminCommand_PrepareMerge:
		f.prepareIndex = e.GetIndex()
		f.raiseEpoch(1)
	case *ordealpb.AdminCommand_CommitMerge:
		f.region = regionAfterMerge(f.region, body.CommitMerge.GetSource())
	case *ordealpb.AdminCommand_Ingest:
		if !ingestsAt(body.Ingest, e.GetIndex()) {
			return nil
		}
	case *ordealpb.AdminCommand_RefuseMerge:
		f.raiseEpoch(0)
	}
	return cmd
}

// raiseEpoch increments the region's version, and adds confChanges to its conf_ver.
func (f *projection) raiseEpoch(confChanges uint64) {
	f.region = region.Clone(f.region)
	f.region.RegionEpoch.Version++
	f.region.RegionEpoch.ConfVer += confChanges
}
