package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkLease = newCheck("lease read by a former leader",
	"A lease expires before another leader can be elected, and when its region is merged.")

var checkPromise = newCheck("lease without a majority's promise",
	"While a leader serves lease reads, a majority has promised not to elect another leader.")

func init() { register(watchLeases) }

// watchLeases checks each read that is served under a lease. checkLease fails if the lease has
// actually been superseded, and checkPromise as soon as it could have been.
func watchLeases(ob *Observer) {
	transferred := map[uint64]uint64{} // the latest term with a leader transfer, by region
	event.On(&ob.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
		transferred[e.Region] = max(transferred[e.Region], e.Term)
	})
	event.On(&ob.LeaseRead, func(e event.LeaseRead) {
		id := e.Region.GetId()
		ob.countCheck(checkPromise)
		ob.countCheck(checkLease)
		readEvent := func() violationEvent {
			return ob.eventNow("%s served reads of %s under its lease of term %d",
				phrase.Store(e.Store), phrase.Region(id), e.Term)
		}
		// The lease is unsafe if a majority would vote for another peer now, even if none has
		// campaigned.
		free := ob.freeVoters(e)
		voters := region.CountVoters(e.Region)
		if free > voters/2 {
			ob.fail(checkPromise,
				untimedEvent("%d of %d voters were not bound by the lease and could elect another leader",
					free, voters),
				readEvent())
		}
		// A lease that is too long is unsafe even if it is always renewed in time.
		if limit := ob.Limits.Lease; limit > 0 && e.Remaining > limit {
			ob.fail(checkPromise,
				untimedEvent("the lease had %v left, but the voters' promises may end within %v", e.Remaining, limit),
				readEvent())
		}
		// Voters may elect the target of a leader transfer despite their promise to the old leader,
		// and the transfer message may arrive late.
		if transferred[id] == e.Term {
			ob.fail(checkPromise,
				untimedEvent("%s began to transfer leadership in term %d", phrase.Store(e.Store), e.Term),
				readEvent())
		}

		leaders := &ob.region(id).leaders
		merge := &ob.region(id).merge
		if leaders.lastKey() > e.Term {
			last := len(leaders.keys) - 1
			ob.fail(checkLease,
				eventAt(leaders.insertedAt[last], "%s was elected leader of %s in term %d",
					phrase.Store(leaders.values[last]), phrase.Region(id), leaders.keys[last]),
				readEvent())
		}
		if merge.target != 0 {
			ob.fail(checkLease, merge.mergedEvent(id), readEvent())
		}
	})
}

// freeVoters returns the number of other voters that would vote for a different leader right now.
// Without a View it returns 0, so the count cannot cause a violation.
func (ob *Observer) freeVoters(e event.LeaseRead) int {
	if ob.View == nil {
		return 0
	}
	return xslices.Count(e.Region.GetPeers(), func(m *metapb.Peer) bool {
		return world.NodeID(m.GetStoreId()) != e.Store && region.IsVoter(m) && ob.View.CanVote(e.Region.GetId(), m)
	})
}
