package shards

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
	"ordeal/world"
)

// watchedTracker is a tracker that does not poll, and whose changes are collected.
type watchedTracker struct {
	*Tracker
	now     world.Time
	changes []target.Change
	// cancel ends the collection.
	cancel func()
}

// watchTracker returns a tracker of three stores that has no list yet.
func watchTracker(t *testing.T, g scheme) *watchedTracker {
	w := new(watchedTracker)
	stores := servers.PlanNodes(nil /* adapter */, 3, servers.Settings{}, "/", new(live.Run))
	log := &violations.Log{Now: func() world.Time { return w.now }}
	var err error
	w.Tracker, err = NewTracker(readyCluster{}, machines.Params{Election: time.Second}, new(scriptedSystem), stores, log)
	require.NoError(t, err)
	w.sharding = g
	w.cancel = w.WatchChanges(func(c target.Change) { w.changes = append(w.changes, c) })
	return w
}

// shard returns a range with replicas on the given stores, the first of which leads.
func (w *watchedTracker) shard(id, start, end string, stores ...world.NodeID) servers.Shard {
	s := servers.Shard{ID: id, Start: start, End: end, Leader: w.node(stores[0])}
	for _, store := range slices.Sorted(slices.Values(stores)) {
		s.Replicas = append(s.Replicas, w.node(store))
	}
	return s
}

// list makes the first store return a list, and returns the changes since the previous call.
func (w *watchedTracker) list(shards ...servers.Shard) (changes []target.Change) {
	w.update(listing{node: w.node(1), shards: shards})
	changes, w.changes = w.changes, nil
	return changes
}

// doneChange returns the report of a change that has taken effect on nodes 1 and 2.
func doneChange(kind world.ChangeKind, region uint64, start, end string, nodes ...world.NodeID) target.Change {
	keys := world.KeyRange{Start: start, End: end}
	replicas := []world.NodeID{1, 2}
	return target.Change{Kind: kind, Done: true, Region: region, Keys: keys, Nodes: nodes, Replicas: replicas}
}

func TestFeedReportsChangesOfRanges(t *testing.T) {
	t.Parallel()
	w := watchTracker(t, scheme{})
	require.Empty(t, w.list(w.shard("1", "", "", 1, 2)), "the first list changes nothing")

	split := doneChange(world.RegionSplit, 1, "", "", 1)
	split.Parts = []target.Part{{Region: 1}, {Region: 2, Start: "m"}}
	require.Equal(t, []target.Change{split}, w.list(w.shard("1", "", "m", 1, 2), w.shard("2", "m", "", 1, 2)))
	growth := doneChange(world.MembershipChange, 2, "m", "", 1)
	growth.After = []target.Peer{{ID: 1, Store: 1}, {ID: 2, Store: 2}, {ID: 3, Store: 3}}
	growth.Before = growth.After[:2]
	growth.Replicas = []world.NodeID{1, 2, 3}
	require.Equal(t, []target.Change{growth}, w.list(w.shard("1", "", "m", 1, 2), w.shard("2", "m", "", 1, 2, 3)))
	require.Empty(t, w.list(w.shard("1", "", "m", 1, 2)), "an incomplete list shows no merge")
	merge := doneChange(world.RegionMerge, 2, "m", "", 1)
	merge.Parts = []target.Part{{Region: 1}}
	merge.Replicas = growth.Replicas
	require.Equal(t, []target.Change{merge}, w.list(w.shard("1", "", "", 1, 2)))
	split.Parts = []target.Part{{Region: 3}, {Region: 4, Start: "m"}}
	require.Equal(t, []target.Change{split},
		w.list(w.shard("3", "", "m", 1, 2), w.shard("4", "m", "", 1, 2)), "both parts have new IDs")

	w.cancel()
	require.Empty(t, w.list(w.shard("3", "", "", 1, 2)))
}

