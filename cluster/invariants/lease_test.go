package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestLeases(t *testing.T) {
	t.Parallel()
	read := func(v *Observer, store world.NodeID, region, term uint64, free ...uint64) {
		v.View = view{free: free}
		v.LeaseRead.Tell(event.LeaseRead{Store: store, Region: regionOf(region, peers...), Term: term})
	}
	try(t, []scenario{
		{"a lease is used after another was elected", checkLease, func(v *Observer) {
			v.Elected.Tell(event.Elected{Store: 1, Region: 7, Term: 5})
			v.Elected.Tell(event.Elected{Store: 2, Region: 7, Term: 6})
			read(v, 1, 7, 5, 2)
		}},
		{"a lease is used by the last leader", nil, func(v *Observer) {
			v.Elected.Tell(event.Elected{Store: 1, Region: 7, Term: 5})
			read(v, 1, 7, 5, 2)
			v.Elected.Tell(event.Elected{Store: 2, Region: 7, Term: 6})
			read(v, 2, 7, 6, 3)
			read(v, 1, 8, 5, 2)
		}},
		{"a lease is used that nobody has promised anything for", checkPromise, func(v *Observer) {
			v.Elected.Tell(event.Elected{Store: 1, Region: 7, Term: 5})
			read(v, 1, 7, 5, 2, 3)
		}},
		{"a lease is used that just enough have promised", nil, func(v *Observer) {
			v.Elected.Tell(event.Elected{Store: 1, Region: 7, Term: 5})
			v.View = view{free: []uint64{2, 3}}
			v.LeaseRead.Tell(event.LeaseRead{Store: 1, Region: regionOf(7, voting(1, 2, 3, 4)...), Term: 5})
			v.LeaseRead.Tell(event.LeaseRead{Store: 1, Region: regionOf(7, voting(1)...), Term: 5})
		}},
		{"a lease while a leader hands over", checkPromise, func(v *Observer) {
			v.LeaderTransferStarted.Tell(event.LeaderTransferStarted{Store: 1, Region: 7, Term: 5, Peer: 2})
			read(v, 1, 7, 5)
		}},
		{"a lease of the next term", nil, func(v *Observer) {
			v.LeaderTransferStarted.Tell(event.LeaderTransferStarted{Store: 1, Region: 7, Term: 5, Peer: 2})
			read(v, 1, 7, 6)
		}},
	})
}
