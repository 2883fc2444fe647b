package core_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/core"
	"ordeal/pd/internal/pdtest"
)

func TestRegionStringRoundTrip(t *testing.T) {
	t.Parallel()
	const line = "r1001 [a,m) v2 c3 {s1:1002,s2:1003,s3:1004} leader=1 term=5 pending=2 down=3 size=4096"
	require.Equal(t, line, pdtest.MustRegion(line).String())
}

func TestScan(t *testing.T) {
	t.Parallel()
	c := core.NewCluster(core.Liveness{})
	for _, line := range []string{
		"r1 [,c) v1 c1 {s1:11}", "r2 [c,f) v1 c1 {s1:12}", "r4 [h,p) v1 c1 {s1:14}", "r5 [p,) v1 c1 {s1:15}",
	} {
		_, err := c.ProcessHeartbeat(pdtest.MustRegion(line))
		require.NoError(t, err)
	}
	for _, tc := range []struct {
		start, end string
		limit      int
		want       []uint64
	}{
		{start: "", end: "", limit: 0, want: []uint64{1, 2, 4, 5}},
		{start: "", end: "", limit: 2, want: []uint64{1, 2}},
		{start: "b", end: "", limit: 0, want: []uint64{1, 2, 4, 5}}, // starts inside a region
		{start: "c", end: "", limit: 0, want: []uint64{2, 4, 5}},    // starts at a region boundary
		{start: "f", end: "", limit: 0, want: []uint64{4, 5}},       // starts in a gap
		{start: "f", end: "h", limit: 0, want: nil},                 // covers exactly the gap
		{start: "a", end: "h", limit: 0, want: []uint64{1, 2}},      // ends at a region boundary
		{start: "a", end: "h\x00", limit: 0, want: []uint64{1, 2, 4}},
		{start: "z", end: "", limit: 0, want: []uint64{5}},
		{start: "a", end: "z", limit: 1, want: []uint64{1}},
	} {
		var got []uint64
		for _, r := range c.Scan([]byte(tc.start), []byte(tc.end), tc.limit) {
			got = append(got, r.ID())
		}
		require.Equalf(t, tc.want, got, "scan [%s,%s) limit %d", tc.start, tc.end, tc.limit)
	}
}

func TestLocateBridgesGaps(t *testing.T) {
	t.Parallel()
	c := core.NewCluster(core.Liveness{})
	for _, step := range []struct {
		heartbeat string
		// want holds the ID and the version of the regions of the keys a, h and z.
		want [3][2]uint64
	}{
		{"r1 [,) v1 c1 {s1:11}", [3][2]uint64{{1, 1}, {1, 1}, {1, 1}}},
		{"r1 [,g) v3 c1 {s1:11}", [3][2]uint64{{1, 3}, {1, 1}, {1, 1}}},
		{"r3 [m,) v3 c1 {s1:13}", [3][2]uint64{{1, 3}, {1, 1}, {3, 3}}},
		{"r4 [m,p) v4 c1 {s1:14}", [3][2]uint64{{1, 3}, {1, 1}, {3, 3}}},
		{"r2 [g,m) v3 c1 {s1:12}", [3][2]uint64{{1, 3}, {2, 3}, {3, 3}}},
		{"r3 [p,) v4 c1 {s1:13}", [3][2]uint64{{1, 3}, {2, 3}, {3, 4}}},
	} {
		_, err := c.ProcessHeartbeat(pdtest.MustRegion(step.heartbeat))
		require.NoError(t, err)
		for i, key := range []string{"a", "h", "z"} {
			r := c.Locate([]byte(key))
			require.Equal(t, step.want[i], [2]uint64{r.ID(), r.Region.GetRegionEpoch().GetVersion()}, "%s: %s", step.heartbeat, key)
		}
	}
}

func TestViewShowsTheCurrentState(t *testing.T) {
	t.Parallel()
	c := core.NewCluster(core.Liveness{DisconnectAfter: 1, DownAfter: 2})
	require.NoError(t, c.PutStore(pdtest.Store(1), 0))
	_, err := c.ProcessHeartbeat(pdtest.MustRegion("r1 [,) v1 c1 {s1:11} leader=1 term=1"))
	require.NoError(t, err)

	_, err = c.ProcessHeartbeat(pdtest.MustRegion("r2 [m,) v2 c1 {s1:12} leader=1 term=1"))
	require.NoError(t, err)
	require.NoError(t, c.PutStore(pdtest.Store(2), 0))

	next := c.View(5)
	require.Equal(t, uint64(2), next.RegionByKey([]byte("z")).ID())
	require.Nil(t, next.RegionByKey([]byte("a")))
	require.Equal(t, core.StoreDown, next.Store(2).State)
	require.Len(t, next.Stores(), 2)
}

