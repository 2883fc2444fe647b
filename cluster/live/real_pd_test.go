package live_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
)

// TestRealThreeMemberPD checks that a three-member PD survives the loss of one member, and keeps
// its state when all members restart.
func TestRealThreeMemberPD(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultRealConfig()
	cfg.PDs = 3
	dir := t.TempDir()
	c := newReal(t, cfg, dir)
	require.Len(t, c.PDs(), 3)
	allocate := func() (id uint64) {
		require.NoError(t, c.Do(cluster.FirstClient, "caller", func(p world.Proc) (err error) {
			id, err = c.Client(p).AllocID()
			return err
		}))
		return id
	}
	last := allocate()

	nemesisDone := startNemesis(t, c, time.Minute, `
+0.1s for 1s kill pd leader
+1.500s transfer-leader pd to(0)
+2s for 1s pd-partition leader members`)
	for done := false; !done; {
		select {
		case records := <-nemesisDone:
			for _, r := range records {
				t.Log(r)
			}
			require.True(t, records[0].TookEffect)
			done = true
		default:
		}
		id := allocate()
		require.Greater(t, id, last)
		last = id
	}
	require.NoError(t, c.WaitQuiescent(settleMax))
	require.NotZero(t, c.PDLeader())
	// The stores can be found and inspected no matter which member is the leader.
	for _, n := range c.PDs() {
		require.Eventually(t, func() bool {
			_ = c.Do(cluster.NemesisNode, "transfer", func(p world.Proc) error { return c.TransferPD(p, n) })
			return c.PDLeader() == n
		}, settleMax, 50*time.Millisecond)
		require.NoError(t, c.WaitQuiescent(settleMax))
	}
	require.NoError(t, c.Close())

	c = newReal(t, cfg, dir)
	require.Greater(t, allocate(), last)
}
