package invariants

import (
	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkLease = property("lease read by a former leader",
	"A lease expires before another leader can be elected, and when its region is merged.")

var checkPromise = property("lease without a majority's promise",
	"While a leader serves lease reads, a majority has promised not to elect another leader.")

func watchLeases(v *Observer) {
	transferred := map[uint64]uint64{} // the latest term with a leader transfer, by region
	v.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) {
		transferred[e.Region] = max(transferred[e.Region], e.Term)
	})
	v.LeaseRead.On(func(e event.LeaseRead) {
		id := e.Region.GetId()
		v.countCheck(checkPromise)
		v.countCheck(checkLease)
		answered := func() checker.Event {
			return v.eventNow("store %d served reads of region %d under its lease of term %d", e.Store, id, e.Term)
		}
		// The lease is unsafe if a majority would vote for another peer now, even if none has
		// campaigned.
		if free, voters := v.freeVoters(e), region.Voters(e.Region); free > voters/2 {
			v.fail(checkPromise, earlier("%d of %d voters were free to elect another leader", free, voters),
				answered())
		}
		// Voters may elect the transferee regardless of their promise, and the transfer message may
		// arrive late.
		if transferred[id] == e.Term {
			v.fail(checkPromise, earlier("store %d began to transfer leadership in term %d", e.Store, e.Term), answered())
		}
		leaders, merge := &v.region(id).leaders, &v.region(id).merge
		if n := len(leaders.at); n > 0 && leaders.at[n-1] > e.Term {
			v.fail(checkLease, eventAt(leaders.since[n-1], "store %d was elected leader of region %d in term %d",
				leaders.value[n-1], id, leaders.at[n-1]), answered())
		}
		if merge.into != 0 {
			v.fail(checkLease, merge.mergedEvent(id), answered())
		}
	})
}

// freeVoters returns the number of other voters that would vote for a different leader right now.
func (v *Observer) freeVoters(e event.LeaseRead) (free int) {
	for _, m := range e.Region.GetPeers() {
		if v.View != nil && world.NodeID(m.GetStoreId()) != e.Store && region.IsVoter(m) && v.View.MayElect(e.Region.GetId(), m) {
			free++
		}
	}
	return free
}