// TestHeartbeatsInAnyOrder delivers the heartbeats of a model cluster late, duplicated and
// reordered while its regions split, merge, move and elect leaders. PD's view must keep its
// invariants, never regress, and match the model once every region has reported.
//
// It corresponds to TinyKV's RegionCounts3C, RegionGetRegions3C, RegionGetStores3C,
// RegionGetStoresInfo3C, RegionSplitAndMerge3C.
func TestHeartbeatsInAnyOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(rapid.Uint64().Draw(t, "seed"))
		c := core.NewCluster(core.Liveness{})
		for range 4 {
			require.NoError(t, c.PutStore(pdtest.Store(uint64(len(c.Stores(0))+1)), 0))
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			m.step()
			for range m.rng.IntN(4) {
				hb := m.history[m.rng.IntN(len(m.history))]
				before := c.Region(hb.ID())
				_, err := c.ProcessHeartbeat(hb)
				require.NotErrorIs(t, err, core.ErrInvalid)
				require.NoError(t, checkInvariants(c, 0))
				if after := c.Region(hb.ID()); before != nil {
					require.NotNil(t, after)
					require.GreaterOrEqual(t, after.Region.GetRegionEpoch().GetVersion(),
						before.Region.GetRegionEpoch().GetVersion())
					require.GreaterOrEqual(t, after.Region.GetRegionEpoch().GetConfVer(),
						before.Region.GetRegionEpoch().GetConfVer())
					require.GreaterOrEqual(t, after.Term, before.Term)
				}
			}
		}
		// Heartbeats of the final state must be accepted in any order.
		for _, i := range m.rng.Perm(len(m.regions)) {
			_, err := c.ProcessHeartbeat(m.regions[i].info())
			require.NoError(t, err)
		}
		require.NoError(t, checkInvariants(c, 0))
		require.Equal(t, len(m.regions), c.RegionCount())
		for i, r := range c.Scan(nil, nil, 0) {
			require.Equal(t, m.regions[i].info().String(), r.String())
		}
	})
}

// model is the actual state of a cluster. regions is sorted by key, and history holds every
// heartbeat sent so far.
type model struct {
	rng     *rand.Rand
	regions []*modelRegion
	nextID  uint64
	history []*core.RegionInfo
}

// modelRegion is a region with a single peer, which is its leader.
type modelRegion struct {
	id, version, confVer, term, peer uint64
	store                            uint64
	start, end                       string
}

func (r *modelRegion) info() *core.RegionInfo {
	return pdtest.MustRegion(fmt.Sprintf("r%d [%s,%s) v%d c%d {s%d:%d} leader=%d term=%d size=10",
		r.id, r.start, r.end, r.version, r.confVer, r.store, r.peer, r.store, r.term))
}

func newModel(seed uint64) *model {
	m := &model{rng: rand.New(rand.NewPCG(seed, 1)), nextID: 100}
	m.regions = []*modelRegion{{id: 1, version: 1, confVer: 1, term: 1, peer: 2, store: 1}}
	m.history = append(m.history, m.regions[0].info())
	return m
}

func (m *model) id() uint64 {
	m.nextID++
	return m.nextID
}

// step applies a random change to a random region and records the resulting heartbeats.
func (m *model) step() {
	i := m.rng.IntN(len(m.regions))
	r := m.regions[i]
	switch m.rng.IntN(4) {
	case 0: // split
		key := fmt.Sprintf("%03d", m.rng.IntN(1000))
		if key <= r.start || (r.end != "" && key >= r.end) {
			return
		}
		r.version++
		right := *r
		right.id = m.id()
		right.peer = m.id()
		right.start = key
		right.term = 1
		r.end = key
		m.regions = append(m.regions[:i+1], append([]*modelRegion{&right}, m.regions[i+1:]...)...)
		m.history = append(m.history, right.info())
	case 1: // merge with the right neighbor
		if i+1 == len(m.regions) {
			return
		}
		next := m.regions[i+1]
		r.version = max(r.version, next.version) + 1
		r.end = next.end
		m.regions = append(m.regions[:i+1], m.regions[i+2:]...)
	case 2: // move
		r.confVer += 2 // one peer is added and one removed
		r.store = r.store%4 + 1
		r.peer = m.id()
	case 3: // elect
		r.term++
	}
	m.history = append(m.history, r.info())
}

// TestTombstoneHoldsNoAddress loads stores in the order of their IDs, as a new leader does, after a
// store has taken over the address of a tombstone with a higher ID.
func TestTombstoneHoldsNoAddress(t *testing.T) {
	t.Parallel()
	c := core.NewCluster(core.Liveness{})
	require.NoError(t, c.PutStore(&metapb.Store{Id: 1, Address: "a"}, 0))
	require.NoError(t, c.PutStore(&metapb.Store{Id: 2, Address: "a", State: metapb.StoreState_Tombstone}, 0))
	require.ErrorIs(t, c.PutStore(&metapb.Store{Id: 3, Address: "a"}, 0), core.ErrDuplicateStore)
}
