package pd

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
)

// apply applies committed entries.
func (r *replica) apply(entries []*raft.Entry) {
	for _, e := range entries {
		at := raft.ID{Index: e.GetIndex(), Term: e.GetTerm()}
		if at.Index != r.applied.Index+1 {
			panic(fmt.Sprintf("pd: member %d: apply entry %d out of order, after %d",
				r.self, at.Index, r.applied.Index))
		}
		if event.HasSubscribers(&r.cfg.Events.Applied) {
			event.Publish(&r.cfg.Events.Applied, event.Applied{
				Store:  r.id(),
				Region: GroupID,
				Index:  at.Index,
				Term:   at.Term,
				Hash:   xxhash.Sum64(e.GetData()),
			})
		}
		r.applyEntry(e)
		r.applied = at
		r.group.AppliedTo(at)
		// The terms need not be compared. If another leader has replaced a proposal, this member
		// drops its responses at the end of the step.
		for len(r.inflight) > 0 && r.inflight[0].at.Index <= at.Index {
			r.appliedSeq = r.inflight[0].seq
			r.inflight = r.inflight[1:]
		}
	}
	r.compact()
	r.putApplyState(r.group.Truncated())
}

// applyEntry applies one entry, which holds writes and possibly a membership change.
func (r *replica) applyEntry(e *raft.Entry) {
	w, change := decodeEntry(e)
	r.applyWrites(w)
	if raft.IsConfChange(e) {
		r.loadMembersFromWrites(w)
		r.applyConfChange(change)
	}
	if r.group.IsLeader() && hasReservation(w) {
		r.recordState(stateBoundReserved, 0)
	}
}

// decodeEntry returns the writes of an entry and, for a configuration change entry, the change.
func decodeEntry(e *raft.Entry) (w *ordealpb.PDWrites, change raft.ConfChange) {
	data := e.GetData()
	if raft.IsConfChange(e) {
		change = raft.DecodeConfChange(e)
		data = change.Context
	}
	return wire.MustDecode[ordealpb.PDWrites](data), change
}

// hasReservation reports whether w reserves IDs or timestamps for the leader.
func hasReservation(w *ordealpb.PDWrites) bool {
	return findWrite(w, keyIDs) != nil || findWrite(w, keyTSO) != nil
}

// applyWrites adds the writes of an entry or snapshot to the batch. It stops the member at a write
// that this build does not understand.
func (r *replica) applyWrites(w *ordealpb.PDWrites) {
	r.adoptVersion(w) // first, since an unsupported version explains any unknown write
	r.adoptClusterID(w)
	for _, write := range w.GetWrites() {
		wire.MustKnow(checkWrite(write))
		if write.GetDelete() {
			r.batch.Delete(write.GetKey())
		} else {
			r.batch.Put(write.GetKey(), write.GetValue())
		}
	}
}

// putApplyState adds the applied position to the batch that holds the applied writes. truncated is
// the last entry that was dropped from the log.
func (r *replica) putApplyState(truncated raft.ID) {
	r.batch.Put(engine.ApplyStateKey(GroupID), wire.Marshal(&ordealpb.ApplyState{
		AppliedIndex:   r.applied.Index,
		AppliedTerm:    r.applied.Term,
		TruncatedIndex: truncated.Index,
		TruncatedTerm:  truncated.Term,
	}))
}

// compact truncates the older half of a log that has grown too long. Each member compacts
// independently; a member that needs truncated entries receives a snapshot, which is small.
func (r *replica) compact() {
	entries := r.applied.Index - r.group.Truncated().Index
	if entries <= r.cfg.LogEntriesMax && r.group.LogBytes() <= r.cfg.LogBytesMax {
		return
	}
	byEntries := r.applied.Index - min(r.cfg.LogEntriesMax/2, r.applied.Index)
	byBytes := r.group.FirstIndexWithin(r.cfg.LogBytesMax / 2)
	r.group.Compact(r.batch, min(max(byEntries, byBytes), r.applied.Index))
}

// snapshot encodes all of PD's applied keys. A snapshot is sent in one message of limited size, so
// it omits some regions if there are too many. A later leader learns those from heartbeats.
func (r *replica) snapshot() []byte {
	if r.quorum.adopted != nil {
		return nil // the group has a newer configuration than the data
	}
	r.eng.Commit(r.batch) // the batch may hold applied writes
	w := readAllKeys(r.eng)
	size := 0
	w.Writes = slices.DeleteFunc(w.Writes, func(write *ordealpb.PDWrite) bool {
		size += len(write.GetKey()) + len(write.GetValue())
		return size > snapshotBytesMax && isRegionKey(write.GetKey())
	})
	return wire.Marshal(w)
}

// restore replaces all of PD's keys with a snapshot. The keys, the applied position and the reset
// of the log share one batch, so a crash leaves either the old state or the new one.
func (r *replica) restore(data []byte, at raft.ID) {
	w := wire.MustDecode[ordealpb.PDWrites](data)
	if findWrite(w, keyVersion) == nil {
		r.version = 0 // the snapshot is from a group that is being rebuilt
	}
	start, end := engine.PDRange("")
	r.batch.DeleteRange(start, end)
	r.applyWrites(w)
	r.loadMembersFromWrites(w)
	r.quorum.adopted = nil // the group now has the snapshot's configuration
	r.applied = at
	r.putApplyState(at)
}

// hash returns the hash and number of PD's key-value pairs. The hash is equal on all members with
// the same applied index, unless a snapshot omitted regions.
func (r *replica) hash() (hash uint64, pairs int) {
	w := readAllKeys(r.eng)
	return xxhash.Sum64(wire.Marshal(w)), len(w.GetWrites())
}
