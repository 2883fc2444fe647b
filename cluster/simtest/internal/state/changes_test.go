package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
)

func TestChangesCountOnce(t *testing.T) {
	t.Parallel()
	regionOn := func(confVer uint64, stores ...uint64) *metapb.Region {
		r := &metapb.Region{Id: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: confVer, Version: 1}}
		for _, store := range stores {
			r.Peers = append(r.Peers, &metapb.Peer{Id: 10 + store, StoreId: store})
		}
		return r
	}
	bus := &event.Bus{}
	c := newChangeCounter(bus)
	bus.Started.Publish(event.Started{Region: regionOn(1, 1, 2)})
	for range 3 { // each replica reports
		bus.RegionChanged.Publish(event.RegionChanged{Region: regionOn(2, 1, 2, 3)})
		bus.RegionChanged.Publish(event.RegionChanged{Region: regionOn(3, 1, 2, 3)}) // frozen for a merge
		bus.Split.Publish(event.Split{Region: regionOn(3, 1, 2, 3)})
		bus.MergeCommitted.Publish(event.MergeCommitted{Source: &metapb.Region{Id: 2}})
	}

	bus.LeaderTransferStarted.Publish(event.LeaderTransferStarted{Region: 1, Term: 5, Peer: 12})
	bus.Elected.Publish(event.Elected{Region: 1, Term: 6, Store: 2})
	// Another store wins after this transfer, and the transferee only later.
	bus.LeaderTransferStarted.Publish(event.LeaderTransferStarted{Region: 1, Term: 6, Peer: 13})
	bus.Elected.Publish(event.Elected{Region: 1, Term: 7, Store: 1})
	bus.Elected.Publish(event.Elected{Region: 1, Term: 8, Store: 3})

	want := map[string]int{harness.LeaderTransfer: 1, harness.ConfChange: 1, harness.Split: 1, harness.Merge: 1}
	require.Equal(t, want, c.Counts)
}
