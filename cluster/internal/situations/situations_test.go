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

// fixture holds a bus and a clock.
type fixture struct {
	event.Bus
	now world.Time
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
	f.RegionChanged.Publish(event.RegionChanged{Store: store, Region: r})
	f.RegionState.Publish(event.RegionState{Store: store, Region: r.GetId(), Changed: true})
}

// newLagFixture returns a fixture whose stores both have the first descriptor.
func newLagFixture() (*fixture, *CatchUps) {
	f := &fixture{}
	c := WatchCatchUps(&f.Bus, f.clock, time.Second)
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

func TestCatchUpCountsEachMissedChange(t *testing.T) {
	t.Parallel()
	f, c := newLagFixture()
	f.apply(1, descriptor("z", 3))
	last := descriptor("f", 4)
	f.apply(1, last)
	f.advance(time.Second)
	f.ReadReceived.Publish(event.ReadReceived{Store: 2, Region: 1})
	f.RegionChanged.Publish(event.RegionChanged{Store: 2, Region: last})
	f.SnapshotApplied.Publish(event.SnapshotApplied{Store: 2, Region: last})

	require.Equal(t, map[string]uint64{"merge-in/snapshot/read": 1, "split/snapshot/read": 1}, reached(c.Counts))
	require.Contains(t, c.Counts, "split/snapshot/vote", "a triple that is missing must be listed")
}

func TestBriefLagDoesNotCount(t *testing.T) {
	t.Parallel()
	f, c := newLagFixture()
	f.apply(1, descriptor("f", 2))
	f.advance(time.Millisecond)
	f.apply(2, descriptor("f", 2))
	require.Empty(t, c.Counts)
}

func TestMergedReplicaLagsUntilItIsAbsorbed(t *testing.T) {
	t.Parallel()
	f, c := newLagFixture()
	frozen := descriptor("m", 2)
	frozen.RegionEpoch.ConfVer++
	f.apply(1, frozen)
	f.MergeCommitted.Publish(event.MergeCommitted{Store: 1, Source: frozen})
	f.advance(time.Second)
	f.apply(2, frozen)
	f.MergeCommitted.Publish(event.MergeCommitted{Store: 2, Source: frozen})

	require.Equal(t, map[string]uint64{"freeze/merge/nothing": 1, "merge-out/merge/nothing": 1}, reached(c.Counts))
}

func TestRetriesCountConsecutiveFailures(t *testing.T) {
	t.Parallel()
	f := &fixture{}
	r := WatchRetries(&f.Bus, &pd.Events{}, f.clock, time.Second)
	attempt := func(times int, gap time.Duration) {
		for range times {
			f.StreamOpened.Publish(event.SnapshotStream{Store: 1, Region: 1})
			f.advance(gap)
		}
		f.SnapshotApplied.Publish(event.SnapshotApplied{Store: 2, Region: descriptor("", 1)})
	}

	attempt(2, time.Second)
	attempt(2, time.Second)
	attempt(9, time.Millisecond)
	require.Equal(t, map[string]uint64{"snapshot/2": 0, "snapshot/3": 0}, r.Counts)
	attempt(3, time.Second)
	attempt(9, time.Second)
	require.Equal(t, map[string]uint64{"snapshot/2": 2, "snapshot/3": 1}, r.Counts)
}
