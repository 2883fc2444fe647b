package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// do runs f as a proc and waits for it.
func do(t *testing.T, c *Sim, f func(world.Proc)) {
	done := false
	c.World.Go(cluster.SetupNode, "test", func(p world.Proc) { f(p); done = true })
	require.True(t, c.World.RunWhile(func() bool { return !done }, c.World.Now().Add(time.Minute)))
}

// TestAdminCommandsSurvivePDCrash checks that PD's scheduling policy and a store's decommissioning
// survive a crash of all three members, and that operator requests are executed.
func TestAdminCommandsSurvivePDCrash(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 4
	cfg.PDs = 3
	w := worldsim.New(worldsim.Config{Seed: 1})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	do(t, c, func(p world.Proc) {
		_, err := c.Client(p).Policy(&ordealpb.PolicyRequest{
			Change: &ordealpb.PolicyRequest_Add{Add: "evict-leader-2"},
		})
		require.NoError(t, err)
		require.NoError(t, c.Decommission(p, 1))
		_, err = c.Join(p)
		require.NoError(t, err)
	})
	for _, n := range c.PDs() {
		_, err := c.Crash(n)
		require.NoError(t, err)
		require.NoError(t, c.Restart(n))
	}
	end := w.Now().Add(time.Minute)
	gone := func() bool {
		return c.PDLeader() != 0 && len(c.Decommissioning()) == 1 && c.UnfinishedRemovals().IsEmpty()
	}
	for !gone() && w.Now() < end {
		w.Run(w.Now().Add(time.Second))
	}
	require.Empty(t, c.UnfinishedRemovals())
	require.Equal(t, []world.NodeID{1}, c.Decommissioning())
	require.Empty(t, c.WaitQuiescent(time.Minute))
	r := c.Regions()[0]
	do(t, c, func(p world.Proc) {
		policy, err := c.Client(p).Policy(&ordealpb.PolicyRequest{})
		require.NoError(t, err)
		require.Contains(t, policy.GetSchedulers(), "evict-leader-2")
		for _, m := range r.Peers {
			if m.Store != r.Leader && m.Store != 2 {
				_, err = c.Client(p).AddOperator(&ordealpb.OperatorRequest{
					RegionId: r.ID,
					What:     &ordealpb.OperatorRequest_LeadFrom{LeadFrom: uint64(m.Store)},
				})
				require.NoError(t, err)
				return
			}
		}
		t.Errorf("no candidate for a leader transfer: %+v", r)
	})
	w.Run(w.Now().Add(3 * time.Second))
	require.NotEqual(t, r.Leader, c.Regions()[0].Leader)
	require.NoError(t, w.Close())
}

// TestDiscardOldStores checks that only the latest few removed stores keep their machines,
// that replacements are tracked, and that store IDs skip the range of PD members.
func TestDiscardOldStores(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 4
	w := worldsim.New(worldsim.Config{Seed: 1})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	c.storesCreated = cluster.StoresMax - 2
	for i := range 6 {
		leaves := c.Stores()[len(c.Stores())-4]
		w.Run(w.Now().Add(5 * time.Second)) // let all stores register with PD
		do(t, c, func(p world.Proc) {
			_, err := c.Join(p)
			require.NoError(t, err)
			require.NoError(t, c.Decommission(p, leaves))
		})
		require.Equal(t, i+1, c.Joined())
		for end := w.Now().Add(time.Minute); !c.UnfinishedRemovals().IsEmpty() && w.Now() < end; {
			w.Run(w.Now().Add(time.Second))
		}
		require.Empty(t, c.UnfinishedRemovals())
		c.DiscardOldStores()
	}
	require.Equal(t, []world.NodeID{1, 2, 3, 4, 98, 99}, c.Decommissioning())
	require.Equal(t, []world.NodeID{4, 98, 99, 10001, 10002, 10003, 10004}, c.Stores())
	require.False(t, c.World.Up(1))
	require.Nil(t, c.store(1))
	require.Equal(t, cluster.StoresMax-7, c.DiscardOldStores())
	require.Equal(t, world.NodeID(98), c.ReplacementOf(1))
	require.Zero(t, c.ReplacementOf(10001))
	require.Empty(t, c.UnfinishedRemovals(), "PD must remember all removed stores")
	require.Empty(t, c.WaitQuiescent(time.Minute))
	require.NoError(t, w.Close())
}

// TestMoveLeaderReplica checks that an operator that moves the leader's replica finishes. It
// transfers leadership midway, and the new leader does not yet know the other peers' progress.
func TestMoveLeaderReplica(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 4
	var ends []schedule.OperatorRecord
	cfg.PD.Events = &pd.Events{}
	event.On(&cfg.PD.Events.OperatorEnded, func(e pd.OperatorEnded) { ends = append(ends, e.OperatorRecord) })
	w := worldsim.New(worldsim.Config{Seed: 1})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	w.Run(w.Now().Add(15 * time.Second)) // wait for the first region and its replicas
	r := c.Regions()[0]
	ends = nil
	free := slices.DeleteFunc(c.Stores(), func(n world.NodeID) bool {
		return slices.ContainsFunc(r.Peers, func(p target.Peer) bool { return p.Store == n })
	})
	do(t, c, func(p world.Proc) {
		_, err := c.Order(p, target.OperatorRequest{
			Region: r.ID,
			Kind:   target.OperatorMovePeer,
			From:   r.Leader,
			To:     free[0],
		})
		require.NoError(t, err)
	})
	w.Run(w.Now().Add(15 * time.Second))
	require.NotEmpty(t, ends)
	require.Equal(t, schedule.OutcomeFinished, ends[0].Outcome, "%s: %s", ends[0].Operator, ends[0].Reason)
	require.NoError(t, w.Close())
}
