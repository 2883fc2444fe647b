package catalog_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// run executes a schedule given as text.
func run(t *testing.T, system *fakeTarget, text string) []world.FaultRecord {
	t.Helper()
	return runOn(t, system, text, system)
}

// runOn is like run, but for a target that has only some of f's capabilities.
func runOn(t *testing.T, f *fakeTarget, text string, system target.Target) []world.FaultRecord {
	t.Helper()
	s, err := nemesis.ParseSchedule(text)
	require.NoError(t, err)
	return nemesis.Run(f.p, system, s, time.Hour, nil)
}

// at converts an offset to a time in the fake world, which starts at 1000 ns.
func at(d time.Duration) world.Time { return world.Time(1000).Add(d) }

func TestRunKeepsTimeAndOrder(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	var log []world.FaultRecord
	s, err := nemesis.ParseSchedule("+2s for 1s kill store(3)\n+1s for 1s kill pd\n+2.5s transfer-leader region(0) to(0)\n")
	require.NoError(t, err)
	records := nemesis.Run(f.p, f, s, time.Hour, func(r world.FaultRecord) { log = append(log, r) })
	require.Equal(t, []string{"crash 100", "restart 100", "crash 3", "transfer 1001 to 2", "restart 3"}, f.calls)
	require.Len(t, records, 3)
	require.Equal(t, []int{1, 0, 2}, []int{records[0].Entry, records[1].Entry, records[2].Entry})
	require.Equal(t, at(2*time.Second), records[1].From())
	require.Equal(t, at(3*time.Second), records[1].To())
	require.Equal(t, "s3 down, 3 commits lost; s3 restarted", records[1].Evidence)
	require.Equal(t, "pd1 down, 100 commits lost; pd1 restarted", records[0].Evidence)
	require.Equal(t, "leadership of region 1001 moved from s1 to s2 (term 5 to 6)", records[2].Evidence)
	require.Equal(t, records[2].From(), records[2].To())
	require.Len(t, log, 5, "lasting faults are logged twice")
	require.True(t, log[0].Active)
	for _, r := range records {
		require.True(t, r.TookEffect)
	}
}

func TestRunIsLateAfterASlowCommand(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.adminTime = 5 * time.Second
	records := run(t, f, "+1s transfer-leader region(0) to(0)\n+2s for 1s kill store(3)\n")
	require.Equal(t, at(6*time.Second), records[1].From())
	require.Equal(t, at(7*time.Second), records[1].To(), "a late fault lasts its full duration")
}

func TestPartitionCutsAndCounts(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	s, err := nemesis.ParseSchedule("+1s for 1s partition halves(0x3) pd=out clients=0x1\n+1.5s for 3s partition isolate(store(5))\n")
	require.NoError(t, err)
	records := nemesis.Run(f.p, f, s, time.Hour, func(r world.FaultRecord) {
		switch {
		case r.Entry == 0 && r.Active:
			require.True(t, f.isCut(1, 3) && f.isCut(3, 1) && f.isCut(2, 5))
			require.False(t, f.isCut(1, 2) || f.isCut(3, 5))
			require.True(t, f.isCut(1, 100) && f.isCut(100, 2))
			require.False(t, f.isCut(3, 100))
			require.True(t, f.isCut(1001, 3) && f.isCut(1001, 100) && f.isCut(1002, 1))
			require.False(t, f.isCut(1001, 1) || f.isCut(1002, 3))
		case r.Entry == 1 && r.Active:
			require.True(t, f.isCut(5, 4) && f.isCut(1, 5))
			require.False(t, f.isCut(1002, 5) || f.isCut(5, 100), "by default, clients and PD reach all nodes")
		}
	})
	require.Empty(t, f.cuts)
	require.Equal(t, at(4500*time.Millisecond), records[1].To(), "the end of the first does not end the second")
	require.Equal(t, "s1 s2 | s3 s4 s5 (c0 | c1); 3000 messages dropped", records[0].Evidence, "30 links for 1 s")
	require.Equal(t, "s5 | s1 s2 s3 s4; 2400 messages dropped", records[1].Evidence, "8 links for 3 s")
	require.True(t, records[0].TookEffect && records[1].TookEffect)
}

func TestPartitionWithoutTrafficHasNoEffect(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.inert = true
	records := run(t, f, "+1s for 1s partition isolate(store(1))")
	require.False(t, records[0].TookEffect)
	require.Equal(t, "s1 | s2 s3; 0 messages dropped", records[0].Evidence)
}

