package invariants

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

// mergeModel records the merge of a source region.
type mergeModel struct {
	// target is the ID of the absorbing region, or 0 if the region has not been merged.
	target uint64
	// commit is the index of the entry that froze the region.
	commit uint64
	// reporter is the first store that reported the merge.
	reporter world.NodeID
	// at is the time of that report.
	at world.Time
}

// mergedEvent returns the event that describes the region's merge.
func (m *mergeModel) mergedEvent(region uint64) violationEvent {
	return eventAt(m.at, "%s merged %s, frozen at index %d, into %s",
		phrase.Store(m.reporter), phrase.Region(region), m.commit, phrase.Region(m.target))
}

// trackMerges records each region's merge for the invariants that need it.
func trackMerges(ob *Observer) {
	event.On(&ob.Proposed, func(e event.Proposed) {
		if c := e.Command.GetCommitMerge(); c != nil {
			source := ob.region(c.GetSource().GetId())
			source.carriedUpTo = max(source.carriedUpTo, c.GetCommitIndex())
		}
	})
	event.On(&ob.MergeCommitted, func(e event.MergeCommitted) {
		if m := &ob.region(e.Source.GetId()).merge; m.target == 0 {
			*m = mergeModel{target: e.Region.GetId(), commit: e.Commit, reporter: e.Store, at: ob.clock()}
		}
	})
}

var checkMergeEnds = newCheck("merge is stuck",
	"A region that is frozen for a merge is promptly merged or unfrozen.")

// MergeMax is the number of election timeouts that a merge may take. The target's leader may be
// transferring leadership or searching for the source's leader, and a target that cannot commit the
// merge needs two timeouts to report that.
const MergeMax = 15

func init() { register(watchMergeEnds) }

// watchMergeEnds checks that a region does not stay frozen while the leaders of the source and
// the target are available.
func watchMergeEnds(ob *Observer) {
	type merge struct {
		region uint64
		// version distinguishes the merges of a region.
		version uint64
		target  uint64
	}
	since := durationTracker[merge]{}
	event.On(&ob.polled, func(ps *pollState) {
		for _, g := range ps.groups {
			if leader, _ := g.leader(); !leader.Merging || !ps.health().IsSteady() {
				continue
			}
			source, sourceAvailable := ps.availableLeader(g)
			_, targetAvailable := ps.availableLeader(ps.group(source.MergeTarget))
			if !sourceAvailable || !targetAvailable {
				continue
			}
			ob.countCheck(checkMergeEnds)
			version := source.Region.GetRegionEpoch().GetVersion()
			elapsed := since.observe(ps, merge{region: g.region, version: version, target: source.MergeTarget})
			if elapsed > MergeMax*ob.Limits.Election {
				ob.fail(checkMergeEnds,
					ob.onsetEvent(elapsed, "%s was frozen for a merge into %s",
						phrase.Region(g.region), phrase.Region(source.MergeTarget)),
					ob.eventNow("the region is still frozen, although both regions have a leader and a quorum; "+
						"its leader is on %s", phrase.Store(source.Store)))
			}
		}
	})
}

var checkMergeHistory = newCheck("merge missing from the merge history",
	"A region records which regions were merged into it, so that stores that were offline can learn of the merges.")

// mergesMax is the number of recent merges that are checked against the regions' merge histories.
const mergesMax = 64

// mergeRecord is a merge that regions must remember.
type mergeRecord struct {
	// source is the ID of the region that ended.
	source uint64
	// target is the ID of the region that absorbed the source.
	target uint64
	// version is the target's version after the merge.
	version uint64
	// keys is the target's range after the merge.
	keys keyRange
}

// The version increases whenever a key moves to another region. A region that holds one of a
// merge's keys at a later version therefore descends from that merge, and must have a record of it.
// Comparing replicas is not enough, because all of them may have lost the record in the same way. A
// store that was offline would then conclude that the merge never happened.

func init() { register(watchMergeHistory) }

// watchMergeHistory checks each history that a store publishes against the last mergesMax merges,
// except those that the history declares to have forgotten.
func watchMergeHistory(ob *Observer) {
	var merges []mergeRecord
	event.On(&ob.MergeCommitted, func(e event.MergeCommitted) {
		merge := mergeRecord{
			source:  e.Source.GetId(),
			target:  e.Region.GetId(),
			version: e.Region.GetRegionEpoch().GetVersion(),
			keys:    keysOf(e.Region),
		}
		// Every store of the target reports the merge.
		if !slices.ContainsFunc(merges, func(m mergeRecord) bool { return m.source == merge.source }) {
			merges = appendBounded(merges, merge, mergesMax)
		}
	})
	event.On(&ob.MergeHistory, func(e event.MergeHistory) {
		if len(merges) > 0 {
			ob.countCheck(checkMergeHistory)
		}
		version := e.Region.GetRegionEpoch().GetVersion()
		keys := keysOf(e.Region)
		for _, s := range merges {
			descends := version >= s.version && keys.overlaps(s.keys)
			forgotten := e.Merged.GetForgotten() >= s.version
			isSource := func(m *ordealpb.MergedRegion) bool { return m.GetId() == s.source }
			if descends && !forgotten && !slices.ContainsFunc(e.Merged.GetRegions(), isSource) {
				ob.fail(checkMergeHistory,
					untimedEvent("%s was merged into %s at version %d, with range %s",
						phrase.Region(s.source), phrase.Region(s.target), s.version, s.keys),
					ob.eventNow("%s has the descendant %s at version %d, which has no record of the merge",
						phrase.Store(e.Store), phrase.Region(e.Region.GetId()), version))
				return
			}
		}
	})
}

var checkMergeLog = newCheck("merge relies on entries that are not durable",
	"A merge omits only those log entries that are durable on all of the source's stores.")

// If a store loses entries in a crash and a merge relies on those entries, the store can never
// recover them, because the source region ceases to exist. PrepareMerge records the index up to
// which all source peers have the log, and CommitMerge carries the entries after that index.

func init() { register(watchMergeLogs) }

// watchMergeLogs checks both proposals of a merge. It needs [Observer.WatchDisks].
func watchMergeLogs(ob *Observer) {
	event.On(&ob.Proposed, func(e event.Proposed) {
		source := e.Region
		required := e.Command.GetPrepareMerge().GetMinIndex()
		if c := e.Command.GetCommitMerge(); c != nil {
			source = c.GetSource()
			required = c.GetCommitIndex() - uint64(len(c.GetEntries()))
		}
		if required > raft.InitialIndex && ob.watchesDisks() {
			ob.checkMergeLog(e.Store, source, required)
		}
	})
}

// checkMergeLog checks that the source's log is durable up to index on all of its stores.
func (ob *Observer) checkMergeLog(leader world.NodeID, source *metapb.Region, index uint64) {
	ob.countCheck(checkMergeLog)
	for _, m := range source.GetPeers() {
		s := world.NodeID(m.GetStoreId())
		p := ob.peers[peerKey{store: s, region: source.GetId()}]
		made, durable := ob.commits(s)
		if p == nil || p.destroyed || made == 0 {
			continue // the peer was lost with its disk
		}
		p.log.sync(durable)
		if p.log.durableIndex >= index {
			continue
		}
		ob.fail(checkMergeLog,
			untimedEvent("%s had persisted the log of %s up to index %d",
				phrase.Store(s), phrase.Region(source.GetId()), p.log.durableIndex),
			ob.eventNow("%s proceeded with a merge of that region that requires all stores to have index %d",
				phrase.Store(leader), index))
		return
	}
}
