package pd

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// admissionTime is ample time for a member to be admitted or refused, and for an election.
const admissionTime = 5 * time.Second

// newFounders returns a group of n founders, of which only the first few have been started.
func newFounders(t *testing.T, n, started int) *pdGroup {
	g := newPDGroup(t, started, func(c *Config) {
		c.IDBatch = 1
		for i := started; i < n; i++ {
			c.Members = append(c.Members, memberAddr(i))
		}
	})
	t.Cleanup(g.close)
	g.runFor(admissionTime)
	return g
}

// loseDisk restarts a running member with an empty disk and its usual configuration.
func (g *pdGroup) loseDisk(i int) {
	g.crash(i)
	require.NoError(g.t, g.disks[i].Wipe())
	g.restart(i)
}

// TestFounderWithLostDiskDoesNotVote checks that an acknowledged entry survives although one of its
// two copies is lost while the other is down.
func TestFounderWithLostDiskDoesNotVote(t *testing.T) {
	t.Parallel()
	const intact, wiped, lagging = 0, 1, 2
	for name, found := range map[string]func(*testing.T) *pdGroup{
		"founders started together": func(t *testing.T) *pdGroup { return newFounders(t, 3, 3) },
		"lagging founder started late": func(t *testing.T) *pdGroup {
			g := newFounders(t, 3, 2)
			g.start(false /* join */)
			g.runFor(admissionTime)
			return g
		},
		"disks of an older build": func(t *testing.T) *pdGroup {
			g := newFounders(t, 3, 3)
			for _, m := range g.members {
				m.rep.batch.Delete(engine.PDAdmissionKey())
			}
			g.mustCall(allocID(1)) // syncs the deletions
			g.runFor(time.Second)
			return g
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := found(t)
			g.crash(lagging)
			g.awaitLeader(lagging)
			id := g.mustCall(allocID(9)).GetAllocId().GetId()

			g.crash(intact)
			g.loseDisk(wiped)
			g.restart(lagging)
			g.runFor(admissionTime)
			require.Equal(t, -1, g.leader())

			g.restart(intact)
			g.runFor(admissionTime)
			require.True(t, g.members[wiped].Fenced())
			require.Greater(t, g.mustCall(allocID(1)).GetAllocId().GetId(), id)
		})
	}
}

// TestMajorityOfFoundersStarts checks that a new group needs only a majority, and that the other
// founders can follow later.
func TestMajorityOfFoundersStarts(t *testing.T) {
	t.Parallel()
	for _, n := range []int{2, 3, 4, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			g := newFounders(t, n, n/2)
			require.Len(t, g.members[0].AwaitedMembers(), n-n/2)
			for len(g.members) < n {
				g.start(false /* join */)
				g.runFor(admissionTime)
				require.NotEqual(t, -1, g.leader())
			}
			for _, m := range g.members {
				require.Equal(t, g.members[g.leader()].Applied(), m.Applied())
			}
		})
	}
}

// TestLateFounderIsRefusedAfterMemberChange checks that a founder which was down while a majority
// founded the group is admitted only as long as the members are unchanged. A refused founder can be
// removed.
func TestLateFounderIsRefusedAfterMemberChange(t *testing.T) {
	t.Parallel()
	const late, added = 2, 3
	for _, isChanged := range []bool{false, true} {
		g := newPDGroup(t, 3)
		t.Cleanup(g.close)
		g.crash(late)
		g.awaitLeader(late)
		if isChanged {
			g.start(true /* join */)
			g.mustChangeMembers(addMember(added))
			g.runFor(admissionTime)
		}

		g.restart(late)
		g.runFor(admissionTime)
		require.Equal(t, isChanged, g.members[late].Fenced())
		require.Equal(t, isChanged, g.isWaitingFounder(late))
		g.mustChangeMembers(removeMember(late))
		require.NotZero(t, g.mustCall(allocID(1)).GetAllocId().GetId())
	}
}

// TestWipedFoundersDoNotRejoinGrownGroup shows why a group refuses unknown founders once its
// members have changed. The late founder has no record of the others' disks. If it registered their
// new ones, they would vote again, although they are only a minority of the grown group.
func TestWipedFoundersDoNotRejoinGrownGroup(t *testing.T) {
	t.Parallel()
	g := newFounders(t, 3, 2)
	g.start(false /* join */)
	g.runFor(admissionTime)
	for i := 3; i < 5; i++ {
		g.start(true /* join */)
		g.mustChangeMembers(addMember(i))
		g.runFor(admissionTime)
	}
	require.Len(t, g.voters(), 5)
	for _, disk := range g.members[2].rep.admission.record.GetOthers() {
		require.Greater(t, disk.GetMemberId(), memberID(memberAddr(2)), "the late founder knows another founder")
	}

	g.crash(3)
	g.crash(4)
	g.loseDisk(0)
	g.loseDisk(1)
	g.runFor(admissionTime)
	require.True(t, g.members[0].Fenced())
	require.True(t, g.members[1].Fenced())
}

// TestWipedMajorityYieldsToRunningFounder checks that empty founders do not start a second group
// beside a member of the first.
func TestWipedMajorityYieldsToRunningFounder(t *testing.T) {
	t.Parallel()
	g := newFounders(t, 3, 3)
	g.loseDisk(1)
	g.loseDisk(2)
	g.runFor(admissionTime)
	require.True(t, g.members[1].Fenced())
	require.True(t, g.members[2].Fenced())
}

// TestRebuildByMinorityIsIgnored checks that one member cannot replace the state of a healthy group.
func TestRebuildByMinorityIsIgnored(t *testing.T) {
	t.Parallel()
	g := newFounders(t, 3, 3)
	g.cfg.Rebuild = NextRebuild(g.members[0].ClusterID(), 0)
	g.loseDisk(2)
	g.runFor(admissionTime)
	require.Len(t, g.members[2].AwaitedMembers(), 2)
	require.NotZero(t, g.mustCall(allocID(1)).GetAllocId().GetId())
}

// TestSoleFounderWithLostDiskIsFenced checks that the founder of a group that has grown does not start
// a second group, with or without a rebuild.
func TestSoleFounderWithLostDiskIsFenced(t *testing.T) {
	t.Parallel()
	for _, rebuild := range []Rebuild{{}, {ClusterID: 1, Number: 1}} {
		g := newPDGroup(t, 1, func(c *Config) { c.BootstrapDelay = time.Second })
		t.Cleanup(g.close)
		for i := 1; i < 3; i++ {
			g.start(true /* join */)
			g.mustChangeMembers(addMember(i))
			g.runFor(admissionTime)
		}
		g.cfg.Rebuild = rebuild
		g.loseDisk(0)
		g.runFor(admissionTime)
		require.True(t, g.members[0].Fenced())
		require.NotZero(t, g.mustCall(allocID(1)).GetAllocId().GetId())
	}
}

// TestWaitEndsInRollback gives a member the record that an older build leaves untouched while it takes
// part in the group.
func TestWaitEndsInRollback(t *testing.T) {
	t.Parallel()
	g := newFounders(t, 3, 3)
	g.members[2].rep.batch.Put(engine.PDAdmissionKey(), wire.Marshal(&ordealpb.PDAdmission{DiskId: 7, Waiting: true}))
	g.mustCall(allocID(1)) // syncs the record
	g.runFor(time.Second)
	g.crash(2)
	g.restart(2)
	g.runFor(admissionTime)
	require.True(t, g.members[2].rep.runsRaft())
}