func TestPartitionShapes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"partition isolate(leader(1))":               "s2 | s1 s3 s4 s5",
		"partition isolate(leader(4))":               "s2 | s1 s3 s4 s5", // 4 mod 3 regions
		"partition isolate(any(7))":                  "s3 | s1 s2 s4 s5",
		"partition isolate(majority(0))":             "s2 s3 | s1 s4 s5",
		"partition oneway(leader(2)->rest)":          "s3 -> s1 s2 s4 s5",
		"partition oneway(rest->leader(2))":          "s1 s2 s4 s5 -> s3",
		"partition oneway(stores(0x3)->stores(0x6))": "s1 s2 -> s3", // s2 stays in the first group
	} {
		f := newFake(5)
		fault, err := ParseFault(text)
		require.NoError(t, err)
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Equal(t, want, r.Text, text)
	}
	f := newFake(5)
	_, err := nemesis.Apply(f.p, f, catalog.Partition{First: fault.LeaderSelector(0), Second: fault.Selector{Kind: fault.SelectRest}, OneWay: true, PD: fault.SideOut, Clients: fault.SideBoth})
	require.NoError(t, err)
	require.True(t, f.isCut(1, 2) && f.isCut(1, 100))
	require.False(t, f.isCut(2, 1) || f.isCut(100, 1))
}

func TestCommandEvidence(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"conf-change add region(0) on(1)":      "region 1001 changed from s1 s2 s3 to s1 s2 s3 s5 (conf_ver 1 to 2)",
		"conf-change remove region(0) from(5)": "region 1001 changed from s1 s2 s3 to s1 s2 (conf_ver 1 to 2)",
		"conf-change replace region(1) 0->0":   "region 1002 changed from s2 s3 s4 to s1 s3 s4 (conf_ver 1 to 3)",
		"split region(0)":                      `region 1002 split at "bm" (version 1 to 2), regions 3 to 4`, // 1001 has too little data
		"transfer-leader region(2) to(1)":      "leadership of region 1003 moved from s3 to s5 (term 5 to 6)",
		"kill all":                             "s1 s2 s3 s4 s5 down, 15 commits lost",
		"kill majority(2)":                     "s4 s5 down, 9 commits lost",
	} {
		f := newFake(5)
		fault, err := ParseFault(text)
		require.NoError(t, err)
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Equal(t, want, r.Text, text)
		require.True(t, r.TookEffect)
	}
}

// TestMembershipCommands checks the commands and the evidence of each membership fault.
func TestMembershipCommands(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fault, want string
		calls       []string
	}{
		{"learner region(0) on(1) stays", "learner on s5, region 1001 changed from s1 s2 s3 to s1 s2 s3 + s5 (conf_ver 1 to 2)",
			[]string{"change 1001: [learner on s5]"}},
		{"learner region(0) on(1) demoted", "learner on s5, region 1001 changed from s1 s2 s3 to s1 s2 s3 (conf_ver 1 to 5)",
			[]string{"change 1001: [learner on s5]", "change 1001: [voter on s5]", "change 1001: [learner on s5]", "change 1001: [removal on s5]"}},
		{"replace region(1) 0->0", "region 1002 changed from s2 s3 s4 to s1 s3 s4 (conf_ver 1 to 4)",
			[]string{"change 1002: [learner on s1]", "change 1002: [voter on s1]", "change 1002: [removal on s2]"}},
		{"replace region(1) 0->0 joint", "region 1002 changed from s2 s3 s4 to s1 s3 s4 (conf_ver 1 to 5)",
			[]string{"change 1002: [learner on s1]", "change 1002: [voter on s1 learner on s2]", "change 1002: [removal on s2]"}},
		{"conf-change shrink region(0)", "region 1001 changed from s1 s2 s3 to s1 (conf_ver 1 to 3)", []string{"remove 1001 from 2", "remove 1001 from 3"}},
		{"joint region(0) 1->0 swaps(1) explicit", "region 1001 changed from s1 s2 s3 to s1 s3 s4 + s2, joint (conf_ver 1 to 4)",
			[]string{"change 1001: [learner on s4]", "change 1001: [voter on s4 learner on s2]"}},
		{"joint region(0) 1->0 swaps(9)", "region 1001 changed from s1 s2 s3 to s1 s4 s5 + s2 s3 (conf_ver 1 to 7)", // only two spare stores
			[]string{"change 1001: [learner on s4]", "change 1001: [learner on s5]",
				"change 1001: [voter on s4 learner on s2 voter on s5 learner on s3]"}},
		{"joint region(0) 1->0 swaps(1) kill", "region 1001 changed from s1 s2 s3 to s1 s3 s4 + s2 (conf_ver 1 to 4); s1 down, 1 commit lost",
			[]string{"change 1001: [learner on s4]", "change 1001: [voter on s4 learner on s2]", "crash 1"}},
		{"batch-split region(0) keys(3) right", "region 1002 split at 2 keys (version 1 to 2), regions 3 to 5",
			[]string{"split at bm", "split at bmz"}},
	} {
		f := newFake(5)
		fault, err := ParseFault(c.fault)
		require.NoError(t, err)
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Equal(t, c.want, r.Text, c.fault)
		require.True(t, r.TookEffect)
		require.Equal(t, c.calls, f.calls, c.fault)
	}
}

