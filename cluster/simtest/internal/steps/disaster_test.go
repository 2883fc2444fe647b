package steps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/nemesis/target"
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

func TestGapOrOverlap(t *testing.T) {
	t.Parallel()
	span := func(start, end string) target.Region { return target.Region{Start: []byte(start), End: []byte(end)} }
	for _, tc := range []struct {
		name    string
		regions []target.Region
		want    string
	}{
		{name: "complete", regions: []target.Region{span("", "m"), span("m", "")}},
		{name: "gap", regions: []target.Region{span("", "m"), span("n", "")}, want: "no region contains the key m"},
		{name: "no end", regions: []target.Region{span("", "m")}, want: "no region contains the key m"},
		{
			name:    "overlap",
			regions: []target.Region{span("", "n"), span("m", "")},
			want:    "two regions contain the key m",
		},
		{
			name:    "after the end",
			regions: []target.Region{span("", ""), span("m", "")},
			want:    "two regions contain the key m",
		},
	} {
		t.Run(tc.name, func(t *testing.T) { require.Equal(t, tc.want, gapOrOverlap(tc.regions)) })
	}
}
