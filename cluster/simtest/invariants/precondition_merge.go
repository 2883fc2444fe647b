package invariants

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

var checkMergeMessage = newCheck("wrong message about a merge",
	"Stores report only the true outcome of a merge, and a frozen leader offers the CommitMerge whenever it can.")

// freeze is an attempt to merge a region: a PrepareMerge that took effect.
type freeze struct {
	// index is the position of the PrepareMerge.
	index uint64
	// minIndex is the index up to which all peers of the source have its log.
	minIndex uint64
	// source is the descriptor of the frozen region.
	source *metapb.Region
	// target is the only descriptor with which the target may absorb the source.
	target *metapb.Region
}

// frozen returns the attempt for which r is frozen, or nil. The version identifies it even after a
// restart or a snapshot, because both freezing and unfreezing increment the version.
func (r *replica) frozen() *freeze {
	if i, found := r.lineage.freezes.find(epochOf(r.region).Version); found {
		return r.lineage.freezes.values[i]
	}
	return nil
}

// freezeAt returns the attempt that began at a log index, or nil.
func (l *lineage) freezeAt(index uint64) *freeze {
	return xslices.Find(l.freezes.values, func(f *freeze) bool { return f.index == index })
}

// executePrepare records a merge attempt, and returns the descriptor of the frozen region.
func (r *replica) executePrepare(c *ordealpb.PrepareMergeCommand) *metapb.Region {
	next := region.Clone(r.region)
	next.RegionEpoch.Version++
	next.RegionEpoch.ConfVer++
	f := &freeze{index: r.applied.index, minIndex: c.GetMinIndex(), source: next, target: c.GetTarget()}
	r.lineage.freezes.put(epochOf(next).Version, f, versionsMax, 0 /* now */)
	return next
}

// executeCommit records that r absorbs a source, and returns the resulting descriptor.
func (pc *preconditions) executeCommit(r *replica, c *ordealpb.CommitMergeCommand) *metapb.Region {
	source := c.GetSource()
	l := getOrCreate(pc.lineages, source.GetId())
	l.merged = l.freezeAt(c.GetCommitIndex())

	next := region.Clone(r.region)
	next.RegionEpoch.Version = max(epochOf(source).Version, epochOf(next).Version) + 1
	if directlyPrecedes(source, next) {
		next.StartKey = source.GetStartKey()
	} else {
		next.EndKey = source.GetEndKey()
	}
	return next
}

// directlyPrecedes reports whether b starts where a ends.
func directlyPrecedes(a, b *metapb.Region) bool {
	end := keysOf(a).end
	return end != "" && end == keysOf(b).start
}

// objectToPrepare returns the reason that the leader r must not freeze its region, or "".
func (pc *preconditions) objectToPrepare(r *replica, c *ordealpb.PrepareMergeCommand) string {
	target := c.GetTarget()
	local := r.store.replicas[target.GetId()]
	switch {
	case local == nil:
		return "it has no replica of the target " + names.Describe(target)
	case !proto.Equal(local.region, target):
		return "its replica of the target differs from the command: " + wire.Difference(local.region, target)
	case r.store.staleTarget != nil:
		return "the request was for the target " + names.Describe(r.store.staleTarget)
	case local.frozen() != nil:
		return "the target is itself frozen"
	case !directlyPrecedes(r.region, target) && !directlyPrecedes(target, r.region):
		return "the region is not adjacent to " + names.Describe(target)
	case region.IsJoint(r.region):
		return "the region is in a joint configuration"
	case len(target.GetPeers()) != len(r.region.GetPeers()):
		return "the number of peers differs from that of " + names.Describe(target)
	case c.GetMinIndex() < r.truncated:
		return fmt.Sprintf("entry %d, which a peer may lack, is compacted", r.truncated)
	case pc.bytesAfter(r, c.GetMinIndex()) > r.store.MergeBytesMax:
		return fmt.Sprintf("a peer may lack more than %d B of entries", r.store.MergeBytesMax)
	}
	for _, m := range r.region.GetPeers() {
		if other := region.FindPeer(target, m.GetStoreId()); other == nil || other.GetRole() != m.GetRole() {
			return fmt.Sprintf("peer %d has no counterpart with its role in %s", m.GetId(), names.Describe(target))
		}
		if r.quarantined[m.GetId()] {
			return fmt.Sprintf("peer %d has reported its quarantine", m.GetId())
		}
	}
	return cmp.Or(pc.objectToUninitialized(r.region), pc.objectToNewLeader(r))
}

