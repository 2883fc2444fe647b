package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestObserverMemoryIsBounded checks that the observer's memory does not grow with the run, and
// that entries that peers may apply again are kept.
func TestObserverMemoryIsBounded(t *testing.T) {
	t.Parallel()
	v := New(func() world.Time { return 4_210_000_000 }, &event.Bus{})
	const entries = 200_000
	for i := uint64(1); i <= entries; i++ {
		for _, store := range []world.NodeID{1, 2, 3} {
			event.Publish(&v.Appended, event.Appended{Store: store, Region: 7, Index: i, Term: 5, Hash: i})
			event.Publish(&v.Applied, event.Applied{Store: store, Region: 7, Index: i, Term: 5, Hash: i})
		}
		event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: i})
		if i%100 == 0 {
			event.Publish(&v.RegionChanged, event.RegionChanged{
				Store:  1,
				Region: regionAt(7, nil, nil, i, i, newVoters(entries+i)),
			})
		}
	}
	require.Empty(t, v.Violations())
	r := v.regions[7]
	require.LessOrEqual(t, len(r.log.slots), 4*logKeep)
	require.LessOrEqual(t, len(r.leaders.keys), termsMax)
	require.LessOrEqual(t, len(r.ranges.keys), versionsMax)

	event.Publish(&v.Started, event.Started{
		Store:   2,
		Region:  regionOf(7),
		Applied: entries - logKeep,
		Term:    5,
		Commit:  entries - logKeep,
	})
	event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: entries - logKeep + 1, Term: 5, Hash: 666})
	require.Equal(t, checkCommitted.Title, v.Violations()[0].Check, "a recent entry is still compared")
	require.Contains(t, v.Violations()[0].Message, "at 4.210 s: s1 had committed (term 5")

	w := New(nil, &event.Bus{})
	event.Publish(&w.Applied, event.Applied{Store: 9, Region: 7, Index: 1, Term: 5, Hash: 1}) // this store never reports again
	for i := uint64(1); i <= entries; i++ {
		event.Publish(&w.Applied, event.Applied{Store: 1, Region: 7, Index: i, Term: 5, Hash: i})
	}
	require.LessOrEqual(t, len(w.regions[7].log.slots), logMax+2*logKeep, "a lost peer must not prevent pruning")
	for i := range uint64(100) {
		event.Publish(&w.Elected, event.Elected{Store: 1, Region: 8, Term: i})
		event.Publish(&w.Elected, event.Elected{Store: 2, Region: 8, Term: i})
	}
	require.Equal(t, 100, w.Count())
	require.Len(t, w.Violations(), repeatsMax)
}

// TestObserverPrunesEndedRegions checks that the full state of recently ended regions is kept, and
// only the tombstones of older ones.
func TestObserverPrunesEndedRegions(t *testing.T) {
	t.Parallel()
	v := New(nil, &event.Bus{})
	const regions = 10 * endedMax
	for r := uint64(1); r <= regions; r++ {
		for _, store := range []world.NodeID{1, 2} {
			event.Publish(&v.PeerCreated, event.PeerCreated{Store: store, Region: r, Peer: 10 * r})
			event.Publish(&v.Appended, event.Appended{Store: store, Region: r, Index: 1, Term: 5, Hash: 1})
			event.Publish(&v.Applied, event.Applied{Store: store, Region: r, Index: 1, Term: 5, Hash: 1})
		}
		event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: r, Peer: 10 * r})
		event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 2, Region: r, Peer: 10 * r})
	}
	require.Len(t, v.endedRegions, endedMax)
	slots := 0
	for _, r := range v.regions {
		slots += len(r.log.slots)
	}
	require.Equal(t, endedMax, slots)
	require.Empty(t, v.Violations())

	event.Publish(&v.Appended, event.Appended{Store: 3, Region: regions, Index: 1, Term: 5, Hash: 666})
	require.Equal(t, checkLogMatch.Title, v.Violations()[0].Check, "recently ended region")
	event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 1, Peer: 10})
	require.Equal(t, checkTombstone.Title, v.Violations()[1].Check, "region that ended long ago")

	// A store that restarts without a peer has lost it in a crash, and no longer keeps that region
	// alive.
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: regions + 1, Index: 1, Term: 5, Hash: 1})
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: regions + 2, Index: 1, Term: 5, Hash: 1})
	event.Publish(&v.Loaded, event.Loaded{Store: 1, Regions: []uint64{regions + 2}})
	require.Equal(t, uint64(regions+1), v.endedRegions[len(v.endedRegions)-1])
	event.Publish(&v.Loaded, event.Loaded{Store: 1, Regions: []uint64{regions + 2}})
	require.Len(t, v.endedRegions, endedMax)
	require.NotContains(t, v.endedRegions[:len(v.endedRegions)-1], uint64(regions+1), "a region ends only once")
	require.Len(t, v.Violations(), 2)

	// An ended region that reappears on another store is kept.
	w := New(nil, &event.Bus{})
	event.Publish(&w.Applied, event.Applied{Store: 1, Region: 1, Index: 1, Term: 5, Hash: 1})
	event.Publish(&w.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 1, Peer: 10})
	event.Publish(&w.Applied, event.Applied{Store: 2, Region: 1, Index: 2, Term: 5, Hash: 2})
	for r := uint64(2); r <= regions; r++ {
		event.Publish(&w.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: r, Peer: 10 * r})
	}
	event.Publish(&w.Applied, event.Applied{Store: 3, Region: 1, Index: 2, Term: 5, Hash: 666})
	require.Equal(t, checkCommitted.Title, w.Violations()[0].Check)
}

func BenchmarkInvariantsEntry(b *testing.B) {
	v := New(nil, &event.Bus{})
	for i := uint64(1); b.Loop(); i++ {
		for _, store := range []world.NodeID{1, 2, 3} {
			event.Publish(&v.Appended, event.Appended{Store: store, Region: i % 16, Index: i / 16, Term: 5, Hash: i})
			event.Publish(&v.Applied, event.Applied{Store: store, Region: i % 16, Index: i / 16, Term: 5, Hash: i})
		}
	}
	if v.Count() > 0 {
		b.Fatal(v.Violations())
	}
}
