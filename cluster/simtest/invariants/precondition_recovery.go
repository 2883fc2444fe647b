package invariants

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

var checkRecoveryStep = newCheck("store ignores the state of a recovery",
	"A store works only in its own generation, pauses while suspended or removed, "+
		"and recovers only data that it holds.")

var checkRehearsal = newCheck("recovery would misread a log",
	"A recovery reports a replica as it is, and gives an unapplied entry the effect that it has when applied.")

// trackRecoveries maintains each store's generation, suspension and removal.
func (pc *preconditions) trackRecoveries() {
	event.On(&pc.Suspended, func(e event.Suspended) { pc.stores[e.Store].Attempt = e.Attempt })
	event.On(&pc.Resumed, func(e event.Resumed) { pc.stores[e.Store].Attempt = 0 })
	event.On(&pc.CheckpointAdopted, func(e event.CheckpointAdopted) {
		s := pc.stores[e.Store]
		record := e.Checkpoint.GetRecovery()
		s.Generation = record.GetGeneration()
		s.removed = slices.Contains(record.GetRemovedStores(), uint64(e.Store))
		s.checkpointTick = e.Tick
	})
}

// watchRecoverySteps checks the decisions that depend on a recovery. The checks use only the state
// of one store, so they hold even after committed entries were lost.
func (pc *preconditions) watchRecoverySteps() {
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		if hasStoreMessages(e.Packet) {
			s := pc.stores[e.Store]
			pc.verifyStore(checkRecoveryStep, s, "accepted a packet", s.objectToWork(e.Packet.GetGeneration()))
		}
	})
	event.On(&pc.Ticked, func(e event.Ticked) {
		s := pc.stores[e.Store]
		pc.verifyStore(checkRecoveryStep, s, "ticked its peers", s.objectToWork(s.Generation))
	})
	event.On(&pc.Bootstrapped, func(e event.Bootstrapped) {
		s := pc.stores[e.Store]
		pc.verifyStore(checkRecoveryStep, s, "created the first region", s.objectToWork(0 /* generation */))
	})
	// A removed store may finish the work in progress, but its clock stops.
	event.On(&pc.PDRequestSent, func(e event.PDRequestSent) {
		if s := pc.stores[e.Store]; s != nil && s.removed && e.Tick > s.checkpointTick {
			pc.verifyStore(checkRecoveryStep, s, "kept sending requests to PD", "it was removed")
		}
	})
	event.On(&pc.EntrySalvaged, func(e event.EntrySalvaged) {
		pc.verifyStore(checkRecoveryStep, pc.stores[e.Store], "recovered an unapplied entry", objectToSalvage(e))
	})
}

// hasStoreMessages reports whether a packet holds messages from another store.
func hasStoreMessages(p *ordealpb.StorePacket) bool {
	snapshots := len(p.GetSnapshotChunks()) + len(p.GetSnapshotAcks())
	merges := len(p.GetMergeQueries()) + len(p.GetMergeAnswers())
	return p.GetAlive() != nil || len(p.GetRaft())+snapshots+merges > 0
}

// objectToWork returns the reason that s must not do work that belongs to a generation, or "".
func (s *storeModel) objectToWork(generation uint64) string {
	switch {
	case s.removed:
		return "it was removed"
	case s.Attempt != 0:
		return fmt.Sprintf("it is suspended for attempt %d", s.Attempt)
	case generation != s.Generation:
		return fmt.Sprintf("that belongs to generation %d", generation)
	}
	return ""
}

// objectToSalvage objects if a replica lacks the data on which an entry's writes may depend.
func objectToSalvage(e event.EntrySalvaged) string {
	holdsRange := region.Contains(e.Region, e.Projected.GetStartKey()) &&
		region.EndsIn(e.Region, e.Projected.GetEndKey())
	switch {
	case region.FindPeer(e.Region, uint64(e.Store)) == nil:
		return "its peer was removed from " + names.Describe(e.Region)
	case !holdsRange:
		return fmt.Sprintf("entry %d is for %s, and it holds only %s", e.Index, keysOf(e.Projected), keysOf(e.Region))
	}
	return ""
}

// watchRehearsals compares what a recovery would make of an entry with the model's prediction.
func (pc *preconditions) watchRehearsals() {
	event.On(&pc.RecoveryRehearsed, func(e event.RecoveryRehearsed) {
		if pc.replica(e.Store, e.Report.GetRegion().GetId()) != nil {
			pc.stores[e.Store].rehearsal = e
		}
	})
	event.On(&pc.Applied, func(e event.Applied) {
		r := pc.replica(e.Store, e.Region)
		if r == nil || r.store.rehearsal.Report == nil {
			return
		}
		c := pc.decode(e.Payload, e.Hash)
		objection := cmp.Or(r.objectToProjection(c), r.objectToReplicaReport(c))
		pc.verify(checkRehearsal, r, "rehearsed a recovery", objection)
		r.store.rehearsal = event.RecoveryRehearsed{}
	})
}

// objectToProjection returns the way in which a recovery misjudges c, which r is applying, or "".
func (r *replica) objectToProjection(c *command) string {
	got := r.store.rehearsal
	_, isFrozen := r.lineage.freezes.find(epochOf(r.prediction.region).Version)
	writes := c.epoch != nil && (c.admin == nil || c.admin.GetCollectGarbage() != nil)
	switch isValid := r.prediction.void == ""; {
	case !proto.Equal(got.Projected, r.prediction.region):
		return "the projected region is wrong: " + wire.Difference(got.Projected, r.prediction.region)
	case got.IsFrozen != isFrozen:
		return fmt.Sprintf("the projection's frozen is %t, want %t", got.IsFrozen, isFrozen)
	case writes && got.HasEffect != isValid:
		return fmt.Sprintf("the effect of the entry's writes is %t, want %t", got.HasEffect, isValid)
	}
	return ""
}

// objectToReplicaReport returns a wrong field in the report from before r began to apply c, or "".
func (r *replica) objectToReplicaReport(c *command) string {
	got := r.store.rehearsal.Report
	merges := r.prediction.void == "" && (c.admin.GetPrepareMerge() != nil || c.admin.GetCommitMerge() != nil)
	want := &ordealpb.ReplicaReport{
		Region:          r.region,
		PeerId:          r.peer,
		DestroyedPeerId: got.GetDestroyedPeerId(),
		Applied:         &ordealpb.LogPosition{Index: r.applied.index - 1, Term: got.GetApplied().GetTerm()},
		Unapplied:       []*ordealpb.LogPosition{{Index: r.applied.index, Term: r.applied.term}},
		Merging:         merges || r.frozen() != nil,
	}
	if c.admin.GetChangePeerV2() != nil {
		want.PendingConfigurations = []*metapb.Region{r.prediction.region}
	}
	// The model knows only the first unapplied entry, and the terms of the others are ordered.
	if r.last != r.applied.index {
		terms := xslices.Map(got.GetUnapplied(), (*ordealpb.LogPosition).GetTerm)
		if !slices.Equal(terms, xslices.SortedSet(append(slices.Clone(terms), r.applied.term))) {
			return fmt.Sprintf("its unapplied terms are %d, want each once from %d on", terms, r.applied.term)
		}
		return ""
	}
	if difference := wire.Difference(got, want); difference != "" {
		return "its report is wrong: " + difference
	}
	return ""
}
