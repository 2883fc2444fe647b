package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestChangesTakeEffectOnce checks that only the first replica that publishes a change makes it
// take effect, and that a transfer needs its transferee to win the next term.
func TestChangesTakeEffectOnce(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{})
	defer w.Close()
	feed := &changeFeed{sim: &Sim{base: base{World: w}}, regions: map[uint64]*regionChanges{}}
	bus := &event.Bus{}
	feed.subscribeChanges(bus, &pd.Events{})
	var done []target.Change
	cancel := feed.WatchChanges(func(c target.Change) {
		if c.Done {
			c.Done = false
			done = append(done, c)
		}
	})

	regionOf := func(id, confVer, version uint64, start, end string, stores ...uint64) *metapb.Region {
		r := &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end)}
		r.RegionEpoch = &metapb.RegionEpoch{ConfVer: confVer, Version: version}
		for _, store := range stores {
			r.Peers = append(r.Peers, &metapb.Peer{Id: 10*id + store, StoreId: store})
		}
		return r
	}
	event.Publish(&bus.RegionChanged, event.RegionChanged{Store: 1, Region: regionOf(1, 1, 1, "a", "z", 1, 2)})
	event.Publish(&bus.Elected, event.Elected{Region: 1, Term: 5, Store: 1})
	grown := regionOf(1, 2, 1, "a", "z", 1, 2, 3)
	left, right := regionOf(1, 2, 2, "a", "m", 1, 2, 3), regionOf(2, 2, 2, "m", "z", 1, 2, 3)
	frozen, merged := regionOf(2, 3, 3, "m", "z", 1, 2, 3), regionOf(1, 2, 4, "a", "z", 1, 2, 3)
	for _, store := range []world.NodeID{2, 1, 3} {
		event.Publish(&bus.RegionChanged, event.RegionChanged{Store: store, Region: grown})
		event.Publish(&bus.Split, event.Split{Store: store, Region: grown, Parts: []*metapb.Region{left, right}})
		event.Publish(&bus.RegionChanged, event.RegionChanged{Store: store, Region: frozen})
		event.Publish(&bus.MergeCommitted, event.MergeCommitted{Store: store, Source: frozen, Region: merged})
	}
	event.Publish(&bus.LeaderTransferStarted, event.LeaderTransferStarted{Region: 1, Term: 5, Peer: 12})
	event.Publish(&bus.Elected, event.Elected{Region: 1, Term: 6, Store: 2})
	// Another store wins after this transfer, and the transferee only later.
	event.Publish(&bus.LeaderTransferStarted, event.LeaderTransferStarted{Region: 1, Term: 6, Peer: 13})
	event.Publish(&bus.Elected, event.Elected{Region: 1, Term: 7, Store: 1})
	event.Publish(&bus.Elected, event.Elected{Region: 1, Term: 8, Store: 3})
	require.Empty(t, done, "watchers are called only after the step")
	w.Run(w.Now().Add(time.Millisecond))

	cancel()
	event.Publish(&bus.Elected, event.Elected{Region: 1, Term: 9, Store: 1})
	w.Run(w.Now().Add(time.Millisecond))

	type nodes = []world.NodeID
	all, upper := world.KeyRange{Start: "a", End: "z"}, world.KeyRange{Start: "m", End: "z"}
	peers := []target.Peer{{ID: 11, Store: 1}, {ID: 12, Store: 2}, {ID: 13, Store: 3}}
	parts := []target.Part{{Region: 1, Start: "a"}, {Region: 2, Start: "m"}}
	three := nodes{1, 2, 3}
	require.Equal(t, []target.Change{
		{Kind: world.Election, Region: 1, Keys: all, Nodes: nodes{1}, Replicas: three[:2]},
		{
			Kind: world.MembershipChange, Region: 1, Keys: all, Nodes: nodes{3, 2},
			Before: peers[:2], After: peers, Replicas: three,
		},
		{Kind: world.RegionSplit, Region: 1, Keys: all, Nodes: nodes{1, 2}, Parts: parts, Replicas: three},
		{Kind: world.RegionMerge, Region: 2, Other: 1, Keys: upper, Nodes: nodes{1, 1}, Replicas: three},
		{Kind: world.LeaderTransfer, Region: 1, Keys: all, Nodes: nodes{1, 2}, Replicas: three},
		{Kind: world.Election, Region: 1, Keys: all, Nodes: nodes{2, 1}, Replicas: three},
		{Kind: world.Election, Region: 1, Keys: all, Nodes: nodes{1, 3}, Replicas: three},
	}, done)
}
