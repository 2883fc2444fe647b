package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// TestLeaseWithinPromise checks that a leader's lease, extended by the clock drift of 10%, ends
// before its followers may vote again.
func TestLeaseWithinPromise(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.LeaseReads = true
	cfg.TickInterval = 100 * time.Millisecond
	cfg.ElectionTicks = 10
	cfg.ClockDrift = 0.1
	// A promise of 10 ticks may start just before a tick, so it guarantees only 9 intervals.
	require.LessOrEqual(t, newLeases(cfg).Length*11/10, 900*time.Millisecond)

	cfg.LeasePromise = 180 * time.Millisecond
	require.LessOrEqual(t, newLeases(cfg).Length*11/10, cfg.LeasePromise)

	cfg.QuorumReads = true
	require.Zero(t, newLeases(cfg).Length, "leaders must not hold leases")
	require.EqualValues(t, 10, newLeases(cfg).Promise, "the store must still honor other stores' leases")

	cfg.StoreID = 1
	cfg.PD = []world.Addr{{Node: 100}}
	cfg.LeasePromise = time.Second
	require.ErrorContains(t, cfg.Validate(), "LeasePromise")
}

func TestLeasesUseTheClustersClockDrift(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.LeaseReads = true
	cfg.LeasePromise = 180 * time.Millisecond
	s := &Store{cfg: cfg, leases: newLeases(cfg)}
	policy := &ordealpb.PDWrite{
		Key:   engine.PDKey(engine.PDPolicyName),
		Value: wire.Marshal(&ordealpb.PlacementPolicy{Settings: "store.clock-drift=1"}),
	}
	s.adoptSettings(&ordealpb.PDCheckpoint{State: &ordealpb.PDWrites{Writes: []*ordealpb.PDWrite{policy}}}, nil)
	require.Equal(t, 90*time.Millisecond, s.leases.Length)
}
