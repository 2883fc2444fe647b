package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/raft"
	"ordeal/world"
)

// The members in the tests of older copies.
const copied, knowing, lagging = 0, 1, 2

// olderCopy is a group whose members are all down. The disk of one is an older copy, and only one other
// member has the entry that has reserved an ID since.
type olderCopy struct {
	*pdGroup
	id uint64
	// lost is the last watermark of the member on the copy.
	lost uint64
}

// newOlderCopy returns such a group.
func newOlderCopy(t *testing.T) olderCopy {
	g := newPDGroup(t, 3, func(c *Config) {
		c.Versions.Oldest = c.Versions.Newest
		c.IDBatch = 1
		c.Events = &Events{}
	})
	t.Cleanup(g.close)
	g.mustCall(allocID(1))
	g.runFor(3 * time.Second)
	g.crash(lagging)
	g.crash(copied)
	older := g.disks[copied].Copy()
	g.restart(copied)

	id := g.mustCall(allocID(9)).GetAllocId().GetId()
	g.runFor(5 * time.Second)
	lost := g.members[copied].rep.watermarks.Durable()
	g.crash(knowing)
	g.crash(copied)
	require.NoError(t, g.disks[copied].Close())
	g.disks[copied] = older
	return olderCopy{pdGroup: g, id: id, lost: lost}
}

// startCopy starts the member on the copy, and the one that cannot know of its loss.
func (g olderCopy) startCopy(isKnownCopy bool) {
	g.cfg.RunsOnCopy = isKnownCopy
	require.NoError(g.t, g.w.RemoveNode(memberAddr(copied).Node))
	require.NoError(g.t, g.w.ReplaceNode(g.node(copied, false /* join */)))
	g.cfg.RunsOnCopy = false
	g.restart(lagging)
}

func TestCopyLeavesTheElectionToItsPeers(t *testing.T) {
	t.Parallel()
	g := newOlderCopy(t)
	g.startCopy(true /* isKnownCopy */)
	g.runFor(10 * time.Second)
	require.Equal(t, -1, g.leader())
	require.Equal(t, []uint64{memberID(memberAddr(knowing))}, g.members[copied].AwaitedPeers())

	g.restart(knowing)
	// No watermark reveals a write of the last second.
	g.members[knowing].rep.watermarks.Forget(func(world.NodeID) bool { return true })
	require.Equal(t, knowing, g.awaitLeader(-1))
	require.True(t, g.members[copied].IsRejoining())
	require.Greater(t, g.mustCall(allocID(1)).GetAllocId().GetId(), g.id)
	g.runFor(10 * time.Second)
	require.Equal(t, g.members[knowing].Applied(), g.members[copied].Applied())
}

func TestStoreRevealsAnOlderMember(t *testing.T) {
	t.Parallel()
	g := newOlderCopy(t)
	g.startCopy(false /* isKnownCopy */)
	g.runFor(time.Second)
	m := g.members[copied]
	report := func(cluster uint64) (stop error) {
		defer func() { stop, _ = recover().(error) }()
		req := storeHeartbeat(1)
		req.GetStoreHeartbeat().Header = &pdpb.RequestHeader{ClusterId: cluster}
		req.Watermarks = []*ordealpb.NodeWatermark{{Node: m.rep.self, Watermark: g.lost}}
		in := world.Event{Kind: world.EventMessage, From: storeAddr(1), Payload: marshal(req)}
		m.Step(g.w.Now(), []world.Event{in}, &world.Effects{})
		return nil
	}
	require.NoError(t, report(m.ClusterID()+1))
	require.True(t, m.IsRejoining(), "it must not have voted before a store could call")
	require.ErrorIs(t, report(m.ClusterID()), raft.ErrEntriesLost)
}

// TestDivergedMemberStops covers the copy that no node can tell from a power loss.
func TestDivergedMemberStops(t *testing.T) {
	t.Parallel()
	g := newOlderCopy(t)
	var diverged []world.NodeID
	event.On(&g.cfg.Events.Diverged, func(e event.Diverged) { diverged = append(diverged, e.Store) })
	g.startCopy(false /* isKnownCopy */)
	g.mustCall(allocID(1)) // a majority restarts by itself
	g.crash(copied)
	g.restart(knowing)
	g.runFor(10 * time.Second)
	require.Equal(t, []world.NodeID{memberAddr(knowing).Node}, diverged)
	require.True(t, g.members[knowing].Fenced())
}
