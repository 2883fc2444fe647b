package invariants

import (
	"math"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/xslices"
	"ordeal/world"
	"ordeal/world/phrase"
)

var checkMajorityDurable = newCheck("committed entry not durable on a majority",
	"An entry is committed only after it is durable on a majority.")

// logRun is a sequence of a peer's log entries that reach the disk together.
type logRun struct {
	// last is the index of the last entry.
	last uint64
	// commit is the number of the engine commit that writes the entries.
	commit uint64
}

// storedLog tracks the part of a region's log that is on a peer's disk. It outlives the peer,
// because lagging stores still need the log of a merged region.
type storedLog struct {
	// durableIndex is the last durable index. The entries after it are not synced yet.
	durableIndex uint64
	// unsynced holds the entries after durableIndex, in log order.
	unsynced []logRun
}

// lostDiskLog is the log of a peer that is missing after its store restarted. If the disk was
// wiped, the peer may have had any entry.
var lostDiskLog = storedLog{durableIndex: math.MaxUint64}

// put records that the given engine commit writes the entry at index. The entry replaces all
// entries from that index on.
func (l *storedLog) put(index, commit uint64) {
	l.durableIndex = min(l.durableIndex, index-1)
	n := len(l.unsynced)
	for n > 0 && l.unsynced[n-1].last >= index {
		n--
	}
	if n < len(l.unsynced) { // a replaced run may start before index
		part := logRun{last: index - 1, commit: l.unsynced[n].commit}
		l.unsynced = l.unsynced[:n]
		if part.last > l.lastIndex() {
			l.unsynced = append(l.unsynced, part)
		}
	}
	if n := len(l.unsynced); n > 0 && l.unsynced[n-1].commit == commit {
		l.unsynced[n-1].last = index
		return
	}
	l.unsynced = append(l.unsynced, logRun{last: index, commit: commit})
}

// lastIndex returns the last index of the log.
func (l *storedLog) lastIndex() uint64 {
	if n := len(l.unsynced); n > 0 {
		return l.unsynced[n-1].last
	}
	return l.durableIndex
}

// sync advances the durable index, given the number of durable engine commits.
func (l *storedLog) sync(durable uint64) {
	n := 0
	for n < len(l.unsynced) && l.unsynced[n].commit <= durable {
		l.durableIndex = l.unsynced[n].last
		n++
	}
	l.unsynced = slices.Delete(l.unsynced, 0, n)
}

// watchDurableLogs tracks which entries of each peer would survive a crash, and checks each entry
// when it is first known to be committed. It needs [Observer.WatchDisks], but no actual crash.
func watchDurableLogs(v *Observer) {
	v.Appended.On(func(e event.Appended) { v.recordLogWrite(1, e.Store, v.peer(e.Store, e.Region), e.Index) })
	v.SnapshotApplied.On(func(e event.SnapshotApplied) {
		v.recordLogWrite(0, e.Store, v.peer(e.Store, e.Region.GetId()), e.Index)
	})
	v.Started.On(func(e event.Started) {
		if v.commits != nil { // entries that were not durable are lost
			made, _ := v.commits(e.Store)
			p := v.peer(e.Store, e.Region.GetId())
			p.log.sync(made)
			p.log.unsynced = nil
		}
	})
	v.Recovered.On(func(e event.Data) { // the store may have crashed before reporting them
		p := v.peer(e.Store, e.Region)
		p.log.durableIndex = max(p.log.durableIndex, e.Index)
	})
	v.committed.On(v.checkDurableOnMajority)
}

// recordLogWrite notes that an engine commit extends a peer's log to the given index. If the ahead
// argument is 0, the commit is the store's latest one. If it is 1, the commit is the store's next
// one.
func (ob *Observer) recordLogWrite(ahead uint64, store world.NodeID, p *peerState, index uint64) {
	if ob.commits == nil {
		return
	}
	made, durable := ob.commits(store)
	p.log.sync(durable)
	p.log.put(index, made+ahead)
}

// checkDurableOnMajority checks that an entry is durable on a majority when it is first applied. A
// store that has since lost its disk counts as having the entry.
func (ob *Observer) checkDurableOnMajority(e entryCommitted) {
	r := ob.region(e.region)
	if ob.commits == nil || len(r.members.keys) == 0 {
		return
	}
	ob.countCheck(checkMajorityDurable)
	need := r.majority()
	have := xslices.Count(r.peers, func(p storePeer) bool {
		made, durable := ob.commits(p.store)
		p.state.log.sync(durable)
		return made == 0 || p.state.log.durableIndex >= e.index
	})
	if have >= need {
		return
	}
	kept := xslices.Map(r.peers, func(p storePeer) phrase.Text {
		return phrase.Format("%s up to %d", phrase.Store(p.store), p.state.log.durableIndex)
	})
	ob.fail(checkMajorityDurable,
		untimedEvent("entry %d of %s was acknowledged before it was synced (synced: %s)", e.index,
			phrase.Region(e.region), phrase.Join(kept, ", ")),
		ob.eventNow("the entry was applied when it was durable on only %d stores; a majority requires %d", have, need))
}
