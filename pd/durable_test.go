package pd

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

func TestIDs(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	got := h.call(allocID(0)).GetAllocId()
	require.Equal(t, uint64(firstID), got.GetId())
	require.Equal(t, uint32(1), got.GetCount())
	got = h.call(allocID(5)).GetAllocId()
	require.Equal(t, uint64(firstID+5), got.GetId(), "the response must hold the last of the five IDs")
	require.Equal(t, uint32(5), got.GetCount())
	before := h.disk.Position()
	h.call(allocID(100))
	require.Equal(t, before, h.disk.Position(), "allocating from the reserved batch must not cause a write")
	h.call(allocID(allocCountMax))
	require.Greater(t, h.disk.Position(), before)
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, allocID(allocCountMax+1))
}

// TestBootstrapIDsAreNotReused checks that IDs chosen by the bootstrapping store are never
// allocated.
func TestBootstrapIDsAreNotReused(t *testing.T) {
	t.Parallel()
	for _, ids := range []struct{ region, peer uint64 }{
		{region: 50_000, peer: 60_000},
		{region: 60_000, peer: 50_000},
		{region: 1, peer: 2},
	} {
		h := newMemberHarness(t)
		boot := bootstrap(1)
		boot.GetBootstrap().GetRegion().Id = ids.region
		boot.GetBootstrap().GetRegion().GetPeers()[0].Id = ids.peer
		h.call(boot)
		want := max(ids.region+1, ids.peer+1, firstID)
		require.Equal(t, want, h.call(allocID(1)).GetAllocId().GetId())
		h.crash(0)
		require.Greater(t, h.call(allocID(1)).GetAllocId().GetId(), want)
	}
}

// TestResponsesWaitForEarlierWrites checks that a response waits for the writes of earlier steps.
// The second step writes nothing, but allocates from a batch that the first step has not yet
// synced.
func TestResponsesWaitForEarlierWrites(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	first := h.startCall(allocID(1))
	second := h.startCall(allocID(1))
	third := h.startCall(isBootstrapped())
	require.Empty(t, h.replies)
	require.Len(t, h.barriers, 1)
	h.sync()
	require.Contains(t, h.replies, first)
	require.Contains(t, h.replies, second)
	require.Contains(t, h.replies, third)
	require.Contains(t, h.replies, h.startCall(allocID(1)), "the response must be immediate after the sync")

	// With two pending barriers, the first releases only the responses that depend on it.
	fourth, fifth := h.startCall(putStore(1)), h.startCall(putStore(2))
	require.Len(t, h.barriers, 2)
	h.step(world.Event{Kind: world.EventSynced, Token: h.barriers[0]})
	require.Contains(t, h.replies, fourth)
	require.NotContains(t, h.replies, fifth)
	sixth := h.startCall(isBootstrapped())
	require.NotContains(t, h.replies, sixth)
	h.sync()
	require.Contains(t, h.replies, sixth)
}

func TestOneBarrierPerStep(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	var in []world.Event
	for i := range uint64(20) {
		in = append(in, world.Event{
			Kind: world.EventRequest, From: client, Call: world.CallID(i + 1), Payload: marshal(putStore(i + 1)),
		})
	}
	before := h.disk.Position()
	h.step(in...)
	require.Len(t, h.barriers, 1)
	require.Equal(t, before+1, h.disk.Position())
	h.sync()
	require.Len(t, h.replies, 20)
}

func TestHeldResponsesAreBounded(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.startCall(allocID(1))
	h.m.outbox.held = append(h.m.outbox.held, make([]outgoing, heldMax-1)...)
	h.startCall(isBootstrapped())
	require.Equal(t, uint64(1), h.m.Counters().Dropped)
	require.Len(t, h.m.outbox.held, heldMax)
}

