package invariants

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkAtomic = newCheck("entry or snapshot is not written atomically",
	"A replica's data and descriptor change on disk only in a batch that advances its applied index.")

// storedReplica is the state of a replica on its store's disk.
type storedReplica struct {
	// region is the descriptor.
	region *metapb.Region
	// applied is the applied index.
	applied uint64
}

// storedReplicas holds the replicas on a disk that are neither destroyed nor quarantined, by
// region.
type storedReplicas map[uint64]*storedReplica

func init() { register(watchBatches) }

// watchBatches finds the torn states that load without an error, such as half of an entry's writes.
// They show only in a comparison with the previous state. watchCrashStates covers the states that
// do not load.
func watchBatches(ob *Observer) {
	disks := map[world.NodeID]storedReplicas{}
	event.On(&ob.Configured, func(e event.Configured) { disks[e.Store] = storedReplicas{} })
	event.On(&ob.Started, func(e event.Started) {
		if disk := disks[e.Store]; disk != nil {
			disk[e.Region.GetId()] = &storedReplica{region: e.Region, applied: e.Applied}
		}
	})
	event.On(&ob.BatchCommitted, func(e event.BatchCommitted) {
		disk := disks[e.Store]
		if disk == nil {
			return
		}
		ob.countCheck(checkAtomic)
		if r, problem := disk.findTorn(e); r != nil && !e.Suspended {
			ob.fail(checkAtomic,
				untimedEvent("%s had %s on its disk as %s at applied index %d", phrase.Store(e.Store),
					phrase.Region(r.region.GetId()), names.Region(r.region), r.applied),
				ob.eventNow("the store committed a batch that %s", problem))
		}
		disk.apply(e)
	})
}

// isInService reports whether a store would open a peer for st when it restarts.
func isInService(st *ordealpb.RegionLocalState) bool {
	return st.GetState() == ordealpb.PeerState_NORMAL || st.GetState() == ordealpb.PeerState_MERGING
}

// findTorn returns a replica that a crash after the batch would leave inconsistent, and the reason.
// It returns nil if there is none.
func (disk storedReplicas) findTorn(e event.BatchCommitted) (*storedReplica, string) {
	changeable := disk.changeableBy(e)
	disposesOfData := len(e.Data) > 0 || slices.ContainsFunc(e.States, isInService)
	for _, st := range e.States {
		r := disk[st.GetRegion().GetId()]
		switch {
		case r == nil:
		case st.GetState() == ordealpb.PeerState_TOMBSTONE && !disposesOfData:
			return r, "destroys the replica, but neither deletes its data nor gives it to another region"
		case !slices.Contains(changeable, r) && !proto.Equal(st.GetRegion(), r.region):
			return r, "changes the region at the same applied index: " + wire.Difference(st.GetRegion(), r.region)
		}
	}

	for _, keys := range e.Data {
		covers := func(r *storedReplica) bool {
			return region.Contains(r.region, keys.Start) && region.EndsIn(r.region, keys.End)
		}
		if slices.ContainsFunc(changeable, covers) {
			continue // replicas do not overlap, so the search is needless
		}
		if r := disk.findOverlap(keys, changeable); r != nil {
			return r, fmt.Sprintf("changes its data from key %q at the same applied index", names.Key(keys.Start))
		}
	}
	return nil, ""
}

// changeableBy returns the replicas that a batch advances or takes out of service.
func (disk storedReplicas) changeableBy(e event.BatchCommitted) (changeable []*storedReplica) {
	for _, a := range e.Applied {
		if r := disk[a.Region]; r != nil && a.Index > r.applied {
			changeable = append(changeable, r)
		}
	}
	for _, st := range e.States {
		r := disk[st.GetRegion().GetId()]
		if r == nil && isInService(st) {
			// The replica is new. Its keys are exempt, since the store itself checks for overlaps.
			changeable = append(changeable, &storedReplica{region: st.GetRegion()})
		} else if r != nil && !isInService(st) {
			changeable = append(changeable, r)
		}
	}
	return changeable
}

// findOverlap returns the replica with the lowest ID that has some of the keys and is not exempt,
// or nil.
func (disk storedReplicas) findOverlap(keys event.KeyRange, exempt []*storedReplica) *storedReplica {
	for _, id := range slices.Sorted(maps.Keys(disk)) {
		r := disk[id]
		overlaps := region.Overlaps(keys.Start, keys.End, r.region.GetStartKey(), r.region.GetEndKey())
		if overlaps && !slices.Contains(exempt, r) {
			return r
		}
	}
	return nil
}

// apply records the writes of a batch.
func (disk storedReplicas) apply(e event.BatchCommitted) {
	for _, st := range e.States {
		if id := st.GetRegion().GetId(); isInService(st) {
			getOrCreate(disk, id).region = st.GetRegion()
		} else {
			delete(disk, id)
		}
	}
	for _, a := range e.Applied {
		if r := disk[a.Region]; r != nil {
			r.applied = a.Index
		}
	}
}
