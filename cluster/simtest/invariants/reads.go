package invariants

import (
	"slices"
	"sort"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

// A read is linearizable if it waits for every entry that was committed before it was requested. A
// client notices a read index that is too low only if the key was just written, whereas this
// invariant checks every read.

var checkReadIndex = newCheck("stale read index",
	"A read waits for every entry of its region that any store had applied before the read was requested.")

var checkOwnTerm = newCheck("read served before the leader committed in its term",
	"A new leader serves reads only after it has committed an entry of its own term.")

// readBoundsMax is the number of readBound records kept per peer. A record is added only when the
// minimum index rises. Older reads cannot be checked.
const readBoundsMax = 64

// readBound records the index that had been applied when a peer received a read. It covers the read
// with the given token and the reads that follow.
type readBound struct {
	// token identifies the first read that the record covers. Later reads have higher tokens.
	token uint64
	applyRecord
}

func init() { register(watchReads) }

// watchReads notes the highest applied index of a region when a read arrives, and compares it with
// the read index once that is confirmed.
func watchReads(ob *Observer) {
	event.On(&ob.ReadReceived, func(e event.ReadReceived) {
		r := ob.region(e.Region)
		p := ob.peer(e.Store, e.Region)
		if len(r.applyProgress) == 0 {
			return
		}
		latest := r.applyProgress[len(r.applyProgress)-1]
		if n := len(p.reads); n > 0 && p.reads[n-1].index == latest.index {
			return // the last record covers this read too
		}
		p.reads = appendBounded(p.reads, readBound{token: e.Token, applyRecord: latest}, readBoundsMax)
	})
	event.On(&ob.ReadConfirmed, func(e event.ReadConfirmed) {
		p := ob.peer(e.Store, e.Region)
		i := sort.Search(len(p.reads), func(i int) bool { return p.reads[i].token > e.Token })
		if i == 0 {
			return
		}
		ob.countCheck(checkReadIndex)
		if previous := p.reads[i-1]; e.Index < previous.index {
			ob.fail(checkReadIndex,
				eventAt(previous.at, "%s had applied %s up to index %d",
					phrase.Store(previous.store), phrase.Region(e.Region), previous.index),
				ob.eventNow("%s served a later read with the lower read index %d", phrase.Store(e.Store), e.Index))
		}
	})
	// A leader's commit index is current only after it has committed an entry of its own term.
	event.On(&ob.ReadIndexServed, func(e event.ReadIndexServed) {
		s := ob.region(e.Region).log.peek(e.Index)
		if s == nil {
			return
		}
		ob.countCheck(checkOwnTerm)
		if !s.mayHaveTerm(e.Term) {
			ob.fail(checkOwnTerm,
				untimedEvent("%s became leader of %s in term %d, and its first entry was not yet committed",
					phrase.Store(e.Store), phrase.Region(e.Region), e.Term),
				ob.eventNow("the leader allowed reads at index %d, which belongs to an earlier term", e.Index))
		}
	})
}

// mayHaveTerm reports whether the entry at this index may have the given term.
func (s *logSlot) mayHaveTerm(term uint64) bool {
	if s.known {
		return s.committed.term == term
	}
	return s.seen.term == term || slices.ContainsFunc(s.others, func(e entry) bool { return e.term == term })
}
