package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// TestNodeFaults checks the commands and the evidence of single-node faults.
func TestNodeFaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text  string
		calls []string
		want  string
	}{
		{"+1s for 1s pause leader(1)", []string{"pause 2"}, "s2 paused; 1 event waited"},
		{"+1s for 1s pause stores(0x6)", []string{"pause 2", "pause 3"}, "s2 s3 paused; 2 events waited"},
		{"+1s for 1s pause pd leader", []string{"pause 100"}, "pd1 paused; 1 event waited"},
		{"+1s restart rolling stores(0x6)", []string{"crash 2", "restart 2", "crash 3", "restart 3"}, "s2 s3 restarted, 5 commits lost"},
		{"+1s restart loop leader(1) times(2)", []string{"crash 2", "restart 2", "crash 2", "restart 2"}, "s2 s2 restarted, 4 commits lost"},
		{"+1s restart loop store(2) times(1) late(0.100s)", []string{"worsen 2", "crash 2", "restart 2"}, "s2 restarted, 2 commits lost"},
		{"+1s for 1s net store(2) loss(5) duplicate(6) reorder(7) delay(0.008s)", []string{"worsen 2"}, "degraded the links of s2; 5 messages lost, 6 duplicated, 7 reordered, 0 replayed, 8 delayed"},
		{"+1s for 1s disk store(2) stalls", []string{"disk fault 2"}, "disk fault on s2; 1 disk operation delayed, stalled or failed"},
		{"+1s for 1s disk store(2) fails", []string{"disk fault 2", "restart 2"}, "disk fault on s2; 1 disk operation delayed, stalled or failed; s2 restarted"},
		{"+1s for 1s disk pd all fails", []string{"disk fault 100", "restart 100"}, "disk fault on pd1; 1 disk operation delayed, stalled or failed; pd1 restarted"},
		{"+1s clock store(2) jump(1.500s)", []string{"clock 2 jumps 1.5s"}, "clock of s2 jumped by 1.500s"},
		{"+1s clock store(2) speed(30)", []string{"clock 2 at 30"}, "clock of s2 sped up by 30% of the maximum drift"},
	} {
		f := newFake(5)
		records := run(t, f, c.text)
		require.Equal(t, c.calls, f.calls, c.text)
		require.Equal(t, c.want, records[0].Evidence, c.text)
		require.True(t, records[0].TookEffect, c.text)
		require.Empty(t, f.paused)
		require.Empty(t, f.linkFaults)
		require.Empty(t, f.diskFaults)
	}
}

// TestLinkFaultsArePerFamily checks that a fault which temporarily delays a store's messages does not
// clear another family's link faults.
func TestLinkFaultsArePerFamily(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"+2s restart loop store(2) times(1) late(0.100s)", "+2s for 1s deposed-leader late(0.100s) region(0) clients=0x1 after 0.100s"} {
		f := newFake(5)
		records := run(t, f, "+1s for 8s net all loss(5) duplicate(6) reorder(7) delay(0.008s)\n"+other)
		require.Contains(t, records[0].Evidence, "5 messages lost, 6 duplicated, 7 reordered, 0 replayed, 8 delayed", other)
		require.Empty(t, records[1].Skipped)
		require.Empty(t, f.linkFaults)
	}
}

// TestNodeFaultsWithoutEffect checks that a fault which affected nothing does not count as having
// taken effect.
func TestNodeFaultsWithoutEffect(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"+1s for 1s pause leader(1)", "+1s for 1s net all loss(5) duplicate(0) reorder(0) delay(0.000s)", "+1s for 1s disk store(2) stalls",
	} {
		f := newFake(3)
		f.inert = true
		require.False(t, run(t, f, text)[0].TookEffect, text)
	}
}

func TestNodeFaultsSkipDownNodes(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"+1s for 1s pause store(2)", "+1s for 1s net store(2) loss(5) duplicate(0) reorder(0) delay(0.000s)", "+1s for 1s disk store(2) fails",
		"+1s clock store(2) speed(30)",
	} {
		f := newFake(3)
		f.down[2] = true
		require.Equal(t, "s2 already down", run(t, f, text)[0].Skipped, text)
	}
}