// TestAcknowledgedStateSurvivesCrashes checks that acknowledged ID allocations, store registrations
// and bootstraps survive any crash, and that no ID is allocated twice.
func TestAcknowledgedStateSurvivesCrashes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := newMemberHarness(t, func(c *Config) { c.IDBatch = 5 })
		allocated := map[uint64]bool{}
		stores := map[uint64]world.CallID{}
		bootstrapped := false
		checkReplies := func(from world.CallID) {
			for id := from; id <= h.calls; id++ {
				resp := h.replies[id]
				if a := resp.GetAllocId(); a.GetId() != 0 {
					for i := range uint64(a.GetCount()) {
						require.False(t, allocated[a.GetId()-i], "ID %d allocated twice", a.GetId()-i)
						allocated[a.GetId()-i] = true
					}
				}
				if b := resp.GetBootstrap(); b != nil && b.GetHeader().GetError() == nil {
					require.False(t, bootstrapped, "bootstrapped twice")
					bootstrapped = true
				}
			}
		}
		checked := world.CallID(1)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0, 1:
				h.startCall(allocID(rapid.Uint32Range(1, 9).Draw(t, "ids")))
			case 2:
				store := rapid.Uint64Range(1, 9).Draw(t, "store")
				stores[store] = h.startCall(putStore(store))
			case 3:
				h.startCall(bootstrap(1))
			case 4:
				h.sync()
			case 5:
				checkReplies(checked)
				checked = h.calls + 1
				h.crash(rapid.Uint64Range(0, 3).Draw(t, "keep"))
				known := map[uint64]bool{}
				for _, s := range h.m.Stores() {
					known[s.ID()] = true
				}
				for store, call := range stores {
					if h.replies[call] != nil {
						require.True(t, known[store], "registered store %d was lost", store)
					}
				}
				require.True(t, h.m.bootstrapped || !bootstrapped)
			}
		}
		h.sync()
		checkReplies(checked)
	})
}

func TestRegionsSurviveRestart(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Replicas = 1 })
	h.bootstrapCluster(1)
	h.sendRegionHeartbeat("r1 [,m) v2 c1 {s1:2} leader=1 term=5")
	h.sendRegionHeartbeat("r2 [m,) v2 c1 {s1:3} leader=1 term=5")
	h.advance(h.cfg.ScheduleEvery, 1)
	before := h.disk.Position()
	h.sendRegionHeartbeat("r2 [m,) v2 c1 {s1:3} leader=1 term=6 size=9")
	h.advance(h.cfg.ScheduleEvery, 1)
	require.Equal(t, before, h.disk.Position(), "an unchanged epoch must not cause a write")
	h.sendRegionHeartbeat("r3 [k,) v3 c1 {s1:4} leader=1 term=1")
	h.advance(h.cfg.ScheduleEvery, 1)
	h.sendRegionHeartbeat("r3 [k,) v4 c1 {s1:4} leader=1 term=1") // not flushed

	h.crash(0)
	require.Len(t, h.m.Regions(), 1)
	r := h.m.Regions()[0]
	require.Equal(t, "r3 [k,) v3 c1 {s1:4}", r.String(), "the leader must be unknown after a restart")
	require.Nil(t, h.call(getRegion("a")).GetGetRegion().GetRegion())
	require.Equal(t, "r3 [k,) v3 c1 {s1:4}", r.String())
	require.Nil(t, h.call(scanRegions("", "", 0)).GetScanRegions().GetRegions()[0].GetLeader())
}

// TestConfirmedRegionSurvivesRestart checks the lookup by which a hibernating leader confirms that
// PD has its region. The leader's next report is a minute away.
func TestConfirmedRegionSurvivesRestart(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Replicas = 1 })
	h.bootstrapCluster(1)
	h.sendRegionHeartbeat("r2 [m,) v2 c1 {s1:3} leader=1 term=5")
	require.NotNil(t, h.call(getRegionByID(2)).GetGetRegionById().GetRegion())
	before := h.disk.Position()
	h.call(getRegionByID(2))
	require.Equal(t, before, h.disk.Position(), "a stored region must not be written again")

	h.crash(0)
	require.Equal(t, uint64(2), h.call(getRegion("x")).GetGetRegion().GetRegion().GetId())
}

// TestEvictedRegionsAreDeleted checks that evicted regions are deleted from disk. Otherwise they
// would reappear once nothing overlaps them.
func TestEvictedRegionsAreDeleted(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Replicas = 1 })
	h.bootstrapCluster(1)
	h.sendRegionHeartbeat("r1 [,m) v2 c1 {s1:2} leader=1 term=5")
	h.advance(h.cfg.ScheduleEvery, 1)
	h.sendRegionHeartbeat("r3 [k,) v3 c1 {s1:4} leader=1 term=1")
	h.sendRegionHeartbeat("r3 [x,) v4 c1 {s1:4} leader=1 term=1")
	h.advance(h.cfg.ScheduleEvery, 1)
	h.crash(0)
	require.Len(t, h.m.Regions(), 1)
	require.Equal(t, uint64(3), h.m.Regions()[0].ID())
}

