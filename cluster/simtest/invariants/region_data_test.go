package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/world"
)

// dataTest feeds an observer the events of region 7 on two stores, and checks the data that the
// second store recovers.
type dataTest struct {
	t *testing.T
	v *Observer
}

func newDataTest(t *testing.T) dataTest {
	s := dataTest{t, New(nil, &event.Bus{})}
	s.publishRange(1, 7, nil, nil, 1)
	s.publishRange(2, 7, nil, nil, 1)
	return s
}

// publishRange publishes the key range of a store's peer.
func (s dataTest) publishRange(store world.NodeID, region uint64, start, end []byte, version uint64) {
	peers := []*metapb.Peer{peerOn(1, 10*region+1), peerOn(2, 10*region+2)}
	event.Publish(&s.v.RegionChanged, event.RegionChanged{
		Store:  store,
		Region: regionAt(region, start, end, 1, version, peers),
	})
}

// pairsOf returns an iterator over the given keys and values, in reverse order.
func pairsOf(pairs ...string) event.Pairs {
	return func(visit func(key, value []byte)) error {
		for i := len(pairs) - 2; i >= 0; i -= 2 {
			visit([]byte(pairs[i]), []byte(pairs[i+1]))
		}
		return nil
	}
}

// put publishes that a store applied an entry that writes a pair.
func (s dataTest) put(store world.NodeID, region, index uint64, key, value string) {
	event.Publish(&s.v.Applied, event.Applied{Store: store, Region: region, Index: index, Term: 5, Hash: index})
	event.Publish(&s.v.Wrote, event.Wrote{Store: store, Region: region, Index: index, Key: []byte(key), Value: []byte(value)})
}

// acceptsRecovered publishes that store 2 recovered the given keys and values, and reports whether
// the observer accepts them.
func (s dataTest) acceptsRecovered(region, applied uint64, pairs ...string) bool {
	before := s.v.Count()
	event.Publish(&s.v.Recovered, event.Data{Store: 2, Region: region, Index: applied, Pairs: pairsOf(pairs...)})
	return s.v.Count() == before
}

// TestSnapshotData checks that a snapshot must contain exactly the region's data at its
// index.
func TestSnapshotData(t *testing.T) {
	t.Parallel()
	s := newDataTest(t)
	s.put(1, 7, 6, "a", "1")
	s.put(1, 7, 7, "b", "1")
	made := func(index uint64, pairs ...string) int {
		before := s.v.Count()
		event.Publish(&s.v.SnapshotBuilt, event.Data{Store: 1, Region: 7, Index: index, Pairs: pairsOf(pairs...)})
		event.Publish(&s.v.SnapshotDataApplied, event.Data{Store: 2, Region: 7, Index: index, Pairs: pairsOf(pairs...)})
		return s.v.Count() - before
	}
	require.Zero(t, made(7, "a", "1", "b", "1"))
	require.Zero(t, made(6, "a", "1"))
	require.Equal(t, 2, made(7, "a", "1"), "snapshot lacks the last entry's write")
	require.Equal(t, 2, made(6, "a", "1", "b", "1"), "snapshot includes a later write")
	require.Equal(t, checkSnapshot.Title, s.v.Violations()[0].Check)
	requireWellFormed(t, s.v.Violations()[0])
}

// TestRecoveredData checks that recovered data must match the applied index, regardless of later
// entries.
func TestRecoveredData(t *testing.T) {
	t.Parallel()
	s := newDataTest(t)
	require.True(t, s.acceptsRecovered(7, 5))
	s.put(1, 7, 6, "a", "1")
	s.put(1, 7, 7, "b", "1")
	s.put(2, 7, 6, "a", "1") // a lagging store repeats a known entry
	s.put(1, 7, 8, "a", "2")
	event.Publish(&s.v.Applied, event.Applied{Store: 1, Region: 7, Index: 9, Term: 5, Hash: 9})
	event.Publish(&s.v.Deleted, event.Deleted{Store: 1, Region: 7, Index: 9, Start: []byte("a"), End: []byte("a\x00")})
	require.True(t, s.acceptsRecovered(7, 5))
	require.True(t, s.acceptsRecovered(7, 6, "a", "1"))
	require.True(t, s.acceptsRecovered(7, 7, "a", "1", "b", "1"))
	require.True(t, s.acceptsRecovered(7, 8, "a", "2", "b", "1"))
	require.True(t, s.acceptsRecovered(7, 9, "b", "1"))
	require.False(t, s.acceptsRecovered(7, 7, "a", "2", "b", "1"), "data includes the next entry")
	require.False(t, s.acceptsRecovered(7, 8, "a", "1", "b", "2"), "values are swapped")
	require.False(t, s.acceptsRecovered(7, 9), "all data is missing")
	require.True(t, s.acceptsRecovered(8, 9, "a", "1"), "unknown region")
	require.Equal(t, checkRecovered.Title, s.v.Violations()[0].Check)
	requireWellFormed(t, s.v.Violations()[0])
}

