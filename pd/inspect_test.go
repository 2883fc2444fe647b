package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
)

// TestTwin checks that a member's in-memory state matches its disk after crashes and membership
// changes, and that its twin reveals a difference.
func TestTwin(t *testing.T) {
	t.Parallel()
	d := newPDGroup(t, 3, func(c *Config) { c.LogEntriesMax = 4 })
	defer d.close()
	diff := func(m *Member) string {
		twin, err := m.Twin()
		require.NoError(t, err)
		return twin.Diff() + twin.Stray()
	}
	requireNoDiff := func() {
		d.runFor(time.Second)
		for _, m := range d.members {
			require.Empty(t, diff(m))
		}
	}
	requireNoDiff()
	down := (d.awaitLeader(-1) + 1) % 3
	d.crash(down)
	d.mustCall(bootstrap(1))
	d.start(true)
	d.mustChangeMembers(addMember(3))
	for id := range uint64(10) {
		d.mustCall(putStore(id + 1))
	}
	d.restart(down)
	d.runFor(3 * time.Second)
	requireNoDiff() // the restarted member received a snapshot with a different member list

	leader := d.members[d.awaitLeader(-1)]
	leader.ids.bound++
	require.Contains(t, diff(leader), "ids.bound is")
	leader.ids.bound--
	leader.outbox.put(engine.PDKey(keyClusterID), nil) // never read, because the configuration has an ID
	d.runFor(time.Second)
	require.Contains(t, diff(leader), `the PD key "cluster-id", last written by pd.(*replica).applyWrites`)
	m := d.members[down].rep
	m.members = proto.CloneOf(m.members)
	m.members.Members[0].Learner = true
	require.Contains(t, diff(d.members[down]), "members.Members")
	m.members = &ordealpb.PDMembers{}
	require.Contains(t, diff(d.members[down]), "members.Members")
}

// TestMemberRemovedBeforeJoining checks that a member learns of its removal even if it never
// received any state.
func TestMemberRemovedBeforeJoining(t *testing.T) {
	t.Parallel()
	d := newPDGroup(t, 3)
	defer d.close()
	d.start(true)
	d.crash(3)
	d.mustChangeMembers(addMember(3))
	d.mustChangeMembers(removeMember(3))
	d.restart(3)
	d.runFor(5 * time.Second)
	require.True(t, d.members[3].Removed())
}