// lateJointTarget is a target in which a region has no leader for three polls, and whose next leader
// commits a change that enters a joint configuration.
type lateJointTarget struct {
	*fakeTarget
	polls int
}

func (t *lateJointTarget) Regions() []target.Region {
	switch t.polls++; t.polls {
	case 1:
		t.regions[1].Leader = 0
	case 4:
		t.regions[1].Leader, t.regions[1].Joint, t.regions[1].ExplicitLeave = 1, true, true
	}
	return t.fakeTarget.Regions()
}

func TestHealAllLeavesLateJoint(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	r, err := catalog.LeaveAllJoints(f.p, &lateJointTarget{fakeTarget: f})
	require.NoError(t, err)
	require.Equal(t, "regions [1002] left their joint configurations", r.Text)
	require.False(t, f.regions[1].Joint)
}

// TestJointWithoutSpareStores checks that voters are demoted without replacement if every store holds the
// region.
func TestJointWithoutSpareStores(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	r, err := nemesis.Apply(f.p, f, catalog.JointChange{From: 1, Swaps: 2, Explicit: true})
	require.NoError(t, err)
	require.Equal(t, "region 1001 changed from s1 s2 s3 to s1 s3 + s2 (conf_ver 1 to 2)", r.Text)
	require.Equal(t, []string{"change 1001: [learner on s2]"}, f.calls)
}

// TestChangesOfSmallRegions checks that a fault requests no change that a correct store would refuse.
func TestChangesOfSmallRegions(t *testing.T) {
	t.Parallel()
	withReplicas := func(n int) *fakeTarget {
		f := newFake(5)
		f.regions[0].Peers = f.regions[0].Peers[:n]
		return f
	}
	for _, fault := range []fault.Fault{catalog.ConfChange{Kind: catalog.ShrinkRegion}, catalog.Learner{End: catalog.LearnerDemoted}} {
		f := withReplicas(1)
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Contains(t, r.Skipped, "has only 1 replica")
		require.Empty(t, f.calls)
	}

	f := withReplicas(2)
	require.Len(t, catalog.PlanChanges(catalog.JointChange{Swaps: 2}, scopeOf(f.p, f), f.regions[0]), 2, "one promotion and one demotion")
}

// TestJointEnds checks that a region stays in the joint configuration while the fault lasts, that
// HealAll ends all joint configurations, and that rejected commands are retried for a bounded time.
func TestJointEnds(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	s, err := nemesis.ParseSchedule("+1s for 2s joint region(0) 1->0 swaps(1) explicit kill\n")
	require.NoError(t, err)
	records := nemesis.Run(f.p, f, s, time.Hour, func(r world.FaultRecord) { require.Equal(t, r.Active, f.regions[0].Joint) })
	require.Equal(t, "restart 1", f.calls[3])
	require.Equal(t, "leave 1001", f.calls[4])
	require.Contains(t, records[0].Evidence, "s1 restarted; regions [1001] left their joint configurations")

	f = newFake(5)
	f.regions[2].Joint, f.regions[2].ExplicitLeave, f.adminErr = true, true, errors.New("busy")
	r, err := healAll(f.p, f)
	require.ErrorIs(t, err, f.adminErr)
	require.Empty(t, r.Text)
	require.Equal(t, at(catalog.HealAllTimeout), f.p.now)
	f.adminErr = nil
	r, err = healAll(f.p, f)
	require.NoError(t, err)
	require.Equal(t, "regions [1003] left their joint configurations", r.Text)
	require.False(t, f.regions[2].Joint)

	f = newFake(5)
	for i := range f.regions {
		f.regions[i].Joint, f.regions[i].ExplicitLeave = true, true
	}
	f.adminErr, f.adminTime = errors.New("busy"), catalog.HealTimeout/2
	_, err = catalog.LeaveJoints(f.p, f, target.AllRegions, catalog.HealTimeout)
	require.ErrorContains(t, err, "region 1003 is still in its joint configuration: timed out")
	require.Equal(t, at(catalog.HealTimeout), f.p.now)

	f = newFake(5)
	f.adminErr = errors.New("busy")
	r, err = nemesis.Apply(f.p, f, catalog.ReplicaMove{Region: 1})
	require.EqualError(t, err, "learner of region 1002 on s1: busy")
	require.Equal(t, fault.Evidence{Text: "membership of region 1002 did not change (still at conf_ver 1)", Regions: []uint64{1002}}, r)
	require.Len(t, f.calls, catalog.ChangeTries)
}

