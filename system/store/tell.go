package store

import (
	"bytes"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/raft"
	"ordeal/world"
)

// Events that take work to prepare are told here, and only if there are listeners.

// id is the store's id, as events have it.
func (s *Store) id() world.NodeID { return world.NodeID(s.cfg.StoreID) }

// tellPersisting tells what a group puts on the disk.
func (s *Store) tellPersisting(p *peer, rd *raft.Ready) {
	id, all := p.region.GetId(), s.cfg.Events
	if all.Appended.Heard() {
		for _, e := range rd.Appended {
			all.Appended.Tell(event.Appended{
				Store: s.id(), Region: id, Index: e.GetIndex(), Term: e.GetTerm(), Hash: xxhash.Sum64(e.GetData()),
			})
		}
	}
	s.tellConfChanges(p, rd)
	if !rd.HardStateChanged {
		return
	}
	hard := p.group.HardState()
	if hard.Vote == p.meta.GetId() {
		all.Campaigned.Tell(event.Campaigned{Store: s.id(), Region: id, Term: hard.Term})
	}
	now := event.HardState{Store: s.id(), Region: id, Term: hard.Term, Vote: hard.Vote, Commit: hard.Commit}
	all.HardState.Tell(now)
	if all.HardStateDurable.Heard() && rd.Persisted != nil {
		// Term and vote may have been written earlier; what leaves behind the barrier rests on them all the same.
		if !rd.HardStateWritten {
			now.Commit = 0
		}
		s.turn.whenDurable(func() {
			if !p.destroyed {
				all.HardStateDurable.Tell(event.HardStateDurable(now))
			}
		})
	}
}

// tellReads tells which reads the group has confirmed, and for whom.
func (s *Store) tellReads(p *peer, rd *raft.Ready) {
	id := p.region.GetId()
	served := func(term, index uint64) {
		s.cfg.Events.ReadIndexServed.Tell(event.ReadIndexServed{Store: s.id(), Region: id, Term: term, Index: index})
	}
	for _, c := range rd.Reads {
		s.cfg.Events.ReadConfirmed.Tell(event.ReadConfirmed{Store: s.id(), Region: id, Token: c.Token, Index: c.Index})
		if p.group.IsLeader() {
			served(p.group.Term(), c.Index)
		}
	}
	for _, m := range rd.Send {
		if raft.GivesReadIndex(m) {
			served(m.GetTerm(), m.GetIndex())
		}
	}
}

// tellConfChanges tells of the membership changes that were put into the log, and more of those that a leader has made.
func (s *Store) tellConfChanges(p *peer, rd *raft.Ready) {
	for _, e := range rd.Appended {
		if !raft.IsConfChange(e) {
			continue
		}
		kept := event.ConfChangePersisted{Store: s.id(), Region: p.region.GetId(), Index: e.GetIndex()}
		if rd.HardStateWritten {
			kept.Commit = p.group.CommitIndex()
		}
		s.cfg.Events.ConfChangePersisted.Tell(kept)
		if s.cfg.Events.ConfChangeProposed.Heard() && p.group.IsLeader() {
			_, c, _ := s.membership.decodeChange(p, e)
			s.cfg.Events.ConfChangeProposed.Tell(event.ConfChangeProposed{
				Store: s.id(), Before: p.region, After: changed(p.region, c),
				Index: e.GetIndex(), Term: e.GetTerm(), Applied: p.applied.Index, PromoteLagMax: s.cfg.PromoteLagMax,
			})
		}
	}
}

// tellApplied tells of an entry that is about to take effect.
func (s *Store) tellApplied(p *peer, e *raft.Entry, cmd *ordealpb.Command) {
	if s.cfg.Events.Applied.Heard() {
		s.cfg.Events.Applied.Tell(event.Applied{
			Store: s.id(), Region: p.region.GetId(), Index: p.applied.Index, Term: p.applied.Term,
			Hash: xxhash.Sum64(e.GetData()),
		})
	}
	if !s.cfg.Events.EntryEpoch.Heard() {
		return
	}
	if raft.IsConfChange(e) {
		cmd = &ordealpb.Command{}
		if cc, err := raft.DecodeConfChange(e); err != nil || proto.Unmarshal(cc.Context, cmd) != nil {
			return // whoever applies it reports the error
		}
	}
	if epoch := cmd.GetEpoch(); epoch != nil {
		s.cfg.Events.EntryEpoch.Tell(event.EntryEpoch{
			Store: s.id(), Region: p.region.GetId(), Index: p.applied.Index, Epoch: epoch,
		})
	}
}

// tellEffect tells what an operation has written or deleted.
func (s *Store) tellEffect(p *peer, op *ordealpb.Op) {
	wrote := func(key, value []byte) {
		s.cfg.Events.Wrote.Tell(event.Wrote{
			Store: s.id(), Region: p.region.GetId(), Index: p.applied.Index, Key: key, Value: value,
		})
	}
	deleted := func(start, end []byte) {
		s.cfg.Events.Deleted.Tell(event.Deleted{
			Store: s.id(), Region: p.region.GetId(), Index: p.applied.Index, Start: start, End: end,
		})
	}
	switch op.GetKind() {
	case ordealpb.Op_PUT, ordealpb.Op_COMPARE_AND_SWAP:
		wrote(op.GetKey(), op.GetValue())
	case ordealpb.Op_BATCH_PUT:
		for _, kv := range op.GetPairs() {
			wrote(kv.GetKey(), kv.GetValue())
		}
	case ordealpb.Op_DELETE, ordealpb.Op_COMPARE_AND_DELETE:
		if s.cfg.Events.Deleted.Heard() {
			deleted(op.GetKey(), append(bytes.Clone(op.GetKey()), 0))
		}
	case ordealpb.Op_DELETE_RANGE:
		deleted(op.GetKey(), clipEnd(op.GetValue(), p.region.GetEndKey()))
	}
}

// tellStateHash tells the hash of a peer's data at its applied index, which must be committed.
func (s *Store) tellStateHash(p *peer) {
	if s.cfg.Events.StateHash.Heard() {
		hash, pairs, err := s.HashRegion(p.region)
		if err != nil {
			s.quarantines.readFailed(p, err)
			return
		}
		s.cfg.Events.StateHash.Tell(event.StateHash{
			Store: s.id(), Region: p.region.GetId(), Index: p.applied.Index, Hash: hash, Pairs: pairs,
		})
	}
}

// tellRegionState tells a peer's state beside its data.
func (s *Store) tellRegionState(p *peer, changed bool) {
	if !p.initialised() {
		return
	}
	s.cfg.Events.MergeHistory.Tell(event.MergeHistory{Store: s.id(), Region: p.region, Merged: p.merge.history})
	if !s.cfg.Events.RegionState.Heard() {
		return
	}
	state := region.Format(p.region)
	if p.group.AutoLeave() {
		state += ", joint until that is done"
	}
	if m := p.merge.prepared; m != nil {
		state += fmt.Sprintf(", merging since %d/%d with %s, from %d",
			m.GetCommitTerm(), m.GetCommitIndex(), region.Format(m.GetTarget()), m.GetMinIndex())
	}
	for _, m := range p.merge.history.GetRegions() {
		state += fmt.Sprintf(", r%d into r%d at v%d", m.GetId(), m.GetInto(), m.GetVersion())
	}
	if v := p.merge.history.GetForgotten(); v > 0 {
		state += fmt.Sprintf(", forgotten up to v%d", v)
	}
	s.cfg.Events.RegionState.Tell(event.RegionState{
		Store: s.id(), Region: p.region.GetId(), Index: p.applied.Index, Changed: changed, State: state,
	})
}