// bytesAfter returns a lower bound on the size of the leader r's log after index.
func (pc *preconditions) bytesAfter(r *replica, index uint64) uint64 {
	log := &pc.region(r.region.GetId()).log
	size := uint64(0)
	for i := index + 1; i <= r.last; i++ {
		if slot := log.peek(i); slot != nil {
			size += uint64(slot.minSize)
		}
	}
	return size
}

// objectToMergeGap objects if a CommitMerge could not carry the entries that precede the
// PrepareMerge that r is applying. They are the entries that its proposer had, including the
// proposals that had no index yet.
func (r *replica) objectToMergeGap(c *ordealpb.PrepareMergeCommand) string {
	if r.lastComplex > c.GetMinIndex() {
		return fmt.Sprintf("a peer may lack entry %d, an admin command or range deletion", r.lastComplex)
	}
	return ""
}

// objectToUninitialized objects if a member of desc has never been initialized.
func (pc *preconditions) objectToUninitialized(desc *metapb.Region) string {
	for _, m := range desc.GetPeers() {
		if pc.extentOf(desc.GetId(), m).peer < m.GetId() {
			return fmt.Sprintf("peer %d is uninitialized", m.GetId())
		}
	}
	return ""
}

// objectToCommit returns the reason that the leader r must not absorb a source, or "".
func (pc *preconditions) objectToCommit(r *replica, c *ordealpb.CommitMergeCommand) string {
	f := getOrCreate(pc.lineages, c.GetSource().GetId()).freezeAt(c.GetCommitIndex())
	switch {
	case f == nil:
		return fmt.Sprintf("entry %d did not freeze %s", c.GetCommitIndex(), names.Describe(c.GetSource()))
	case !proto.Equal(f.source, c.GetSource()):
		return fmt.Sprintf("the source differs from the one that entry %d froze: %s",
			c.GetCommitIndex(), wire.Difference(c.GetSource(), f.source))
	case !proto.Equal(f.target, r.region):
		return "the merge was prepared for another state of the region: " + wire.Difference(r.region, f.target)
	}
	index := f.index - uint64(len(c.GetEntries()))
	size := uint64(0)
	for _, encoded := range c.GetEntries() {
		index++
		if wire.MustDecode[raft.Entry](encoded).GetIndex() != index {
			return fmt.Sprintf("the command lacks entry %d of the source", index)
		}
		// The limit does not cover the last entry, which is the PrepareMerge.
		if size > r.store.MergeBytesMax {
			return fmt.Sprintf("the command carries more than %d B of entries", r.store.MergeBytesMax)
		}
		size += uint64(len(encoded))
	}
	return pc.objectToUninitialized(r.region)
}

// objectToRollback objects unless the attempt that began at index can never commit.
func (pc *preconditions) objectToRollback(source *lineage, index uint64) string {
	f := source.freezeAt(index)
	switch {
	case f == nil:
		return fmt.Sprintf("entry %d did not freeze the region", index)
	case f == source.merged:
		return "the merge has committed"
	case epochOf(getOrCreate(pc.lineages, f.target.GetId()).latest) == epochOf(f.target):
		return "the merge can still commit in " + names.Describe(f.target)
	}
	return ""
}