func TestDeposedLeaderIsCutOff(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"deposed-leader transfer region(0)":                         "started a leadership transfer of region 1001 to s2; dropping all messages to s1",
		"deposed-leader restart region(0) clients=0x1 after 1.200s": "s2 is campaigning against s1, the leader of region 1001; s3 restarted",
	} {
		f := newFake(5)
		fault, err := ParseFault(text)
		require.NoError(t, err)
		began := f.p.Now()
		r, _ := inject(f, fault)
		require.NoError(t, r.Err)
		require.Equal(t, want, r.Text, text)
		require.True(t, f.isCut(2, 1) && f.isCut(5, 1))
		require.Equal(t, !fault.(catalog.DeposedLeader).Transfer, f.isCut(1, 3))
		require.False(t, f.isCut(2, 3) || f.isCut(1001, 1) || f.isCut(1002, 2), "clients and the others reach each other")
		require.Equal(t, !fault.(catalog.DeposedLeader).Transfer, f.isCut(1002, 1))
		require.GreaterOrEqual(t, f.p.Now().Sub(began), fault.(catalog.DeposedLeader).After)
		require.True(t, f.Up(3))
		require.NoError(t, r.Heal(f.p))
		require.False(t, f.isCut(2, 1))
	}
}

func TestDeposedLeaderLate(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	began := f.p.Now()
	fault := catalog.DeposedLeader{Late: 700 * time.Millisecond, After: time.Second, Clients: 1}
	r, _ := inject(f, fault)
	require.NoError(t, r.Err)
	require.Contains(t, r.Text, "messages of s1, the leader of region 1001, were delayed, and its outgoing messages are now dropped")
	require.Equal(t, fault.After+fault.Late, f.p.Now().Sub(began))
	require.True(t, f.isCut(1, 2) && f.isCut(1, 3) && f.isCut(1, 1002) && f.isCut(1002, 1))
	require.False(t, f.isCut(2, 1) || f.isCut(3, 1) || f.isCut(1001, 1) || f.isCut(1, 1001), "incoming messages still arrive")
	require.NoError(t, r.Heal(f.p))
	require.False(t, f.isCut(1, 2))
}

func TestDeposedLeaderMerge(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	r, err := nemesis.Apply(f.p, f, catalog.DeposedLeader{Merge: true, Right: true})
	require.NoError(t, err)
	require.Equal(t, "merging region 1001 into region 1002; dropping all messages to s1", r.Text)
	require.True(t, f.isCut(2, 1) && f.isCut(3, 1))
	require.False(t, f.isCut(1, 2) || f.isCut(2, 3) || f.isCut(1002, 1), "the leader can still send, and clients can reach it")
}

func TestMergeWithIsolatedFollower(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.regions[1].Leader = 2
	r, err := nemesis.Apply(f.p, f, catalog.DeposedLeader{Merge: true, Right: true, After: time.Second})
	require.NoError(t, err)
	require.Equal(t, "merging region 1001 into region 1002 after isolating s3 for 1.000s", r.Text)
	require.True(t, f.isCut(1, 3) && f.isCut(3, 1) && f.isCut(2, 3) && f.isCut(3, 2))
	require.False(t, f.isCut(1, 2) || f.isCut(2, 1))
}

func TestMergeEvidence(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"merge region(1) right":               "region 1002 merged into region 1003, regions 3 to 2",
		"merge region(1) right racing split":  "region 1002 merged into region 1003, regions 3 to 3",
		"merge region(1) right racing target": "region 1002 merged into region 1003, regions 3 to 2",
		"merge region(1) right racing source": "region 1002 merged into region 1003, regions 3 to 2",
		"merge region(0) left":                "region 1002 merged into region 1001, regions 3 to 2", // 1001 has no left neighbor
		"merge region(2) right":               "region 1001 merged into region 1002, regions 3 to 2", // 1003 has no right neighbor
	} {
		f := newFake(3)
		fault, err := ParseFault(text)
		require.NoError(t, err)
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Equal(t, want, r.Text, text)
		require.True(t, r.TookEffect)

		// Here no two neighbors are colocated, so a region must be split first.
		f = newFake(5)
		r, err = nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Contains(t, r.Text, "regions 4 to ", text)
		require.True(t, r.TookEffect)

		f = newFake(3)
		f.inert = true
		r, err = nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Contains(t, r.Text, "did not change (still at version 1)")
		require.False(t, r.TookEffect)
	}
}

