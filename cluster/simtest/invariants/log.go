package invariants

import (
	"fmt"
	"math"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkCommitted = newCheck("committed entry changed", "A committed entry never changes.")

var checkLogMatch = newCheck("different entries with the same index and term",
	"An index and a term identify the same entry in every log.")

var checkOrder = newCheck("entries applied out of order",
	"A replica applies each log entry once and in order, and a snapshot never moves it backward.")

const (
	// logKeep is the number of entries that are remembered below the lowest applied index of a
	// region's peers, because a restarted peer may apply them again.
	logKeep = 1024
	// logMax bounds the remembered entries of a region, no matter how far a peer lags. Older
	// entries are no longer compared.
	logMax = 1 << 16
)

// entry identifies a log entry by its term and the hash of its content.
type entry struct {
	// term is the term in which a leader created the entry.
	term uint64
	// hash covers the entry's content.
	hash uint64
}

func (e entry) String() string { return fmt.Sprintf("(term %d, hash %016x)", e.term, e.hash) }

// logSlot holds the observations for one index of a region's log.
type logSlot struct {
	// committed is the first entry observed as committed. It is valid only if known is true.
	committed entry
	// committedBy is the store that reported it.
	committedBy world.NodeID
	// at is the time of that report.
	at world.Time
	// seen is the first entry that was appended at this index.
	seen entry
	// others holds the appended entries of other terms, one per term. It is usually empty.
	others []entry
	// known is true once an entry is known to be committed at this index.
	known bool
	// hasSum is true if sum is valid.
	hasSum bool
	// size is the largest payload size among the entries that were appended at this index.
	size uint32
	// minSize is the smallest such size.
	minSize uint32
	// sum is the checksum of the region's data as of this index.
	sum uint64
}

// regionLog remembers a window of a region's log.
type regionLog struct {
	// first is the index of slots[0].
	first uint64
	// slots holds one slot for each consecutive index.
	slots []logSlot
	// pruneAt is the length at which the window is pruned next.
	pruneAt int
}

// slot returns the slot of an index, or nil if it has been forgotten.
// It extends the window as needed. An index that is far ahead starts a new window.
func (l *regionLog) slot(index uint64) *logSlot {
	switch {
	case len(l.slots) == 0, index >= l.first+uint64(len(l.slots))+logMax:
		l.first = index
		l.slots = append(l.slots[:0], logSlot{})
	case index < l.first:
		return nil
	}
	for index >= l.first+uint64(len(l.slots)) {
		l.slots = append(l.slots, logSlot{})
	}
	return &l.slots[index-l.first]
}

// prune discards the entries that no peer can apply again.
// It works only after the window has grown by logKeep entries, which spreads the cost of copying.
func (r *regionModel) prune() {
	l := &r.log
	if len(l.slots) < max(l.pruneAt, 2*logKeep) {
		return
	}
	lowest := uint64(math.MaxUint64) // the lowest applied index of any peer
	for _, p := range r.peers {
		if p.state.appliedKnown && !p.state.destroyed {
			lowest = min(lowest, p.state.applied)
		}
	}
	end := l.first + uint64(len(l.slots))
	// Keep logKeep entries below the slowest peer, but at most logMax entries in all.
	slowest := min(lowest, end)
	keepFrom := max(l.first, slowest-min(slowest, logKeep), end-min(end, logMax))
	l.slots = slices.Delete(l.slots, 0, int(keepFrom-l.first))
	l.first = keepFrom
	l.pruneAt = len(l.slots) + logKeep
}

// entryCommitted is an entry that is known to be committed.
type entryCommitted struct {
	region uint64
	index  uint64
	term   uint64
}

// watchLogs checks Raft's Log Matching and State Machine Safety properties. An entry counts as
// committed once any store has applied it.
func watchLogs(ob *Observer) {
	event.On(&ob.Appended, ob.onAppended)
	event.On(&ob.Applied, ob.onApplied)
	event.On(&ob.SnapshotApplied, ob.onSnapshotApplied)
}

// onAppended checks an entry that a store appended. The entry's index and term must identify a
// unique entry, and the entry must not replace one that the store has committed.
func (ob *Observer) onAppended(e event.Appended) {
	r := ob.region(e.Region)
	p := ob.peer(e.Store, e.Region)
	s := r.log.slot(e.Index)
	if s == nil {
		return
	}
	appended := entry{term: e.Term, hash: e.Hash}
	size := uint32(len(e.Payload.Data))
	s.size = max(s.size, size)
	if s.seen.term == 0 || size < s.minSize {
		s.minSize = size
	}
	ob.countCheck(checkLogMatch)
	other, differs := s.observe(appended)
	if differs {
		ob.fail(checkLogMatch,
			untimedEvent("the log of %s had %s at index %d", phrase.Region(e.Region), other, e.Index),
			ob.eventNow("%s appended %s at that index, a different entry with the same term",
				phrase.Store(e.Store), appended))
	}
	if e.Index <= p.commit && s.known && s.committed != appended {
		ob.fail(checkCommitted,
			s.committedEvent(e.Region, e.Index),
			ob.eventNow("%s replaced it with %s", phrase.Store(e.Store), appended))
	}
	r.prune()
}

// committedEvent returns the event at which the slot's entry was first observed as committed.
func (s *logSlot) committedEvent(region, index uint64) violationEvent {
	return eventAt(s.at, "%s had committed %s at index %d of %s",
		phrase.Store(s.committedBy), s.committed, index, phrase.Region(region))
}

// observe records e. It returns the first entry that was seen with the same term, and reports
// whether that entry differs from e.
func (s *logSlot) observe(e entry) (other entry, differs bool) {
	if s.seen == (entry{}) {
		s.seen = e
	}
	if s.seen.term == e.term {
		return s.seen, s.seen != e
	}
	for _, m := range s.others {
		if m.term == e.term {
			return m, m != e
		}
	}
	s.others = append(s.others, e)
	return e, false
}

// onApplied checks that a peer applies each index once and in order. A snapshot or a restart resets
// the expected index.
func (ob *Observer) onApplied(e event.Applied) {
	p := ob.peer(e.Store, e.Region)
	if p.destroyed {
		ob.fail(checkOrder,
			untimedEvent("%s destroyed its peer of %s", phrase.Store(e.Store), phrase.Region(e.Region)),
			ob.eventNow("the destroyed peer applied entry %d", e.Index))
	}
	ob.countCheck(checkOrder)
	if p.appliedKnown && e.Index != p.applied+1 {
		ob.fail(checkOrder,
			untimedEvent("%s had applied %s up to index %d", phrase.Store(e.Store), phrase.Region(e.Region), p.applied),
			ob.eventNow("the store applied entry %d next", e.Index))
	}
	ob.checkSameCommitted(e)
}

// checkSameCommitted checks that all stores commit the same entry at an index.
func (ob *Observer) checkSameCommitted(e event.Applied) {
	s := ob.region(e.Region).log.slot(e.Index)
	if s == nil {
		return
	}
	applied := entry{term: e.Term, hash: e.Hash}
	if !s.known {
		s.known = true
		s.committed = applied
		s.committedBy = e.Store
		s.at = ob.clock()
		s.others = nil
		event.Publish(&ob.committed, entryCommitted{region: e.Region, index: e.Index, term: e.Term})
		return
	}
	ob.countCheck(checkCommitted)
	if s.committed != applied {
		ob.fail(checkCommitted,
			s.committedEvent(e.Region, e.Index),
			ob.eventNow("%s applied %s at that index", phrase.Store(e.Store), applied))
	}
}

// onSnapshotApplied checks that a snapshot is not older than the peer's state and ends with the
// committed entry.
func (ob *Observer) onSnapshotApplied(e event.SnapshotApplied) {
	region := e.Region.GetId()
	r := ob.region(region)
	p := ob.peer(e.Store, region)
	if p.appliedKnown && e.Index < p.applied {
		ob.fail(checkOrder,
			untimedEvent("%s had applied %s up to index %d", phrase.Store(e.Store), phrase.Region(region), p.applied),
			ob.eventNow("the store replaced its data with an older snapshot at index %d", e.Index))
	}
	s := r.log.peek(e.Index)
	if s != nil && s.known && s.committed.term != e.Term {
		ob.fail(checkCommitted,
			s.committedEvent(region, e.Index),
			ob.eventNow("%s applied a snapshot that ends at that index with term %d", phrase.Store(e.Store), e.Term))
	}
}

// peek returns the slot of an index, or nil if the index is outside the window.
func (l *regionLog) peek(index uint64) *logSlot {
	if index < l.first || index-l.first >= uint64(len(l.slots)) {
		return nil
	}
	return &l.slots[index-l.first]
}

// committed returns the committed entry at index, if it is known.
func (l *regionLog) committed(index uint64) (e entry, known bool) {
	if s := l.peek(index); s != nil {
		return s.committed, s.known
	}
	return e, false
}
