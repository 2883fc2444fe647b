package steps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
)

// TestDisasterLimitCoversItsOwnWrites checks that slow snapshots get the time to copy the ledger.
func TestDisasterLimitCoversItsOwnWrites(t *testing.T) {
	r := state.Script{Run: state.NewRun(state.Config{Replicas: 3})}
	r.Knobs.Store.TickInterval = knobs.TickMin
	r.Knobs.Store.SnapshotBytesPerTick = 1
	r.Knobs.Store.SnapshotBusyBytesPerTick = 1
	const keyBytes = 1 << 20
	written := &ledgerEntry{key: strings.Repeat("k", keyBytes)}
	d := &disaster{Script: r, ledger: &ledger{entries: []*ledgerEntry{written}}}
	require.Greater(t, d.settleLimit(), keyBytes*r.Knobs.Store.TickInterval)
}