// TestLoadOverlappingRegions checks that the newest regions win on load. Regions are flushed in
// batches, so the disk may hold overlapping states from different times.
func TestLoadOverlappingRegions(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Replicas = 1 })
	h.bootstrapCluster(1)
	batch := h.m.rep.eng.NewBatch()
	for _, line := range []string{"r5 [m,) v2 c1 {s1:6} leader=1 term=1", "r6 [a,f) v3 c1 {s1:7} leader=1 term=1"} {
		r := heartbeat(line).GetRegionHeartbeat().GetRegion()
		batch.Put(numberedKey(prefixRegion, r.GetId()), marshal(r))
	}
	h.m.rep.eng.Commit(batch)
	h.sync()
	for range 2 { // the second restart reads the disk cleaned up by the first
		h.crash(0)
		require.Len(t, h.m.Regions(), 2)
		require.Equal(t, uint64(6), h.m.Regions()[0].ID())
		require.Equal(t, uint64(5), h.m.Regions()[1].ID())
		h.advance(h.cfg.ScheduleEvery, 1)
	}
	_, ok := h.m.rep.eng.Get(numberedKey(prefixRegion, 1))
	require.False(t, ok)
}

// TestSnapshotIsBounded checks that a snapshot fits into one message, which every world limits to
// 64 MiB, and still contains all acknowledged state.
func TestSnapshotIsBounded(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.call(putStore(1))
	h.sync()
	reserved := readAllKeys(h.m.rep.eng).GetWrites()
	require.NotEmpty(t, reserved)
	for first := uint64(1); first < 9000; first += 1000 {
		// 9000 regions with maximum-length keys take 70 MiB
		batch := h.m.rep.eng.NewBatch()
		for id := first; id < first+1000; id++ {
			batch.Put(numberedKey(prefixRegion, id),
				marshal(&metapb.Region{Id: id, StartKey: make([]byte, 4<<10), EndKey: make([]byte, 4<<10)}))
		}
		h.m.rep.eng.Commit(batch)
	}
	raw := h.m.rep.snapshot()
	require.Less(t, len(raw), snapshotBytesMax+1<<20)
	got := &ordealpb.PDWrites{}
	require.NoError(t, proto.Unmarshal(raw, got))
	require.Greater(t, len(got.GetWrites()), 3000)
	has := map[string]bool{}
	for _, w := range got.GetWrites() {
		has[string(w.GetKey())] = true
	}
	for _, w := range reserved {
		require.True(t, has[string(w.GetKey())], "%q", w.GetKey())
	}
}

func TestUnreadableDisk(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key, value []byte
		want       string
	}{
		{key: numberedKey(prefixStore, 1), value: []byte{0xff}, want: "store/"},
		{key: numberedKey(prefixRegion, 1), value: []byte{0xff}, want: "region/"},
		{key: append([]byte{0x04}, keyIDs...), value: []byte{1}, want: "ID limit: got 1 bytes, want 8"},
		{
			key:   append([]byte{0x04}, keyCluster...),
			value: []byte{8, 2},
			want:  "cluster ID mismatch: disk has 2, configuration has 1",
		},
	} {
		h := newMemberHarness(t)
		batch := h.m.rep.eng.NewBatch()
		batch.Put(c.key, c.value)
		h.m.rep.eng.Commit(batch)
		_, err := New(h.cfg, world.Env{Addr: memberAddr(0)}, h.m.rep.eng)
		require.ErrorContains(t, err, c.want)
	}
}

func TestRestoreRemovesKeysThatTheSnapshotLacks(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.call(putStore(1))
	h.sync()
	rep := h.m.rep
	snapshot := rep.snapshot()
	want := readAllKeys(rep.eng)

	rep.batch.Put(numberedKey(prefixRegion, 7), marshal(&metapb.Region{Id: 7}))
	rep.eng.Commit(rep.batch)
	rep.restore(snapshot, rep.applied)
	rep.eng.Commit(rep.batch)
	require.True(t, proto.Equal(want, readAllKeys(rep.eng)))
}