// TestRestartKeepsAMajority checks that a restart never leaves less than a majority of the
// stores up.
func TestRestartKeepsAMajority(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	f.down[4], f.down[5] = true, true
	require.Equal(t, "cannot restart s1 s2 s3 s4 s5 without losing a quorum", run(t, f, "+1s restart rolling all")[0].Skipped)
	require.Empty(t, f.calls)
}

// cutsOf returns the stores that each store cannot reach, and checks that the cuts are symmetric.
func cutsOf(t *testing.T, f *fakeTarget) map[world.NodeID][]world.NodeID {
	cuts := map[world.NodeID][]world.NodeID{}
	for _, a := range f.stores {
		for _, b := range f.stores {
			require.Equal(t, f.isCut(a, b), f.isCut(b, a))
			if f.isCut(a, b) {
				cuts[a] = append(cuts[a], b)
			}
		}
	}
	return cuts
}

func TestPartitionTopologies(t *testing.T) {
	t.Parallel()
	ids := func(n ...world.NodeID) []world.NodeID { return n }
	for text, want := range map[string]struct {
		evidence string
		cuts     map[world.NodeID][]world.NodeID
	}{
		"partition bridge(0x3) over(4)": {"s1 s2 | s3 s4, bridged by s5",
			map[world.NodeID][]world.NodeID{1: ids(3, 4), 2: ids(3, 4), 3: ids(1, 2), 4: ids(1, 2)}},
		"partition ring": {"each store is connected only to its two neighbors",
			map[world.NodeID][]world.NodeID{1: ids(3, 4), 2: ids(4, 5), 3: ids(1, 5), 4: ids(1, 2), 5: ids(2, 3)}},
		"partition flap(store(2)) times(3)": {"s2 isolated 3 times",
			map[world.NodeID][]world.NodeID{1: ids(2), 2: ids(1, 3, 4, 5), 3: ids(2), 4: ids(2), 5: ids(2)}},
		"partition swizzle(0x7)": {"s1 s2 s3 isolated one at a time",
			map[world.NodeID][]world.NodeID{1: ids(3), 2: ids(3), 3: ids(1, 2, 4, 5), 4: ids(3), 5: ids(3)}},
	} {
		f := newFake(5)
		fault, err := ParseFault(text)
		require.NoError(t, err)
		r, _ := inject(f, fault)
		require.NoError(t, r.Err)
		require.Equal(t, want.evidence, r.Text, text)
		require.Equal(t, want.cuts, cutsOf(t, f), text)
		require.NoError(t, r.Heal(f.p))
		require.Empty(t, f.cuts)
	}
	f := newFake(3)
	r, err := nemesis.Apply(f.p, f, catalog.ShapedPartition{Kind: catalog.ShapeRing})
	require.NoError(t, err)
	require.Equal(t, "a ring needs 4 stores, but the cluster has 3", r.Skipped)
}

// TestFlapsTakeTime checks that flapping links alternate between cut and restored over time.
func TestFlapsTakeTime(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	records := run(t, f, "+1s for 1s partition flap(store(2)) times(3)")
	require.Equal(t, at(time.Second+4*catalog.FlapInterval+time.Second), records[0].To())
	require.NotEmpty(t, world.ImpairedAt(records, at(time.Second+catalog.FlapInterval/2)))
	require.Empty(t, world.ImpairedAt(records, at(time.Second+3*catalog.FlapInterval/2)))
	require.Empty(t, f.cuts)
}

// delayedCrashTarget loses power 200 ms after the call, and returns 100 ms later.
type delayedCrashTarget struct{ *processTarget }

func (t delayedCrashTarget) Crash(n world.NodeID) (target.LostWrites, error) {
	t.f.p.Sleep(300 * time.Millisecond)
	lost, err := t.f.Crash(n)
	lost.Delay = 200 * time.Millisecond
	return lost, err
}

func (t delayedCrashTarget) Blackout(nodes []world.NodeID, _ bool) (target.LostWrites, error) {
	return t.Crash(nodes[0])
}

func TestCrashIsDatedByThePowerLoss(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"+1s for 1s kill store(2)", "+1s restart rolling all"} {
		s := newProcessTarget(3)
		r := runOn(t, s.f, text, delayedCrashTarget{s})[0]
		require.Equal(t, at(1200*time.Millisecond), r.From(), text)
	}
}
