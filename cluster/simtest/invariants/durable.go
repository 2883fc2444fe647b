package invariants

import (
	"math"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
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
	l.truncate(index)
	if n := len(l.unsynced); n > 0 && l.unsynced[n-1].commit == commit {
		l.unsynced[n-1].last = index
		return
	}
	l.unsynced = append(l.unsynced, logRun{last: index, commit: commit})
}

// truncate removes the entries from index on.
func (l *storedLog) truncate(index uint64) {
	l.durableIndex = min(l.durableIndex, index-1)
	n := len(l.unsynced) // the number of runs that end before index
	for n > 0 && l.unsynced[n-1].last >= index {
		n--
	}
	if n == len(l.unsynced) {
		return
	}
	// The first of the other runs may start before index, and then keeps its beginning.
	part := logRun{last: index - 1, commit: l.unsynced[n].commit}
	l.unsynced = l.unsynced[:n]
	if part.last > l.lastIndex() {
		l.unsynced = append(l.unsynced, part)
	}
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
func watchDurableLogs(ob *Observer) {
	event.On(&ob.Appended, func(e event.Appended) { ob.recordLogWrite(e.Store, e.Region, e.Index, nextCommit) })
	event.On(&ob.SnapshotApplied, func(e event.SnapshotApplied) {
		ob.recordLogWrite(e.Store, e.Region.GetId(), e.Index, latestCommit)
	})
	event.On(&ob.Started, func(e event.Started) {
		if !ob.watchesDisks() {
			return
		}
		// Only the commits that the disk still has have survived. All other entries are lost.
		made, _ := ob.commits(e.Store)
		p := ob.peer(e.Store, e.Region.GetId())
		p.log.sync(made)
		p.log.unsynced = nil
	})
	// A store may recover entries that it had not reported before it crashed.
	event.On(&ob.Recovered, func(e event.Data) {
		p := ob.peer(e.Store, e.Region)
		p.log.durableIndex = max(p.log.durableIndex, e.Index)
	})
	event.On(&ob.committed, ob.checkDurableOnMajority)
}

// These offsets identify an engine commit relative to the number of commits that a store has made.
const (
	// latestCommit is the commit that the store has made last.
	latestCommit = 0
	// nextCommit is the commit that will write the store's current batch.
	nextCommit = 1
)

// recordLogWrite notes that an engine commit extends a peer's log to the given index. offset is
// latestCommit or nextCommit.
func (ob *Observer) recordLogWrite(store world.NodeID, region, index, offset uint64) {
	p := ob.peer(store, region)
	if !ob.watchesDisks() {
		return
	}
	made, durable := ob.commits(store)
	p.log.sync(durable)
	p.log.put(index, made+offset)
}

// checkDurableOnMajority checks that an entry is durable on a majority when it is first applied.
func (ob *Observer) checkDurableOnMajority(e entryCommitted) {
	r := ob.region(e.region)
	if !ob.watchesDisks() || len(r.members.keys) == 0 {
		return
	}
	ob.countCheck(checkMajorityDurable)
	have, need := ob.countDurableCopies(r, e.index)
	if have < need {
		ob.fail(checkMajorityDurable,
			untimedEvent("entry %d of %s was acknowledged before it was synced (synced: %s)",
				e.index, phrase.Region(e.region), describeDurableLogs(r)),
			ob.eventNow("the entry was applied when it was durable on only %d stores; a majority requires %d",
				have, need))
	}
}

// countDurableCopies returns the number of stores on which an entry is durable, and the number that
// forms a majority. A store that has since lost its disk counts as having the entry. It advances
// r.majorityIndex if the copies suffice.
func (ob *Observer) countDurableCopies(r *regionModel, index uint64) (have, need int) {
	for _, p := range r.peers {
		made, durable := ob.commits(p.store)
		p.state.log.sync(durable)
		lostDisk := made == 0
		if lostDisk || p.state.log.durableIndex >= index {
			have++
		}
	}
	need = r.majority()
	if have >= need {
		r.majorityIndex = max(r.majorityIndex, index)
	}
	return have, need
}

// describeDurableLogs lists the last durable index of each of a region's peers.
func describeDurableLogs(r *regionModel) phrase.Text {
	kept := xslices.Map(r.peers, func(p storePeer) phrase.Text {
		return phrase.Format("%s up to %d", phrase.Store(p.store), p.state.log.durableIndex)
	})
	return phrase.Join(kept, ", ")
}
