package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
)

// TestJoinedMemberWithLostDiskIsFenced checks that a member that joined and then lost its disk is
// fenced, although it resembles a new member. It has lost its votes and acknowledged entries, so it
// must not form a quorum with a lagging member.
func TestJoinedMemberWithLostDiskIsFenced(t *testing.T) {
	t.Parallel()
	events, fenced := &Events{}, 0
	event.On(&events.Fenced, func(e event.Fenced) {
		require.Equal(t, memberAddr(3).Node, e.Store)
		fenced++
	})
	d := newPDGroup(t, 3, func(c *Config) { c.IDBatch, c.Events = 1, events })
	defer d.close()
	d.start(true)
	d.mustChangeMembers(addMember(3))
	d.mustChangeMembers(removeMember(0))
	d.runFor(3 * time.Second)
	first := d.leader()
	if first == 3 {
		d.mustCall(transferLeaderRequest(1))
		first = d.awaitLeader(3)
	}
	lagging := 3 - first
	d.crash(lagging)
	d.runFor(time.Second)
	id := d.mustCall(allocID(9)).GetAllocId().GetId()

	d.crash(first)
	d.crash(3)
	require.NoError(t, d.disks[3].Wipe())
	d.restart(3)
	d.restart(lagging)
	d.runFor(10 * time.Second)
	require.Equal(t, -1, d.leader(), "no leader may be elected while the only up-to-date member is down")
	require.True(t, d.members[3].Fenced())
	require.Equal(t, 1, fenced)
	d.restart(first)
	require.Greater(t, d.mustCall(allocID(1)).GetAllocId().GetId(), id)

	// The member stays fenced after a restart, and can be replaced.
	d.crash(3)
	d.restart(3)
	d.runFor(3 * time.Second)
	require.True(t, d.members[3].Fenced())
	d.mustChangeMembers(removeMember(3))
	d.start(true)
	d.mustChangeMembers(addMember(4))
	d.runFor(3 * time.Second)
	require.Contains(t, d.voters(), memberID(memberAddr(4)))
}
