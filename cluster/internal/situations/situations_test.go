package situations

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/pd"
	"ordeal/world"
)

// fixture holds a bus and a clock, and is a Cluster of two running stores.
type fixture struct {
	event.Bus
	now   world.Time
	peers [3]event.PeerStatus
}

func (f *fixture) Stores() []world.NodeID { return []world.NodeID{1, 2} }
func (f *fixture) Up(world.NodeID) bool   { return true }

func (f *fixture) PeerStatus(store world.NodeID, _ uint64) (event.PeerStatus, bool) {
	return f.peers[store], true
}

func (f *fixture) clock() world.Time       { return f.now }
func (f *fixture) advance(d time.Duration) { f.now = f.now.Add(d) }

// descriptor returns region 1 on stores 1 and 2.
func descriptor(end string, version uint64) *metapb.Region {
	return &metapb.Region{
		Id:          1,
		EndKey:      []byte(end),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version},
		Peers:       []*metapb.Peer{{Id: 11, StoreId: 1}, {Id: 12, StoreId: 2}},
	}
}

// apply publishes that a store has applied an entry that results in r.
func (f *fixture) apply(store world.NodeID, r *metapb.Region) {
	f.peers[store].Region, f.peers[store].Peer = r, 10+uint64(store)
	event.Publish(&f.RegionChanged, event.RegionChanged{Store: store, Region: r})
}

// newPairsFixture returns a fixture whose stores both have the first descriptor.
func newPairsFixture() (*fixture, *Pairs) {
	f := &fixture{}
	c := WatchPairs(&f.Bus, f)
	f.apply(1, descriptor("m", 1))
	f.apply(2, descriptor("m", 1))
	return f, c
}

// reached returns the nonzero counts.
func reached(counts map[string]uint64) map[string]uint64 {
	counts = maps.Clone(counts)
	maps.DeleteFunc(counts, func(_ string, n uint64) bool { return n == 0 })
	return counts
}

func TestChangeCountsOnceWithTheStatesThatItFinds(t *testing.T) {
	t.Parallel()
	f, p := newPairsFixture()
	f.apply(1, descriptor("z", 3))
	f.peers[2].Reading = true
	f.apply(1, descriptor("f", 4))
	f.apply(2, descriptor("z", 3))
	f.apply(2, descriptor("f", 4))

	require.Equal(t, map[string]uint64{"missed-merge/split": 1, "pending-reads/split": 1}, reached(p.Counts()))
	require.Contains(t, p.Counts(), "learner/split", "a pair that is missing must be listed")
	require.NotContains(t, p.Counts(), "uninitialized/freeze", "the store prevents it")
}

func TestResultOfAChangeIsNotItsState(t *testing.T) {
	t.Parallel()
	f, p := newPairsFixture()
	frozen := descriptor("m", 2)
	frozen.RegionEpoch.ConfVer++
	f.peers[1].Frozen = true
	f.apply(1, frozen)
	require.Empty(t, reached(p.Counts()))

	event.Publish(&f.MergeCommitted, event.MergeCommitted{Store: 1, Source: frozen})
	event.Publish(&f.MergeCommitted, event.MergeCommitted{Store: 2, Source: frozen})
	require.Equal(t, map[string]uint64{"frozen/merge-out": 1}, reached(p.Counts()))
}

func TestTransferCountsOnlyIfItSucceeds(t *testing.T) {
	t.Parallel()
	f, p := newPairsFixture()
	event.Publish(&f.Elected, event.Elected{Store: 1, Region: 1, Term: 6})
	f.peers[1].Sending = true
	event.Publish(&f.LeaderTransferStarted, event.LeaderTransferStarted{Store: 1, Region: 1, Term: 6, Peer: 12})
	require.Empty(t, reached(p.Counts()))

	f.peers[1].Sending, f.peers[2].NewLeader = false, true
	event.Publish(&f.Elected, event.Elected{Store: 2, Region: 1, Term: 7})
	require.Equal(t, map[string]uint64{"sending-snapshot/transfer": 1}, reached(p.Counts()))
}

func TestRetriesCountConsecutiveFailures(t *testing.T) {
	t.Parallel()
	f := &fixture{}
	r := WatchRetries(&f.Bus, &pd.Events{}, f.clock, time.Second)
	attempt := func(times int, gap time.Duration) {
		for range times {
			event.Publish(&f.StreamOpened, event.SnapshotStream{Store: 1, Region: 1})
			f.advance(gap)
		}
		event.Publish(&f.SnapshotApplied, event.SnapshotApplied{Store: 2, Region: descriptor("", 1)})
	}

	attempt(2, time.Second)
	attempt(2, time.Second)
	attempt(9, time.Millisecond)
	require.Equal(t, map[string]uint64{"snapshot/2": 0, "snapshot/3": 0}, r.Counts)
	attempt(3, time.Second)
	attempt(9, time.Second)
	require.Equal(t, map[string]uint64{"snapshot/2": 2, "snapshot/3": 1}, r.Counts)
}
