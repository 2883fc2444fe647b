package restart

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/btree"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/wire"
)

// node is a sample of in-memory state, with a pointer cycle and fields that carry restart tags.
type node struct {
	self    *node
	regions map[uint64]*metapb.Region
	index   *btree.Map[uint64, string]
	peer    *metapb.Peer `restart:"volatile=Role"`
	voters  []uint64     `restart:"unordered"`
	queue   [][]byte     `restart:"volatile"`
	history []record     `restart:"volatile"`
	view    *engine.View `restart:"volatile"`
	shared  []int        `restart:"external"`
}

type record struct{ steps []int }

func newNode() *node {
	n := &node{
		regions: map[uint64]*metapb.Region{7: {Id: 7}},
		index:   new(btree.Map[uint64, string]),
		voters:  []uint64{1, 2},
	}
	n.self = n
	n.index.Set(1, "a")
	return n
}

func openDisk(t *testing.T) *engine.Engine {
	disk := simdisk.New()
	t.Cleanup(func() { require.NoError(t, disk.Close()) })
	eng, err := disk.Open()
	require.NoError(t, err)
	return eng
}

func put(eng *engine.Engine, keys ...[]byte) {
	b := eng.NewBatch()
	for _, key := range keys {
		b.Put(key, []byte("v"))
	}
	eng.Commit(b)
}

// TestDiff changes a live node and compares it with a freshly loaded one. An empty want means that
// Diff must ignore the change.
func TestDiff(t *testing.T) {
	t.Parallel()
	eng := openDisk(t)
	put(eng, engine.RegionStateKey(7))
	for _, c := range []struct {
		change func(*node)
		want   string
	}{
		{
			change: func(n *node) {
				n.queue = [][]byte{nil}
				n.shared = []int{1}
				n.voters = []uint64{2, 1}
			},
			want: "",
		},
		{change: func(n *node) { n.peer = &metapb.Peer{Role: metapb.PeerRole_Learner} }, want: ""},
		{
			change: func(n *node) {
				n.regions[7].StartKey = []byte{}
				wire.Marshal(n.regions[7])
			},
			want: "",
		},
		{
			change: func(n *node) { n.peer = &metapb.Peer{Id: 3} },
			want:   "peer.Id is 3 in memory, but 0 after a restart",
		},
		{change: func(n *node) { n.voters[0] = 3 }, want: "voters is [3 2] in memory, but [1 2]"},
		{change: func(n *node) { n.index.Set(1, "b") }, want: "index[0] is b in memory, but a"},
		{change: func(n *node) { delete(n.regions, 7) }, want: "regions[7] is absent in memory, but present"},
		{
			change: func(n *node) { n.regions[7].EndKey = []byte("k") },
			want:   "last written by restart.put from restart.TestDiff",
		},
	} {
		live := newNode()
		c.change(live)
		diff := (&Twin{Live: live, Loaded: newNode(), Disk: eng.Inert()}).Diff()
		require.Contains(t, diff, c.want)
		require.Equal(t, c.want == "", diff == "", diff)
	}
}

// TestStray checks that Stray reports a key on disk until the restarted node reads or claims it.
func TestStray(t *testing.T) {
	t.Parallel()
	eng := openDisk(t)
	put(eng, engine.HardStateKey(3), engine.RaftLogKey(7, 5), engine.ApplyStateKey(7), engine.SpoolKey(7, 0),
		engine.DataKey([]byte("k")))
	twin := &Twin{Disk: eng.Inert()}
	put(twin.Disk, engine.StoreIdentKey()) // discarded
	scan := func(start, end []byte, more bool) { twin.Disk.Scan(start, end, func(_, _ []byte) bool { return more }) }

	require.Contains(t, twin.Stray(), "an entry of region 7")
	scan(engine.RaftLogKey(7, 5), engine.RaftLogKey(7, 6), true)
	require.Regexp(t, "the apply state of region 7.*last written by restart.put", twin.Stray())
	twin.Disk.Get(engine.ApplyStateKey(7))
	start, end := engine.AllSpoolsRange()
	scan(start, end, false) // a scan that stops early loads nothing
	require.Contains(t, twin.Stray(), "the snapshot key")
	twin.Disk.Claim(start, end)
	require.Equal(t, `the user key "k"`, twin.Stray())
	twin.Disk.Claim(engine.DataRange([]byte("k"), nil))
	require.Empty(t, twin.Stray())
}

// TestLeak checks that Leak reports collections that outgrow their limits, and open engine views
// that the node no longer references.
func TestLeak(t *testing.T) {
	t.Parallel()
	eng := openDisk(t)
	live := newNode()
	twin := &Twin{
		Live:    live,
		Loaded:  newNode(),
		Disk:    eng.Inert(),
		Members: 3,
		Limits:  map[string]int{"node.history": 10},
	}
	live.queue = make([][]byte, 5)
	live.history = make([]record, 15)
	live.shared = make([]int, 100)
	live.history[0].steps = make([]int, 100)
	live.view = eng.View()
	require.Empty(t, twin.Leak(1))

	live.history = append(live.history, record{})
	require.Contains(t, twin.Leak(1), "node.history holds")
	live.queue[0] = make([]byte, 1<<20)
	require.Contains(t, twin.Leak(1), "node.queue holds")
	live.view = nil
	require.Contains(t, twin.Leak(1), "1 engine views are open, but only 0 are in use")
}

// TestStagingIsNotTheEngine has a node that holds staged tables, as it does after it has failed to delete them.
// The engine behind them is not the node's memory, and Pebble has pointers that must not be followed.
func TestStagingIsNotTheEngine(t *testing.T) {
	t.Parallel()
	holder := struct{ staging *engine.Staging }{staging: openDisk(t).NewStaging(1 << 10)}
	for field := range measure(&holder, nil /* limits */).byField {
		require.NotContains(t, field, "Engine.")
	}
}