func TestFeedTellsTransfersFromElections(t *testing.T) {
	t.Parallel()
	w := watchTracker(t, scheme{})
	ledByFirst, ledBySecond := w.shard("1", "", "", 1, 2), w.shard("1", "", "", 2, 1)
	transfer := servers.ShardChange{Role: servers.TransferShard, Shard: ledByFirst, From: w.node(1), To: w.node(2)}
	announced := target.Change{Kind: world.LeaderTransfer, Region: 1, Nodes: []world.NodeID{1, 2}}
	w.list(ledByFirst)

	w.announce(transfer)
	require.Equal(t, []target.Change{announced, doneChange(world.LeaderTransfer, 1, "", "", 1, 2)}, w.list(ledBySecond))
	require.Equal(t, []target.Change{doneChange(world.Election, 1, "", "", 2, 1)}, w.list(ledByFirst))

	w.announce(transfer)
	w.now = w.now.Add(time.Minute)
	require.Equal(t, []target.Change{announced, doneChange(world.Election, 1, "", "", 1, 2)}, w.list(ledBySecond),
		"the transfer failed long ago")
}

func TestTransferMayPassThroughAnotherLeader(t *testing.T) {
	t.Parallel()
	w := watchTracker(t, scheme{})
	first := w.shard("1", "", "", 1, 2, 3)
	w.list(first)
	w.announce(servers.ShardChange{Role: servers.TransferShard, Shard: first, From: w.node(1), To: w.node(2)})
	require.Equal(t, world.Election, w.list(w.shard("1", "", "", 3, 1, 2))[1].Kind)
	require.Equal(t, world.LeaderTransfer, w.list(w.shard("1", "", "", 2, 1, 3))[0].Kind)
}

func TestFeedSelectsTheKeysOfSlots(t *testing.T) {
	t.Parallel()
	w := watchTracker(t, scheme{Slots: 10, SlotOf: func(key string) int {
		slot, _ := strconv.Atoi(key)
		return slot
	}})
	dividedAt := func(slot int) []servers.Shard {
		low, high := w.shard("1", "", "", 1), w.shard("2", "", "", 2)
		low.Slots = []servers.SlotRange{{First: 0, Last: slot - 1}}
		high.Slots = []servers.SlotRange{{First: slot, Last: 9}}
		return []servers.Shard{low, high}
	}
	w.list(dividedAt(5)...)

	w.now++
	changes := w.list(dividedAt(4)...)
	require.Len(t, changes, 1)
	require.Equal(t, world.KeyMove, changes[0].Kind)
	require.True(t, changes[0].Affects("4"))
	require.False(t, changes[0].Affects("5"))
	require.True(t, w.KeysOf(target.Region{ID: 2}).Affects("4"))
	require.False(t, w.KeysOf(target.Region{ID: 3}).Affects("4"), "the region does not exist")

	page := report.Data{Violations: []checker.Violation{{Key: "4"}}}
	w.AddToReport(&page)
	owners := xslices.Map(page.RolesOfKey("4"), func(r report.Role) world.NodeID { return r.Node })
	require.Equal(t, []world.NodeID{1, 2}, owners)

	require.Equal(t, []uint64{1, 2}, w.PastHolders([]string{"4"}, 0, w.now))
	require.Equal(t, []uint64{2}, w.PastHolders([]string{"4", "9"}, w.now+1, w.now+1))
	require.Equal(t, []uint64{1}, w.PastHolders([]string{"0"}, 0, w.now))

	flickering := dividedAt(4)
	flickering[0].Replicas = append(flickering[0].Replicas, w.node(3))
	require.Empty(t, w.list(flickering...), "the system has no conf changes")
}

func TestShardsWithDataAreNotIdleAfterTheLoad(t *testing.T) {
	t.Parallel()
	w := watchTracker(t, scheme{})
	w.list(w.shard("1", "", "b", 1), w.shard("2", "b", "c", 1), w.shard("3", "c", "", 1))
	w.keys = append([]string{"a"}, slices.Repeat([]string{"b1"}, hotKeysMax)...)
	idle := func() []bool { return xslices.Map(w.Regions(), func(r target.Region) bool { return r.Idle }) }
	require.Equal(t, []bool{true, false, true}, idle())
	w.finalKeys = w.keys
	require.Equal(t, []bool{false, false, true}, idle())
}