func TestCommandsWithoutEffect(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"conf-change add region(0) on(1)": "membership of region 1001 did not change (still at conf_ver 1)",
		"transfer-leader region(2) to(1)": "leadership of region 1003 did not move from s3",
	} {
		fault, err := ParseFault(text)
		require.NoError(t, err)

		f := newFake(5)
		f.inert = true
		r, err := nemesis.Apply(f.p, f, fault)
		require.NoError(t, err)
		require.Equal(t, want, r.Text)
		require.False(t, r.TookEffect)
		require.Empty(t, r.Skipped)
		require.Len(t, r.Regions, 1)
		require.Equal(t, at(catalog.SettlePolls*catalog.SettleInterval), f.p.now, "the wait is bounded")

		f = newFake(5)
		f.adminErr = errors.New("not leader")
		r, err = nemesis.Apply(f.p, f, fault)
		require.ErrorIs(t, err, f.adminErr)
		require.Equal(t, want, r.Text)
		require.False(t, r.TookEffect)
		require.Empty(t, r.Skipped)
		require.Len(t, r.Regions, 1)
		require.Equal(t, at(0), f.p.now)
	}
}

func TestSkipReasons(t *testing.T) {
	t.Parallel()
	down := func(nodes ...world.NodeID) func(*fakeTarget) {
		return func(f *fakeTarget) {
			for _, n := range nodes {
				f.down[n] = true
			}
		}
	}
	for _, c := range []struct {
		fault  string
		stores int
		setup  func(*fakeTarget)
		want   string
	}{
		{"kill store(9)", 3, down(), "store(9) does not exist"},
		{"pause store(2)", 3, down(2), "s2 already down"},
		{"pause pd all", 3, down(100), "pd1 already down"},
		{"kill any(1)", 3, down(1, 2, 3), "no node is up"},
		{"kill leader(1)", 3, down(1, 2, 3), "no region has a known leader"},
		{"kill stores(0x10)", 3, down(), "mask 0x10 selects no node"},
		{"partition halves(0x7)", 3, down(), "one side of the partition is empty"},
		{"partition isolate(majority(0))", 1, down(), "region 1001 has no replica besides its leader"},
		{"transfer-leader region(0) to(0)", 3, down(2, 3), "region 1001 has no other replica that is up"},
		{"conf-change add region(0) on(0)", 3, down(), "every running store already has a replica of region 1001"},
		{"conf-change remove region(0) from(0)", 2, down(), "region 1001 has only 2 replicas"},
		{"conf-change remove region(0) from(0)", 5, down(2), "without s1, region 1001 would lose its quorum, with only 1 of 2 replicas up"},
		{"conf-change replace region(0) 0->0", 5, down(2, 3), "without s1, region 1001 would lose its quorum, with only 1 of 3 replicas up"},
		{"conf-change add region(0) on(0)", 3, func(f *fakeTarget) { f.regions = nil }, "no region is known"},
		{"joint region(0) 0->0 swaps(1)", 2, down(), "no running store can take a replica of region 1001, which has 2 voters"},
		{"joint region(0) 0->0 swaps(1)", 5, down(2, 3), "without s1, region 1001 would lose its quorum, with only 1 of 3 replicas up"},
		{"joint region(0) 0->0 swaps(1)", 5, func(f *fakeTarget) { f.regions[0].Joint = true }, "region 1001 is already in a joint configuration"},
		{"learner region(0) on(0) stays", 3, down(), "every running store already has a replica of region 1001"},
		{"replace region(0) 0->0", 3, down(), "every running store already has a replica of region 1001"},
		{"replace region(0) 0->0", 5, down(2, 3), "without s1, region 1001 would lose its quorum, with only 1 of 3 replicas up"},
		{"batch-split region(0) keys(3) left", 3, func(f *fakeTarget) { f.regions = f.regions[:1] },
			"no region at index 0 or later has enough keys for a batch split"},
		{"split region(0)", 3, func(f *fakeTarget) { f.regions = f.regions[:1] }, "no region at index 0 or later has enough data to split"},
		{"merge region(0) right", 3, func(f *fakeTarget) { f.regions = f.regions[:1] }, "no region at index 0 or later has enough data to split"},
		{"deposed-leader transfer region(0)", 5, down(2), "region 1001 has fewer than two running followers"},
		{"deposed-leader merge region(0) right", 3, func(f *fakeTarget) { f.regions[0].Leader = 0 }, "no region with a known leader has its replicas on the same stores as its neighbor on that side"},
		{"deposed-leader merge region(0) right", 3, down(3), "region 1001 has fewer than two running followers"},
		{"bit-rot store(9) block(0)", 3, down(), "store(9) does not exist"},
		{"bit-rot store(1) block(0)", 3, down(2, 3), "s2 s3 down, so a replica may already be missing"},
		{"bit-rot store(1) block(0)", 3, func(f *fakeTarget) { f.damages = []target.Damage{{Store: 1, Repaired: true}, {Store: 2}} },
			"the corruption on s2 has not been repaired yet"},
		{"bit-rot store(1) block(0)", 3, func(f *fakeTarget) { f.damages = []target.Damage{{Store: 1, Hidden: true}} },
			"the corruption on s1 has not been repaired yet"},
		{"bit-rot store(1) block(0)", 3, func(f *fakeTarget) { f.unhealthy = "something" }, "s1 has no region with 3 healthy voters"},
		{"bit-rot store(1) log(0)", 3, down(2), "s2 down, so a replica may already be missing"},
		{"bit-rot store(1) log(0)", 3, func(f *fakeTarget) { f.unhealthy = "region 1: something" }, "region 1: something"},
		{"bit-rot store(1) log(0)", 3, func(f *fakeTarget) { f.leaving = []world.NodeID{1} }, "s1 is already being decommissioned"},
		{"wipe store(9)", 3, down(), "store(9) does not exist"},
		{"wipe store(1)", 3, down(3), "s3 down, so a replica may already be missing"},
		{"wipe store(1)", 2, down(), "region 1001 on s1 does not have 3 stable voters"},
		{"wipe store(1) blank", 3, func(f *fakeTarget) { f.unhealthy = "region 1: something" }, "region 1: something"},
		{"wipe store(1)", 3, func(f *fakeTarget) { f.leaving = []world.NodeID{1} }, "s1 is already being decommissioned"},
		{"wipe store(1)", 3, func(f *fakeTarget) { f.damages = []target.Damage{{Store: 2}} }, "the corruption on s2 has not been repaired yet"},
		{"wipe store(1)", 3, func(f *fakeTarget) { f.damages = []target.Damage{{Store: 2, Lost: true}} },
			"s2 was lost, and some of its replicas have not been replaced yet"},
		{"bit-rot store(1) block(0)", 3, func(f *fakeTarget) { f.damages = []target.Damage{{Store: 2, Lost: true}} },
			"s2 was lost, and some of its replicas have not been replaced yet"},
		{"bit-rot store(1) block(0)", 2, down(), "s1 has no region with 3 healthy voters"},
		{"bit-rot store(1) block(0)", 3, func(f *fakeTarget) {
			for i := range f.regions {
				f.regions[i].Joint, f.regions[i].ExplicitLeave = true, true
			}
		}, "s1 has no region with 3 healthy voters"},
		{"conf-change remove region(0) from(0)", 3, func(f *fakeTarget) { f.damages = []target.Damage{{Store: 2}} },
			"the corruption on s2, which has or will get a replica of region 1001, has not been repaired yet"},
		{"crash-at crashA store(1)", 3, down(), "this system has no failpoints"},
		{"crash-at crashA store(1)", 3, func(f *fakeTarget) { f.points = []string{"crashB", "crashC"} },
			"unknown failpoint crashA (did you mean crashB or crashC?)"},
		{"crash-at crashA store(1)", 3, func(f *fakeTarget) { f.points = []string{"crashA"}; f.down[1] = true }, "s1 already down"},
	} {
		f := newFake(c.stores)
		c.setup(f)
		parsed, err := ParseFault(c.fault)
		require.NoError(t, err)
		r, err := nemesis.Apply(f.p, f, parsed)
		require.NoError(t, err)
		require.Equal(t, fault.Evidence{Skipped: c.want}, r, c.fault)
		require.Empty(t, f.calls)
		require.Empty(t, f.cuts)
	}
}

