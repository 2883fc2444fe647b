package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/raft"
	"ordeal/world"
)

var checkMergeLog = newCheck("merge relies on entries that are not durable",
	"A merge omits only those log entries that are durable on all of the source's stores.")

// If a store loses entries in a crash and a merge relies on those entries, the store can never
// recover them, because the source region ceases to exist. PrepareMerge records the index up to
// which all source peers have the log, and CommitMerge carries the entries after that index.

func init() { register(watchMergeLogs) }

// watchMergeLogs checks both proposals of a merge. It needs [Observer.WatchDisks].
func watchMergeLogs(ob *Observer) {
	ob.Proposed.On(func(e event.Proposed) {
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
