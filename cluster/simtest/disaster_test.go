package simtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
)

// TestDisasters checks that a few runs reach every check of the step, and pass.
func TestDisasters(t *testing.T) {
	unreached := map[*check]bool{
		checkSurvivorWrites: true, checkLiveStoreKept: true, checkStaysRemoved: true, checkRebuiltPD: true,
	}
	for seed := uint64(1); len(unreached) > 0; seed++ {
		require.Less(t, seed, uint64(40), "some checks are never evaluated")
		r := newRun(Config{
			Workload: "register",
			Seed:     seed,
			Duration: 200 * time.Millisecond,
			Stores:   5,
			Replicas: 3,
			Regions:  3,
			Clients:  2,
			Schedule: fmt.Sprintf("then disaster seed(%d)", seed),
		})
		require.NoError(t, r.Prepare())
		r.Play()
		require.NoError(t, r.Close())
		require.Empty(t, r.Failures(), "seed %d", seed)
		for c := range r.checkCounts {
			delete(unreached, c)
		}
	}
}

// TestDisasterLimitCoversItsOwnWrites checks that slow snapshots get the time to copy the ledger.
func TestDisasterLimitCoversItsOwnWrites(t *testing.T) {
	r := shortRun(t, 3)
	r.knobs.Store.SnapshotBytesPerTick = 1
	const keyBytes = 1 << 20
	written := &ledgerEntry{key: strings.Repeat("k", keyBytes)}
	d := &disaster{script: r.script, ledger: &ledger{entries: []*ledgerEntry{written}}}
	require.Greater(t, d.settleLimit(), keyBytes*r.knobs.Store.TickInterval)
}

func TestGapOrOverlap(t *testing.T) {
	t.Parallel()
	span := func(start, end string) nemesis.Region { return nemesis.Region{Start: []byte(start), End: []byte(end)} }
	for _, tc := range []struct {
		name    string
		regions []nemesis.Region
		want    string
	}{
		{name: "complete", regions: []nemesis.Region{span("", "m"), span("m", "")}},
		{name: "gap", regions: []nemesis.Region{span("", "m"), span("n", "")}, want: "no region contains the key m"},
		{name: "no end", regions: []nemesis.Region{span("", "m")}, want: "no region contains the key m"},
		{
			name:    "overlap",
			regions: []nemesis.Region{span("", "n"), span("m", "")},
			want:    "two regions contain the key m",
		},
		{
			name:    "after the end",
			regions: []nemesis.Region{span("", ""), span("m", "")},
			want:    "two regions contain the key m",
		},
	} {
		t.Run(tc.name, func(t *testing.T) { require.Equal(t, tc.want, gapOrOverlap(tc.regions)) })
	}
}
