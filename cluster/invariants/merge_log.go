package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

var checkMergeLog = property("merge relies on entries that a crash can take",
	"A merge leaves out only those log entries that all stores have on their disks.")

// firstIndex is where the log of a new region begins. It has no entries up to there.
const firstIndex = 5

// Whoever loses a part of the log in a crash on which a merge relies gets it from nobody, since the region ends. The
// PrepareMerge says up to where all peers of the source have its log, and the CommitMerge carries what comes behind that.

func watchMergeLogs(v *Observer) {
	v.Proposed.On(func(e event.Proposed) {
		source, relies := e.Region, e.Command.GetPrepareMerge().GetMinIndex()
		if c := e.Command.GetCommitMerge(); c != nil {
			source, relies = c.GetSource(), c.GetCommitIndex()-uint64(len(c.GetEntries()))
		}
		if relies > firstIndex && v.commits != nil {
			v.checkMergeLog(e.Store, source, relies)
		}
	})
}

// checkMergeLog checks that all stores with a peer of a region have its log up to an index.
func (v *Observer) checkMergeLog(leader world.NodeID, source *metapb.Region, index uint64) {
	v.countCheck(checkMergeLog)
	for _, m := range source.GetPeers() {
		s := world.NodeID(m.GetStoreId())
		p := v.peers[peerKey{s, source.GetId()}]
		made, durable := v.commits(s)
		if p == nil || p.gone || made == 0 {
			continue // its disk is lost, and with it the peer
		}
		if p.log.sync(durable); p.log.kept >= index {
			continue
		}
		v.fail(checkMergeLog,
			earlier("store %d had the log of region %d on its disk up to %d", s, source.GetId(), p.log.kept),
			v.eventNow("store %d went on with the merge of that region, for which all have to have it up to %d", leader, index))
		return
	}
}
