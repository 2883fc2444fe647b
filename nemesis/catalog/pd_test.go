package catalog_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/world"
)

// newFakeWithPD returns a cluster of five stores and three PD members, with node 101 as PD's leader.
func newFakeWithPD() *fakeTarget {
	f := newFake(5)
	f.pds, f.pdLeader = []world.NodeID{100, 101, 102}, 101
	return f
}

func TestKillMembers(t *testing.T) {
	t.Parallel()
	f := newFakeWithPD()
	records := run(t, f, "+1s for 1s kill pd leader\n+3s for 1s kill pd any(5)\n+5s for 1s kill pd\n")
	require.Equal(t, []string{
		"crash 101", "restart 101", "crash 102", "restart 102",
		"crash 100", "crash 101", "crash 102", "restart 100", "restart 101", "restart 102",
	}, f.calls)
	require.Equal(t, "pd2 down, 101 commits lost; pd2 restarted", records[0].Evidence)
	require.Equal(t, "pd3 down, 102 commits lost; pd3 restarted", records[1].Evidence)
	require.Equal(t, "pd1 pd2 pd3 down, 303 commits lost; pd1 pd2 pd3 restarted", records[2].Evidence)
	f.pdLeader = 0
	require.Equal(t, "PD has no known leader", run(t, f, "+1s for 1s kill pd leader")[0].Skipped)
}

func TestWipeMembers(t *testing.T) {
	t.Parallel()
	f := newFakeWithPD()
	records := run(t, f, "+1s for 1s wipe pd leader\n")
	require.Equal(t, []string{"wipe pd 101"}, f.calls)
	require.Equal(t, "pd2 lost its disk", records[0].Evidence)
	require.True(t, records[0].TookEffect)
	f.inert = true
	require.Equal(t, "too few are left", run(t, f, "+1s for 1s wipe pd any(4)\n")[0].Skipped)
	f.pdLeader = 0
	require.Equal(t, "PD has no known leader", run(t, f, "+1s for 1s wipe pd leader")[0].Skipped)
}

func TestRemovePDMembers(t *testing.T) {
	t.Parallel()
	f := newFakeWithPD()
	records := run(t, f, "+1s decommission pd leader\n+2s decommission pd any(2) twice\n")
	require.Equal(t, []string{"drop pd [101]", "drop pd [102 100]"}, f.calls)
	require.Equal(t, "requested the removal of pd2 from the placement driver; 1 member removed", records[0].Evidence)
	require.True(t, records[0].TookEffect)
	f.inert = true
	refused := run(t, f, "+1s decommission pd any(0)\n")[0]
	require.Equal(t, "removal of pd1 from the placement driver failed: there would be no majority", refused.Evidence)
	require.False(t, refused.TookEffect)
}

func TestPDPartitionCutsAndCounts(t *testing.T) {
	t.Parallel()
	f := newFakeWithPD()
	s, err := nemesis.ParseSchedule("+1s for 1s pd-partition leader members stores=0x3\n")
	require.NoError(t, err)
	records := nemesis.Run(f.p, f, s, time.Hour, func(r world.FaultRecord) {
		if !r.Active {
			return
		}
		require.True(t, f.isCut(101, 100) && f.isCut(100, 101) && f.isCut(101, 102) && f.isCut(102, 101))
		require.True(t, f.isCut(101, 1) && f.isCut(2, 101))
		require.False(t, f.isCut(100, 102) || f.isCut(101, 3) || f.isCut(100, 1) || f.isCut(1001, 101))
	})
	require.Empty(t, f.cuts)
	require.Equal(t, "pd2 | pd1 pd3 | s1 s2; 800 messages dropped", records[0].Evidence)
	require.True(t, records[0].TookEffect)
	f.inert = true
	require.False(t, run(t, f, "+1s for 1s pd-partition leader members")[0].TookEffect, "no message was dropped")
}

func TestPDPartitionShapes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]struct {
		evidence  string
		cut, kept [][2]world.NodeID
	}{
		"pd-partition all members":                  {"pd1 pd2 pd3 | pd1 pd2 pd3", [][2]world.NodeID{{100, 101}, {102, 100}, {101, 102}}, [][2]world.NodeID{{100, 1}}},
		"pd-partition all stores=0x1":               {"pd1 pd2 pd3 | s1", [][2]world.NodeID{{100, 1}, {1, 102}}, [][2]world.NodeID{{100, 101}, {100, 2}}},
		"pd-partition any(3) members oneway":        {"pd1 | pd2 pd3", [][2]world.NodeID{{100, 101}, {100, 102}}, [][2]world.NodeID{{101, 100}}},
		"pd-partition leader stores=0x10 oneway":    {"pd2 | s5", [][2]world.NodeID{{101, 5}}, [][2]world.NodeID{{5, 101}, {101, 100}}},
		"pd-partition leader members stores=0x1000": {"pd2 | pd1 pd3", [][2]world.NodeID{{101, 100}}, [][2]world.NodeID{{101, 1}}},
	} {
		f := newFakeWithPD()
		fault, err := ParseFault(text)
		require.NoError(t, err)
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Equal(t, want.evidence, r.Text, text)
		for _, l := range want.cut {
			require.True(t, f.isCut(l[0], l[1]), "%s: %v", text, l)
		}
		for _, l := range want.kept {
			require.False(t, f.isCut(l[0], l[1]), "%s: %v", text, l)
		}
	}
	alone, err := nemesis.Apply(new(fakeProc), newFake(3), catalog.PDPartition(fault.EveryPDMember, true, 0))
	require.NoError(t, err)
	require.Contains(t, alone.Skipped, "has one member")
}

func TestTransferPD(t *testing.T) {
	t.Parallel()
	f := newFakeWithPD()
	r := run(t, f, "+1s transfer-leader pd to(3)")[0]
	require.Equal(t, []string{"transfer pd to 102"}, f.calls)
	require.Equal(t, "PD leadership moved from pd2 to pd3", r.Evidence)
	require.True(t, r.TookEffect)

	f.inert = true
	r = run(t, f, "+1s transfer-leader pd to(0)")[0]
	require.False(t, r.TookEffect)
	require.Equal(t, "PD leadership has not moved from pd3 yet", r.Evidence)

	f.down = map[world.NodeID]bool{100: true, 101: true}
	require.Contains(t, run(t, f, "+1s transfer-leader pd to(0)")[0].Skipped, "no other running member")
	f.pdLeader = 0
	require.Contains(t, run(t, f, "+1s transfer-leader pd to(0)")[0].Skipped, "no known leader")
}

// TestGeneratePDRemovals checks that some runs remove PD members, but only if there are enough of them.
func TestGeneratePDRemovals(t *testing.T) {
	t.Parallel()
	families := mustParseSelection(t, "partition/store,kill/store,merge,kill/pd,partition/pd,transfer-leader/pd,member/pd")
	orders := func(seed uint64, pds int) (n int) {
		for _, e := range generate.Schedule(rand.New(rand.NewPCG(seed, 7)), families, 5*time.Second, 5, fault.Options{PDs: pds}) {
			if _, drop := e.Fault.(catalog.RemovePDMembers); drop {
				n++
			}
		}
		return n
	}
	with := 0
	for seed := range uint64(200) {
		with += min(orders(seed, 3), 1)
		require.Zero(t, orders(seed, 1))
	}
	require.Greater(t, with, 40)
	require.Less(t, with, 160)
}