func TestSkippedFaultsEndImmediately(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	records := run(t, f, "+1s for 9s kill store(9)")
	require.Equal(t, at(time.Second), records[0].To())
	require.Empty(t, f.calls)
	require.Equal(t, "store(9) does not exist", records[0].Skipped)
}

func TestCrashAtTakesEffectOnlyIfHit(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.points = []string{"crashA", "crashB"}
	r, err := nemesis.Apply(f.p, f, catalog.CrashAt{Point: "crashA", Nodes: fault.Stores(0x6)})
	require.NoError(t, err)
	require.Equal(t, "failpoint armed on s2", r.Text, "a failpoint is armed on one store at a time")
	f.calls = nil
	s, err := nemesis.ParseSchedule("+1s for 1s crash-at crashA leader(1)\n+1.5s for 1s crash-at crashB store(3)\n")
	require.NoError(t, err)
	records := nemesis.Run(f.p, f, s, time.Hour, func(r world.FaultRecord) {
		if r.Entry == 1 && r.Active {
			f.hits, f.down[3] = []string{"crashB"}, true
		}
	})
	require.Equal(t, []string{"arm crashA on 2", "arm crashB on 3", "disarm", "disarm", "restart 3"}, f.calls)
	require.False(t, records[0].TookEffect)
	require.Equal(t, "failpoint armed on s2; failpoint not reached", records[0].Evidence)
	require.True(t, records[1].TookEffect)
	require.Equal(t, "failpoint armed on s3; failpoint reached; s3 restarted", records[1].Evidence)
}

