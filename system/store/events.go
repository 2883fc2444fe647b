package store

import (
	"bytes"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// The store publishes events for metrics, logs and the invariants of tests, and never depends on a
// subscriber. This file keeps the longer ones out of the code that they describe. An event that is
// expensive to build is built only if it has subscribers.

// id returns the store ID in the type that events use.
func (s *Store) id() world.NodeID { return world.NodeID(s.cfg.StoreID) }

// publishPersisting publishes the entries and hard state that a group is writing. HardStateDurable
// follows once the turn is durable, unless the peer has been destroyed by then. Its Commit is 0 if
// rd did not write the hard state.
func (s *Store) publishPersisting(p *peer, rd *raft.Ready) {
	id := p.region.GetId()
	bus := s.cfg.Events
	if rd.LeaderChanged && !p.group.IsLeader() {
		event.Publish(&bus.LeaderChanged, event.LeaderChanged{
			Store:  s.id(),
			Region: id,
			Term:   p.group.Term(),
			Leader: p.group.Leader(),
		})
	}
	if event.HasSubscribers(&bus.Appended) {
		for _, e := range rd.Appended {
			event.Publish(&bus.Appended, event.Appended{
				Store:   s.id(),
				Region:  id,
				Index:   e.GetIndex(),
				Term:    e.GetTerm(),
				Hash:    xxhash.Sum64(e.GetData()),
				Payload: payloadOf(e),
			})
		}
	}
	s.publishConfChanges(p, rd)

	if !rd.HardStateChanged {
		return
	}
	hs := p.group.HardState()
	if hs.Vote == p.meta.GetId() {
		event.Publish(&bus.Campaigned, event.Campaigned{Store: s.id(), Region: id, Term: hs.Term})
	}
	state := event.HardState{Store: s.id(), Region: id, Term: hs.Term, Vote: hs.Vote, Commit: hs.Commit}
	event.Publish(&bus.HardState, state)
	if event.HasSubscribers(&bus.HardStateDurable) && rd.Persisted != nil {
		// The term and vote may have been written earlier, but the messages after this barrier
		// still depend on them.
		if !rd.HardStateWritten {
			state.Commit = 0
		}
		s.turn.whenDurable(func() {
			if !p.destroyed {
				event.Publish(&bus.HardStateDurable, event.HardStateDurable(state))
			}
		})
	}
}

// publishReads publishes the reads that the group confirmed and the read indexes that it served.
func (s *Store) publishReads(p *peer, rd *raft.Ready) {
	id := p.region.GetId()
	served := func(term, index uint64) {
		event.Publish(&s.cfg.Events.ReadIndexServed, event.ReadIndexServed{
			Store:  s.id(),
			Region: id,
			Term:   term,
			Index:  index,
		})
	}
	for _, c := range rd.Reads {
		event.Publish(&s.cfg.Events.ReadConfirmed, event.ReadConfirmed{
			Store:  s.id(),
			Region: id,
			Token:  c.Token,
			Index:  c.Index,
		})
		if p.group.IsLeader() {
			served(p.group.Term(), c.Index)
		}
	}
	for _, m := range rd.Send {
		if raft.IsReadIndexResp(m) {
			served(m.GetTerm(), m.GetIndex())
		}
	}
	if rd.ByLease {
		event.Publish(&s.cfg.Events.LeaseRead, event.LeaseRead{
			Store:     s.id(),
			Region:    p.region,
			Term:      p.group.Term(),
			Remaining: p.group.UntilLeaseExpires(),
		})
	}
}

// publishConfChanges publishes the membership changes appended to the log, with more detail on the
// leader.
func (s *Store) publishConfChanges(p *peer, rd *raft.Ready) {
	for _, e := range rd.Appended {
		if !raft.IsConfChange(e) {
			continue
		}
		persisted := event.ConfChangePersisted{Store: s.id(), Region: p.region.GetId(), Index: e.GetIndex()}
		if rd.HardStateWritten {
			persisted.Commit = p.group.CommitIndex()
		}
		event.Publish(&s.cfg.Events.ConfChangePersisted, persisted)
		if event.HasSubscribers(&s.cfg.Events.ConfChangeProposed) && p.group.IsLeader() {
			_, c, _ := s.membership.decodeChange(p, e)
			event.Publish(&s.cfg.Events.ConfChangeProposed, event.ConfChangeProposed{
				Store:         s.id(),
				Before:        p.region,
				After:         regionAfterChange(p.region, c),
				Index:         e.GetIndex(),
				Term:          e.GetTerm(),
				Applied:       p.applied.Index,
				PromoteLagMax: p.retention.proposedLagMax,
			})
		}
	}
}

// publishApplied publishes an entry that is about to be applied.
func (s *Store) publishApplied(p *peer, e *raft.Entry) {
	if event.HasSubscribers(&s.cfg.Events.Applied) {
		event.Publish(&s.cfg.Events.Applied, event.Applied{
			Store:   s.id(),
			Region:  p.region.GetId(),
			Index:   p.applied.Index,
			Term:    p.applied.Term,
			Hash:    xxhash.Sum64(e.GetData()),
			Payload: payloadOf(e),
		})
	}
}

// Few runs have a disaster, and few of those find unapplied entries. A store therefore rehearses its part
// in a recovery before each change of a region, and before one in rehearsalInterval other entries.
const rehearsalInterval = 32

// adminField is the number of the field that holds an admin command.
var adminField = uint64((&ordealpb.Command{}).ProtoReflect().Descriptor().Fields().ByName("admin").Number())

// publishRehearsal publishes what a recovery would make of e, which p applies next.
func (s *Store) publishRehearsal(p *peer, e *raft.Entry) {
	// The entries that a CommitMerge carries for its source are not in the log.
	if !event.HasSubscribers(&s.cfg.Events.RecoveryRehearsed) || p.merge.record != nil || !p.isMember() {
		return
	}
	isChange := raft.IsConfChange(e) || codec.FindField(e.GetData(), adminField).Content != nil
	if !isChange && e.GetIndex()%rehearsalInterval != 0 {
		return
	}
	// A long backlog would be expensive, and a read from the disk would change the run.
	applied := p.applied.Index
	if p.group.LastIndex() > applied+rehearsalInterval || p.group.LogBytesAfter(applied) > p.group.CachedBytes() {
		return
	}
	future := s.project(p)
	hasEffect := future.advance(e) != nil
	event.Publish(&s.cfg.Events.RecoveryRehearsed, event.RecoveryRehearsed{
		Store:     s.id(),
		Report:    s.recovery.reportReplica(p.region.GetId(), nil /* carried */),
		Projected: future.region,
		IsFrozen:  future.prepareIndex != 0,
		HasEffect: hasEffect,
	})
}

// publishWrites publishes the writes and deletions of an operation. Deletions are half-open ranges:
// a single key ends at its successor, and a range is clipped to the region. It does not evaluate
// the condition of a compare-and-swap.
func (s *Store) publishWrites(p *peer, op *ordealpb.Op) {
	wrote := func(key, value []byte) {
		event.Publish(&s.cfg.Events.Wrote, event.Wrote{
			Store:  s.id(),
			Region: p.region.GetId(),
			Index:  p.applied.Index,
			Key:    key,
			Value:  value,
		})
	}
	deleted := func(start, end []byte) {
		event.Publish(&s.cfg.Events.Deleted, event.Deleted{
			Store:   s.id(),
			Region:  p.region.GetId(),
			Index:   p.applied.Index,
			Start:   start,
			End:     end,
			IsRange: op.GetKind() == ordealpb.Op_DELETE_RANGE,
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
		if event.HasSubscribers(&s.cfg.Events.Deleted) {
			deleted(op.GetKey(), append(bytes.Clone(op.GetKey()), 0))
		}
	case ordealpb.Op_DELETE_RANGE:
		deleted(op.GetKey(), clipEnd(op.GetValue(), p.region.GetEndKey()))
	}
}

// publishImported publishes the pairs of an import as writes.
func (s *Store) publishImported(p *peer, tables *engine.Staging) {
	if event.HasSubscribers(&s.cfg.Events.Wrote) {
		// As in publishStateHash, an observer must not find corruption for the store.
		_ = tables.Scan(func(key, value []byte) {
			s.publishWrites(p, &ordealpb.Op{Kind: ordealpb.Op_PUT, Key: bytes.Clone(key), Value: bytes.Clone(value)})
		})
	}
}

// publishStateHash publishes the hash of a peer's data at its applied index. The batch must have
// been committed.
func (s *Store) publishStateHash(p *peer) {
	if event.HasSubscribers(&s.cfg.Events.StateHash) {
		hash, pairs, err := s.HashRegion(p.region)
		if err != nil {
			// Only observed stores compute this hash. Handling the error here would hide the
			// corruption from the code that has to detect it in production.
			return
		}
		event.Publish(&s.cfg.Events.StateHash, event.StateHash{
			Store:  s.id(),
			Region: p.region.GetId(),
			Index:  p.applied.Index,
			Hash:   hash,
			Pairs:  pairs,
		})
	}
}

// publishRegionState publishes a peer's replicated state other than its data. The state is a string
// that covers the descriptor, auto-leave, any prepared merge and the merge history.
func (s *Store) publishRegionState(p *peer, changed bool) {
	event.Publish(&s.cfg.Events.MergeHistory, event.MergeHistory{
		Store:  s.id(),
		Region: p.region,
		Merged: p.merge.history,
	})
	if !event.HasSubscribers(&s.cfg.Events.RegionState) {
		return
	}
	state := region.Format(p.region)
	if p.group.AutoLeave() {
		state += ", joint with auto-leave"
	}
	if m := p.merge.prepared; m != nil {
		state += fmt.Sprintf(", merging since %d/%d with %s, from %d",
			m.GetCommitTerm(), m.GetCommitIndex(), region.Format(m.GetTarget()), m.GetMinIndex())
	}
	for _, m := range p.merge.history.GetRegions() {
		state += fmt.Sprintf(", r%d into r%d at v%d", m.GetId(), m.GetInto(), m.GetVersion())
	}
	if v := p.merge.history.GetForgotten(); v > 0 {
		state += fmt.Sprintf(", history evicted up to v%d", v)
	}
	event.Publish(&s.cfg.Events.RegionState, event.RegionState{
		Store:   s.id(),
		Region:  p.region.GetId(),
		Index:   p.applied.Index,
		Changed: changed,
		State:   state,
	})
}

// payloadOf returns the content of an entry.
func payloadOf(e *raft.Entry) event.Payload {
	return event.Payload{Data: e.GetData(), ConfChange: raft.IsConfChange(e)}
}

// publishConfig publishes the settings on which the store's decisions depend.
func (s *Store) publishConfig() {
	event.Publish(&s.cfg.Events.Configured, event.Configured{
		Store:              s.id(),
		ElectionTicks:      uint64(s.cfg.ElectionTicks),
		MergeBytesMax:      uint64(s.cfg.MergeBytesMax),
		MessagesPerTurnMax: uint64(s.cfg.MessagesPerTurnMax),
		RequestTicksMax:    uint64(max(writeElections*s.cfg.ElectionTicks, pdCallTicks)),
		LeaseReads:         s.cfg.LeaseReads,
		Txn:                s.cfg.Txn,
		Generation:         s.recovery.generation(),
		Attempt:            s.recovery.attempt(),
	})
}

// publishProposed publishes an admin command that p has proposed.
func (s *Store) publishProposed(p *peer, cmd *ordealpb.Command) {
	event.Publish(&s.cfg.Events.Proposed, event.Proposed{Store: s.id(), Region: p.region, Command: cmd.GetAdmin()})
}

// publishStarted publishes the state in which p was loaded from the disk.
func (s *Store) publishStarted(p *peer) {
	h := p.group.HardState()
	event.Publish(&s.cfg.Events.Started, event.Started{
		Store:     s.id(),
		Region:    p.region,
		Applied:   p.applied.Index,
		Term:      h.Term,
		Vote:      h.Vote,
		Commit:    h.Commit,
		Truncated: p.group.Truncated().Index,
	})
}

// publishElected publishes that p has become the leader.
func (s *Store) publishElected(p *peer) {
	id := p.region.GetId()
	term := p.group.Term()
	last := p.group.LastEntryBeforeTerm()
	event.Publish(&s.cfg.Events.Elected, event.Elected{Store: s.id(), Region: id, Term: term})
	event.Publish(&s.cfg.Events.LastEntryAtElection, event.LastEntryAtElection{
		Store:     s.id(),
		Region:    id,
		Term:      term,
		LastIndex: last.Index,
		LastTerm:  last.Term,
	})
}

// publishFinished publishes p's state after an entry.
func (s *Store) publishFinished(p *peer) {
	event.Publish(&s.cfg.Events.EntryFinished, event.EntryFinished{
		Store:     s.id(),
		Region:    p.region,
		Truncated: p.group.Truncated().Index,
	})
}

// hibernationEvent returns the event for the start or the end of p's hibernation.
func (s *Store) hibernationEvent(p *peer) event.Hibernation {
	return event.Hibernation{
		Store:   s.id(),
		Region:  p.region.GetId(),
		Leader:  p.group.IsLeader(),
		Pending: p.load.requests,
	}
}

// messageEvent returns the event for a message to or from p. msg is the Raft message in m, or nil.
func (s *Store) messageEvent(p *peer, m *ordealpb.RaftMessage, msg proto.Message) event.PeerMessage {
	return event.PeerMessage{Store: s.id(), Peer: p.meta.GetId(), Envelope: m, Raft: msg}
}

// publishRequest publishes a request that p has accepted.
func (s *Store) publishRequest(p *peer, req *request, ctx *kvrpcpb.Context) {
	if event.HasSubscribers(&s.cfg.Events.RequestStarted) {
		event.Publish(&s.cfg.Events.RequestStarted, event.RequestStarted{
			Store:   s.id(),
			Request: req.body,
			Context: ctx,
			Read:    isRead(req.body),
		})
	}
}

// publishBatchedData makes the batch publish each later write of user keys.
func (s *Store) publishBatchedData() {
	if topic := &s.cfg.Events.DataBatched; event.HasSubscribers(topic) {
		s.batch.OnData = func(start, end []byte) {
			event.Publish(topic, event.DataBatched{Store: s.id(), Keys: event.KeyRange{Start: start, End: end}})
		}
	}
}

// publishBatch publishes the contents of the batch that is about to be committed.
func (s *Store) publishBatch() {
	if !event.HasSubscribers(&s.cfg.Events.BatchCommitted) {
		return
	}
	e := event.BatchCommitted{Store: s.id(), Suspended: s.recovery.isSuspended()}
	s.batch.Visit(engine.BatchVisitor{
		RegionState: func(value []byte) {
			e.States = append(e.States, wire.MustDecode[ordealpb.RegionLocalState](value))
		},
		ApplyState: func(id uint64, value []byte) {
			index := wire.MustDecode[ordealpb.ApplyState](value).GetAppliedIndex()
			e.Applied = append(e.Applied, event.AppliedIndex{Region: id, Index: index})
		},
		Data: func(start, end []byte) { e.Data = append(e.Data, event.KeyRange{Start: start, End: end}) },
	})
	event.Publish(&s.cfg.Events.BatchCommitted, e)
}
