package invariants

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"ordeal/internal/event"
	"ordeal/world"
)

var checkMajorityDurable = property("committed entry not durable on a majority",
	"An entry is committed only after it is durable on a majority.")

// logRun is a sequence of a peer's log entries, identified by its last index, and the engine commit
// that writes it to disk.
type logRun struct {
	last, commit uint64
}

// storedLog tracks the part of a region's log that is on a peer's disk. It outlives the peer,
// because lagging stores still need the log of a merged region.
type storedLog struct {
	// kept is the last durable index. The entries after it are not synced yet.
	kept      uint64
	stretches []logRun
}

// diskGone is the log of a peer that is missing after its store restarted. If the disk was wiped,
// the peer may have had any entry.
var diskGone = storedLog{kept: math.MaxUint64}

// put records that an engine commit writes the entry at index, replacing all entries from that
// index on.
func (l *storedLog) put(index, commit uint64) {
	l.kept = min(l.kept, index-1)
	n := len(l.stretches)
	for n > 0 && l.stretches[n-1].last >= index {
		n--
	}
	if n < len(l.stretches) { // a replaced run may start before index
		part := logRun{index - 1, l.stretches[n].commit}
		if l.stretches = l.stretches[:n]; index-1 > l.end() {
			l.stretches = append(l.stretches, part)
		}
	}
	if n := len(l.stretches); n > 0 && l.stretches[n-1].commit == commit {
		l.stretches[n-1].last = index
		return
	}
	l.stretches = append(l.stretches, logRun{index, commit})
}

// end returns the last index of the log.
func (l *storedLog) end() uint64 {
	if n := len(l.stretches); n > 0 {
		return l.stretches[n-1].last
	}
	return l.kept
}

// sync advances the durable index, given the number of durable engine commits.
func (l *storedLog) sync(durable uint64) {
	n := 0
	for n < len(l.stretches) && l.stretches[n].commit <= durable {
		l.kept = l.stretches[n].last
		n++
	}
	l.stretches = slices.Delete(l.stretches, 0, n)
}

func watchDurableLogs(v *Observer) {
	v.Appended.On(func(e event.Appended) { v.record(1, e.Store, v.peer(e.Store, e.Region), e.Index) })
	v.SnapshotApplied.On(func(e event.SnapshotApplied) { v.record(0, e.Store, v.peer(e.Store, e.Region.GetId()), e.Index) })
	v.Started.On(func(e event.Started) {
		if v.commits != nil { // entries that were not durable are lost
			made, _ := v.commits(e.Store)
			p := v.peer(e.Store, e.Region.GetId())
			p.log.sync(made)
			p.log.stretches = nil
		}
	})
	v.Recovered.On(func(e event.Recovered) { // the store may have crashed before reporting them
		p := v.peer(e.Store, e.Region)
		p.log.kept = max(p.log.kept, e.Index)
	})
	v.committed.On(v.checkMajorityHas)
}

// record notes that a peer's log extends to index as of an engine commit. That is the store's
// latest commit if ahead is 0, and its next commit if ahead is 1.
func (v *Observer) record(ahead uint64, store world.NodeID, p *peerState, index uint64) {
	if v.commits == nil {
		return
	}
	made, durable := v.commits(store)
	p.log.sync(durable)
	p.log.put(index, made+ahead)
}

// checkMajorityHas checks that an entry is durable on a majority when it is first applied. A store
// that has since lost its disk counts as having the entry.
func (v *Observer) checkMajorityHas(e entryCommitted) {
	r := v.region(e.region)
	if v.commits == nil || len(r.members.at) == 0 {
		return
	}
	v.countCheck(checkMajorityDurable)
	need, have := r.majority(), 0
	for _, p := range r.peers {
		made, durable := v.commits(p.store)
		if p.state.log.sync(durable); made == 0 || p.state.log.kept >= e.index {
			have++
		}
	}
	if have >= need {
		return
	}
	var kept []string
	for _, p := range r.peers {
		kept = append(kept, fmt.Sprintf("store %d up to %d", p.store, p.state.log.kept))
	}
	v.fail(checkMajorityDurable,
		earlier("entry %d of region %d was acknowledged before it was synced (synced: %s)", e.index,
			e.region, strings.Join(kept, ", ")),
		v.eventNow("it was applied while durable on %d stores; a majority is %d", have, need))
}
