package invariants

import (
	"testing"
	"time"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestLeases covers the invariant that a leader serves lease reads only while no other leader can
// have been elected.
func TestLeases(t *testing.T) {
	t.Parallel()
	read := func(v *Observer, store world.NodeID, region, term uint64, free ...uint64) {
		v.View = fakeView{mayElect: free}
		event.Publish(&v.LeaseRead, event.LeaseRead{Store: store, Region: regionOf(region, peers...), Term: term})
	}
	runScenarios(t, []scenario{
		{
			name:  "lease read after another leader was elected",
			check: checkLease,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 7, Term: 6})
				read(v, 1, 7, 5, 2)
			},
		},
		{
			name:  "lease read by the latest leader",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				read(v, 1, 7, 5, 2)
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 7, Term: 6})
				read(v, 2, 7, 6, 3)
				read(v, 1, 8, 5, 2)
			},
		},
		{
			name:  "lease read without promises",
			check: checkPromise,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				read(v, 1, 7, 5, 2, 3)
			},
		},
		{
			name:  "lease read with just enough promises",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				v.View = fakeView{mayElect: []uint64{2, 3}}
				event.Publish(&v.LeaseRead, event.LeaseRead{Store: 1, Region: regionOf(7, newVoters(1, 2, 3, 4)...), Term: 5})
				event.Publish(&v.LeaseRead, event.LeaseRead{Store: 1, Region: regionOf(7, newVoters(1)...), Term: 5})
			},
		},
		{
			name:  "lease that outlasts the promises",
			check: checkPromise,
			do: func(v *Observer) {
				v.Limits.Lease = time.Second
				event.Publish(&v.LeaseRead, event.LeaseRead{Region: regionOf(7, peers...), Term: 5, Remaining: 2 * time.Second})
			},
		},
		{
			name:  "lease that ends with the promises",
			check: nil,
			do: func(v *Observer) {
				v.Limits.Lease = time.Second
				event.Publish(&v.LeaseRead, event.LeaseRead{Region: regionOf(7, peers...), Term: 5, Remaining: time.Second})
			},
		},
		{
			name:  "lease read during a leader transfer",
			check: checkPromise,
			do: func(v *Observer) {
				event.Publish(&v.LeaderTransferStarted, event.LeaderTransferStarted{Store: 1, Region: 7, Term: 5, Peer: 2})
				read(v, 1, 7, 5)
			},
		},
		{
			name:  "lease read in the next term",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.LeaderTransferStarted, event.LeaderTransferStarted{Store: 1, Region: 7, Term: 5, Peer: 2})
				read(v, 1, 7, 6)
			},
		},
	})
}
