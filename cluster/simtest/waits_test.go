package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/internal/kv/event"
	"ordeal/world"
)

func TestChecksOfWaits(t *testing.T) {
	const check = "request waits needlessly"
	// The record shows neither of these faults.
	pausesLeaders := func(r saboteur) {
		event.On(&r.Observer.Stores.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
			r.World.RunAfterStep(func() { _ = r.World.Pause(e.Store) })
			r.World.RunAfterStep(func() { r.World.After(600*time.Millisecond, func() { r.World.Resume(e.Store) }) })
		})
	}
	losesTransfers := func(r saboteur) { r.dropType("MsgTimeoutNow") }
	runSabotages(t, scenario{duration: 3 * time.Second, plan: "+1s transfer-leader region(0) to(0)"}, []sabotage{
		{check: check, do: pausesLeaders},
		{check: check, do: losesTransfers},
	})
}

// TestWaitsAreJudgedByTheirCauses runs plans in which clients must not wait, or may.
func TestWaitsAreJudgedByTheirCauses(t *testing.T) {
	t.Parallel()
	const prompt = 200 * time.Millisecond
	for name, c := range map[string]struct {
		plan    string
		mayWait bool
	}{
		"a follower takes over before the leader has applied a split": {plan: `
			+1.00s for 0.7s hold apply leader(0) region(0)
			+1.00s when split within 1s: transfer-leader region(0) to(0)
			+1.05s split region(0) first`, mayWait: true},
		"changes follow each other": {plan: `
			+1.00s split region(0)
			+1.00s when split within 1s: transfer-leader region(0) to(0)
			+1.20s merge region(0) right
			+1.20s when merging within 1s: transfer-leader region(1) to(1)`},
		"a sole voter gets a second one, whose snapshot is late": {plan: `
			+0.50s split region(0)
			+1.00s conf-change shrink region(0)
			+1.00s for 1.5s drop-messages snapshot-chunk
			+1.01s conf-change add region(0) on(0)`},
		"the leader is paused": {plan: "+1s for 0.5s pause leader(0)", mayWait: true},
		"the leader crashes":   {plan: "+1s for 0.5s kill leader(0)", mayWait: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tune := func(k *knobs.Knobs) { k.Traffic.Rate = 400 }
			s, err := scenario{regions: 1, duration: 3 * time.Second, plan: c.plan, tune: tune}.execute(1, nil)
			require.NoError(t, err)
			require.NoError(t, s.Err())
			if !c.mayWait {
				require.NotEmpty(t, s.Waits[world.RegionSplit])
				require.Less(t, s.Outage.Length(), prompt)
			}
		})
	}
}

// TestRetriesThatFillTheQueueAreExcused lets clients time out before a region that commits one write at a time
// can have served them all.
func TestRetriesThatFillTheQueueAreExcused(t *testing.T) {
	t.Parallel()
	tune := func(k *knobs.Knobs) {
		k.Store.OpsPerEntryMax, k.Store.EntriesInFlightMax = 1, 1
		k.Disk.SyncMin, k.Disk.SyncMax = 15*time.Millisecond, 17*time.Millisecond
		k.Client.CallTimeout = 40 * time.Millisecond
	}
	s, err := scenario{workload: "txn", regions: 1, duration: 2 * time.Second, tune: tune}.execute(1, nil)
	require.NoError(t, err)
	require.NoError(t, s.Err())
}
