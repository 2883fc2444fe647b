package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestLeaseWithinPromise(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.LeaseReads, cfg.TickInterval, cfg.ElectionTicks, cfg.ClockDrift = true, 100*time.Millisecond, 10, 0.1
	require.LessOrEqual(t, newLeases(cfg).Length*11/10, 900*time.Millisecond)

	cfg.LeasePromise = 180 * time.Millisecond
	require.LessOrEqual(t, newLeases(cfg).Length*11/10, cfg.LeasePromise)

	cfg.QuorumReads = true
	require.Zero(t, newLeases(cfg).Length, "leaders must not hold leases")
	require.EqualValues(t, 10, newLeases(cfg).Promise, "the store must still honor other stores' leases")

	cfg.StoreID, cfg.PD, cfg.LeasePromise = 1, []world.Addr{{Node: 100}}, time.Second
	require.ErrorContains(t, cfg.validate(), "LeasePromise")
}