// TestRecoveredDataAfterPartialApply covers a crash of the first store to apply an entry, in the
// middle of that entry.
func TestRecoveredDataAfterPartialApply(t *testing.T) {
	t.Parallel()
	s := newDataTest(t)
	s.put(1, 7, 6, "a", "1")
	s.put(2, 7, 6, "a", "1")
	event.Publish(&s.v.Wrote, event.Wrote{Store: 2, Region: 7, Index: 6, Key: []byte("b"), Value: []byte("1")})
	s.put(2, 7, 7, "c", "1")
	require.True(t, s.acceptsRecovered(7, 6, "a", "1", "b", "1"))
}

// TestRecoveredDataAfterSplitsAndMerges checks that pairs move between regions with splits and
// merges.
func TestRecoveredDataAfterSplitsAndMerges(t *testing.T) {
	t.Parallel()
	s := newDataTest(t)
	s.put(1, 7, 6, "a", "1")
	s.put(1, 7, 7, "b", "1")
	event.Publish(&s.v.Applied, event.Applied{Store: 1, Region: 7, Index: 8, Term: 5, Hash: 8})
	s.publishRange(1, 7, nil, keyB, 2)
	s.publishRange(1, 9, keyB, nil, 2)
	s.put(1, 9, 6, "b", "2")
	require.True(t, s.acceptsRecovered(7, 7, "a", "1", "b", "1"))
	require.True(t, s.acceptsRecovered(7, 8, "a", "1"))
	require.True(t, s.acceptsRecovered(9, 5, "b", "1"))
	require.True(t, s.acceptsRecovered(9, 6, "b", "2"))

	event.Publish(&s.v.Applied, event.Applied{Store: 1, Region: 7, Index: 9, Term: 5, Hash: 9})
	s.publishRange(1, 7, nil, nil, 3)
	event.Publish(&s.v.MergeCommitted, event.MergeCommitted{Store: 1, Region: regionOf(7), Source: regionOf(9), Commit: 6})
	s.put(1, 7, 10, "b", "3")
	s.publishRange(2, 9, keyB, nil, 2) // a lagging store
	require.True(t, s.acceptsRecovered(9, 5, "b", "1"))
	require.True(t, s.acceptsRecovered(7, 9, "a", "1", "b", "2"))
	require.True(t, s.acceptsRecovered(7, 10, "a", "1", "b", "3"))
	require.Empty(t, s.v.Violations())
}

// TestRecoveredDataOfRemovedPeer covers a removed peer, which follows the log but writes nothing.
func TestRecoveredDataOfRemovedPeer(t *testing.T) {
	t.Parallel()
	s := newDataTest(t)
	s.put(1, 7, 6, "a", "1")
	event.Publish(&s.v.RegionChanged, event.RegionChanged{
		Store:  2,
		Region: regionAt(7, nil, nil, 2, 1, []*metapb.Peer{peerOn(1, 71)}),
	})
	event.Publish(&s.v.Applied, event.Applied{Store: 2, Region: 7, Index: 7, Term: 5, Hash: 7})
	event.Publish(&s.v.Applied, event.Applied{Store: 2, Region: 7, Index: 8, Term: 5, Hash: 8})
	s.put(1, 7, 7, "a", "2")
	require.True(t, s.acceptsRecovered(7, 7, "a", "2"))
	event.Publish(&s.v.Applied, event.Applied{Store: 1, Region: 7, Index: 9, Term: 5, Hash: 9}) // an entry was skipped
	require.True(t, s.acceptsRecovered(7, 7, "b", "2"))
}

// TestLiveData checks the data of a running store, after another store stopped in the middle of an
// entry that writes a key twice.
func TestLiveData(t *testing.T) {
	t.Parallel()
	s := newDataTest(t)
	s.put(1, 7, 6, "a", "1")
	event.Publish(&s.v.Wrote, event.Wrote{Store: 1, Region: 7, Index: 6, Key: []byte("a"), Value: []byte("2")})
	s.put(2, 7, 6, "a", "1")
	event.Publish(&s.v.DataInspected, event.Data{Store: 1, Region: 7, Index: 6, Pairs: pairsOf("a", "2")})
	require.Zero(t, s.v.Count())
	event.Publish(&s.v.DataInspected, event.Data{Store: 1, Region: 7, Index: 6, Pairs: pairsOf()})
	require.Equal(t, checkLiveData.Title, s.v.Violations()[0].Check)
}

func TestChangedDataNamesTheKey(t *testing.T) {
	t.Parallel()
	for want, pairs := range map[string][]string{
		`key "a" is missing`:                                  {"b", "1"},
		`key "b" has a wrong value`:                           {"a", "1", "b", "2"},
		`key "c" should not exist`:                            {"a", "1", "b", "1", "c", "1"},
		`newest data, key "a" is missing (differing keys: 3)`: {},
	} {
		s := newDataTest(t)
		s.put(1, 7, 6, "a", "1")
		s.put(1, 7, 7, "b", "1")
		s.put(1, 7, 8, "aa", "a later write")
		require.False(t, s.acceptsRecovered(7, 7, pairs...))
		require.Contains(t, s.v.Violations()[0].Message, want)
	}
}
