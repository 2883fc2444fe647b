package invariants

import (
	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkLease = property("lease read by a former leader",
	"A lease ends before another leader can be elected, and with its region.")

var checkPromise = property("lease without a majority's promise",
	"While a leader answers reads by its lease, a majority has promised to elect nobody else.")

func watchLeases(v *Observer) {
	transferred := map[uint64]uint64{} // by region: the latest term in which a leader began to transfer leadership
	v.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) {
		transferred[e.Region] = max(transferred[e.Region], e.Term)
	})
	v.LeaseRead.On(func(e event.LeaseRead) {
		id := e.Region.GetId()
		v.countCheck(checkPromise)
		v.countCheck(checkLease)
		answered := func() checker.Event {
			return v.eventNow("store %d answered reads of region %d by its lease of term %d", e.Store, id, e.Term)
		}
		// A majority that would elect another leader now is no promise, even if nobody has campaigned.
		if free, voters := v.freeVoters(e), region.Voters(e.Region); free > voters/2 {
			v.fail(checkPromise, earlier("%d of %d voters were free to elect another leader", free, voters),
				answered())
		}
		// Voters may elect the target at once, whatever they have promised, and the message to it may arrive late.
		if transferred[id] == e.Term {
			v.fail(checkPromise, earlier("store %d began to transfer leadership in term %d", e.Store, e.Term), answered())
		}
		leaders, merge := &v.region(id).leaders, &v.region(id).merge
		if n := len(leaders.at); n > 0 && leaders.at[n-1] > e.Term {
			v.fail(checkLease, eventAt(leaders.since[n-1], "store %d was elected leader of region %d in term %d",
				leaders.value[n-1], id, leaders.at[n-1]), answered())
		}
		if merge.into != 0 {
			v.fail(checkLease, merge.joined(id), answered())
		}
	})
}

// freeVoters counts the other voters of a region that would elect another leader right now.
func (v *Observer) freeVoters(e event.LeaseRead) (free int) {
	for _, m := range e.Region.GetPeers() {
		if v.View != nil && world.NodeID(m.GetStoreId()) != e.Store && region.Votes(m) && v.View.MayElect(e.Region.GetId(), m) {
			free++
		}
	}
	return free
}