// TestDemotingVotersDoNotCount checks that a demoting voter does not count toward the remaining
// quorum.
func TestDemotingVotersDoNotCount(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	r := f.regions[0]
	require.Len(t, r.Peers, 3)
	require.Empty(t, catalog.UnsafeVotersReason(f, r, []world.NodeID{1, 2}))
	r.Joint = true
	r.Peers = append(slices.Clone(r.Peers), target.Peer{ID: 9, Store: 4})
	r.Peers[1].Demoting = true
	f.down[3] = true
	require.Equal(t, "without s1, region 1001 would lose its quorum, with only 1 of 2 replicas up", catalog.UnsafeVotersReason(f, r, []world.NodeID{2, 3, 4}))
	require.Empty(t, catalog.UnsafeVotersReason(f, r, []world.NodeID{1, 2, 4}))
}

// TestNoDemotionDuringCorruption checks that a multi-step fault does not demote a voter while
// another replica may be lost, because PD may also have removed one since the fault began.
func TestNoDemotionDuringCorruption(t *testing.T) {
	t.Parallel()
	f := newFake(4)
	f.damages = []target.Damage{{Store: 2}}
	fault, err := ParseFault("learner region(0) on(0) demoted")
	require.NoError(t, err)
	r, err := nemesis.Apply(f.p, f, fault)
	require.ErrorContains(t, err, "the corruption on s2, which has or will get a replica of region 1001, has not been repaired yet")
	require.True(t, r.TookEffect)
	require.Equal(t, []world.NodeID{1, 2, 3, 4}, f.regions[0].Voters(), "the promoted peer stays a voter")
}

// corruptingTarget is a target whose first change fails and leaves a disk corrupted.
type corruptingTarget struct{ *fakeTarget }

func (t corruptingTarget) ChangePeers(p world.Proc, id uint64, changes []target.PeerChange, explicit bool) error {
	if len(t.damages) > 0 {
		return t.fakeTarget.ChangePeers(p, id, changes, explicit)
	}
	t.damages = []target.Damage{{Store: 2}}
	return errors.New("busy")
}

func TestRetryRechecksSafety(t *testing.T) {
	t.Parallel()
	f := newFake(4)
	err := catalog.ChangePeer(scopeOf(f.p, corruptingTarget{f}), 1001, 3, target.MakeLearner)
	require.ErrorContains(t, err, "the corruption on s2, which has or will get a replica of region 1001, has not been repaired yet")
	require.Equal(t, []world.NodeID{1, 2, 3}, f.regions[0].Voters())
}

// TestRaceRechecksRegion checks that a race rechecks the region, because PD may have removed a replica
// while the merge was being requested.
func TestRaceRechecksRegion(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	source, into := f.regions[0], f.regions[1]
	f.regions[1].Peers = []target.Peer{into.Peers[0], into.Peers[2]}
	catalog.RaceMerge(catalog.Merge{Race: catalog.RaceTarget}, scopeOf(f.p, f), source, into)
	require.Empty(t, f.calls)
	catalog.RaceMerge(catalog.Merge{Race: catalog.RaceSource}, scopeOf(f.p, f), source, into)
	require.NotEmpty(t, f.calls)
}

func TestReplacedLearnerIsNotAVoter(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	r := f.regions[0]
	f.down[2], f.down[3] = true, true
	require.Equal(t, "region 1001 would lose its quorum, with only 2 of 4 replicas up", catalog.UnsafeVotersReason(f, r, []world.NodeID{1, 2, 3, 4}))
}

// failingRestartTarget refuses to start one store.
type failingRestartTarget struct{ *fakeTarget }

func (t failingRestartTarget) Restart(n world.NodeID) error {
	if n == 2 {
		return errors.New("disk on fire")
	}
	return t.fakeTarget.Restart(n)
}