// watchMergeMessages checks all merge queries and responses, even those that the receiver ignores.
func (pc *preconditions) watchMergeMessages() {
	verify := func(store world.NodeID, source uint64, content, objection string) {
		pc.countCheck(checkMergeMessage)
		if objection != "" {
			pc.fail(checkMergeMessage,
				untimedEvent("a store sent %s for %s, although %s", content, phrase.Region(source), objection),
				pc.eventNow("%s received the message", phrase.Store(store)))
		}
	}
	event.On(&pc.TurnEnded, func(e event.TurnEnded) {
		for i := range e.Input {
			for _, q := range ownQueries(e.Store, &e.Input[i]) {
				verify(e.Store, q.GetSourceId(), "itself a query", "that query could circulate forever")
			}
		}
	})
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		for _, q := range e.Packet.GetMergeQueries() {
			verify(e.Store, q.GetSourceId(), "a query", pc.objectToQuery(q))
		}
		for _, a := range e.Packet.GetMergeAnswers() {
			verify(e.Store, a.GetSourceId(), a.GetOutcome().String(), pc.objectToMergeOutcome(a))
		}
	})
}

// ownQueries returns the merge queries in an input that a store has sent to itself.
func ownQueries(store world.NodeID, in *world.Event) []*ordealpb.MergeQuery {
	if in.Kind != world.EventMessage || in.From.Node != store {
		return nil
	}
	return wire.MustDecode[ordealpb.StorePacket](in.Payload).GetMergeQueries()
}

// objectToQuery objects if a frozen leader misstates its merge, or withholds a CommitMerge that it could
// build.
func (pc *preconditions) objectToQuery(q *ordealpb.MergeQuery) string {
	f := getOrCreate(pc.lineages, q.GetSourceId()).freezeAt(q.GetCommitIndex())
	switch {
	case q.GetCommit() != nil && q.GetCommit().GetCommitIndex() != q.GetCommitIndex():
		return fmt.Sprintf("its commit_index is %d, want %d", q.GetCommitIndex(), q.GetCommit().GetCommitIndex())
	case f == nil:
	case q.GetCommit() == nil && pc.extentOf(q.GetSourceId(), q.GetFromPeer()).truncated <= f.minIndex:
		return fmt.Sprintf("the CommitMerge is missing, and the sender has all entries after index %d", f.minIndex)
	case q.GetSourceVersion() != epochOf(f.source).Version:
		return fmt.Sprintf("its source_version is %d, want %d", q.GetSourceVersion(), epochOf(f.source).Version)
	case !proto.Equal(q.GetTarget(), f.target):
		return "its target is wrong: " + wire.Difference(q.GetTarget(), f.target)
	}
	return ""
}

// objectToMergeOutcome returns the reason that a reported outcome is false, or "".
func (pc *preconditions) objectToMergeOutcome(a *ordealpb.MergeAnswer) string {
	source := getOrCreate(pc.lineages, a.GetSourceId())
	switch a.GetOutcome() {
	case ordealpb.MergeAnswer_NOT_MERGED:
		return pc.objectToRollback(source, a.GetCommitIndex())
	case ordealpb.MergeAnswer_MERGED:
		if source.merged == nil {
			return "no merge has committed"
		}
		if want := source.merged.record(); !proto.Equal(a.GetEnd(), want) {
			return fmt.Sprintf("its record differs from the merge into %s: %s",
				names.Describe(source.merged.target), wire.Difference(a.GetEnd(), want))
		}
	}
	return ""
}

// record returns the merge record of an attempt that committed.
func (f *freeze) record() *ordealpb.MergedRegion {
	source := epochOf(f.source).Version
	target := epochOf(f.target).Version
	return &ordealpb.MergedRegion{
		Id:            f.source.GetId(),
		Into:          f.target.GetId(),
		Version:       max(source, target) + 1,
		SourceVersion: source,
		TargetVersion: target,
	}
}