func TestHealAll(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.down[1], f.down[2], f.down[100] = true, true, true
	system := failingRestartTarget{f}
	tb := fault.NewTable(system, f.p.Now)
	err := applyIn(tb, f.p, system, catalog.Isolation(f, 3))
	require.NoError(t, err)
	require.NotEmpty(t, f.cuts)
	r, err := nemesis.HealAll(f.p, system, tb)
	require.EqualError(t, err, "restart s2: disk on fire")
	require.Equal(t, "pd1 restarted; s1 restarted", r.Text)
	require.Empty(t, f.cuts)
	r, err = healAll(f.p, f)
	require.NoError(t, err)
	require.Equal(t, "s2 restarted", r.Text)
	r, err = healAll(f.p, f)
	require.NoError(t, err)
	require.Equal(t, fault.Evidence{}, r)
}

func TestHealErrorsAreRecorded(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	s, err := nemesis.ParseSchedule("+1s for 1s kill all")
	require.NoError(t, err)
	records := nemesis.Run(f.p, failingRestartTarget{f}, s, time.Hour, nil)
	require.Equal(t, "s1 s2 s3 down, 6 commits lost; s1 s3 restarted; restart s2: disk on fire", records[0].Evidence)
}

// TestOverdueFaultsWaitForHeals checks that, when commands are slow, overdue faults do not postpone
// a heal that is due.
func TestOverdueFaultsWaitForHeals(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.adminTime = 5 * time.Second
	text := "+1s for 2s kill store(3)\n"
	for range 5 {
		text += "+2s transfer-leader region(0) to(0)\n"
	}
	records := run(t, f, text)
	require.Equal(t, at(7*time.Second), records[0].To(), "one command was in progress when the heal came due")
	require.Equal(t, at(22*time.Second), records[5].From())
}

// requireSkip checks that do skips its fault for a reason.
func requireSkip(t *testing.T, reason string, do func()) {
	t.Helper()
	e, err := new(fault.Scope).Attempt(func(*fault.Scope) (fault.Evidence, error) {
		do()
		return fault.WithEffect("applied"), nil
	})
	require.NoError(t, err)
	require.Equal(t, fault.Evidence{Skipped: reason}, e)
}

// TestApplyRecoversOnlySkips checks that a bug in a fault is not reported as a skipped fault.
func TestApplyRecoversOnlySkips(t *testing.T) {
	t.Parallel()
	requireSkip(t, "100% down", func() { new(fault.Scope).SkipFor("100% down") })
	require.PanicsWithValue(t, "bug", func() { requireSkip(t, "", func() { panic("bug") }) })
}

// applyIn injects a fault that lasts until its table is healed.
func applyIn(tb *fault.Table, p world.Proc, system target.Target, f fault.Fault) error {
	injection := nemesis.NewInjector(system, tb, nemesis.Step{}).Inject(p, 0 /* action */, f)
	if injection.Skipped != "" {
		return errors.New(injection.Skipped)
	}
	return injection.Err
}

// healAll heals a system with an empty table.
func healAll(p world.Proc, system target.Target) (fault.Evidence, error) {
	return nemesis.HealAll(p, system, fault.NewTable(system, p.Now))
}

// newScope returns the scope of a fault in tb that has done nothing.
func newScope(tb *fault.Table, p world.Proc, system target.Target) *fault.Scope {
	s := &fault.Scope{Proc: p, Target: system}
	row := tb.Add(system, fault.Entry{Fault: catalog.Await{State: "none", Within: time.Second}}, 0 /* step */, 0 /* index */, 0 /* action */)
	_, _, _ = row.Inject(s, fault.Evidence{}, p.Now().Add(time.Hour))
	return s
}

// scopeOf is like newScope, with a table of its own.
func scopeOf(p world.Proc, system target.Target) *fault.Scope {
	return newScope(fault.NewTable(system, p.Now), p, system)
}

// nodeWatch implements Traits.WatchNodes.
type nodeWatch struct{ *target.NodeWatcher }

func (w *nodeWatch) SetTraits(traits *target.Traits) {
	traits.WatchNodes = func(watcher *target.NodeWatcher) { w.NodeWatcher = watcher }
}

// watchedTable returns a table that learns of starts and stops only from the returned watcher.
func watchedTable(p world.Proc, system target.Target) (*fault.Table, *target.NodeWatcher) {
	var w nodeWatch
	tb := fault.NewTable(target.With(system, &w), p.Now)
	tb.WatchNodes()
	return tb, w.NodeWatcher
}

// inject injects a fault, which lasts until the result is healed. record returns its current record.
func inject(f *fakeTarget, injected fault.Fault) (_ nemesis.Injection, record func() world.FaultRecord) {
	tb := fault.NewTable(f, f.p.Now)
	result := nemesis.NewInjector(f, tb, nemesis.Step{}).Inject(f.p, 0 /* action */, injected)
	return result, func() world.FaultRecord { return recordsOf(tb)[0] }
}
