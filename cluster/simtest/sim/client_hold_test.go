package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/simrpc"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// interrupt runs a client under one fault, on a cluster whose two regions meet at "m".
func interrupt(t *testing.T, fault string, rpc bool, client func(world.Proc, *kvclient.Client)) world.FaultRecord {
	t.Helper()
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { _ = w.Close() })
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.SplitKeys = [][]byte{[]byte("m")}
	c, err := clustersim.New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	s, err := nemesis.ParseSchedule(fault)
	require.NoError(t, err)

	var records []world.FaultRecord
	w.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) { records = nemesis.Run(p, c, s, time.Minute, nil) })
	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		p.Sleep(500 * time.Millisecond)
		caller := kvclient.ProcCaller(p)
		if rpc {
			caller = c.NewApp(cluster.FirstClient, 1, simrpc.Faults{}, func() bool { return true }).Caller(p)
		}
		client(p, c.ClientWith(caller, cfg.Client, clustersim.Habits{}))
	})
	w.RunWhile(func() bool { return true }, w.Now().Add(3*time.Second))
	require.Len(t, records, 1)
	require.True(t, records[0].TookEffect, "%v", records[0])
	return records[0]
}

// TestEventsBetweenParts checks that an event is complete before the second part of a batch is
// retried.
func TestEventsBetweenParts(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		event string
		rpc   bool
		parts int
		err   error
		// evidence is a part of the text with which the fault reports that the event has happened.
		evidence string
	}{
		{event: "split", parts: 3, evidence: "split at"},
		{event: "split", rpc: true, parts: 3, evidence: "split at"},
		{event: "merge", parts: 2, evidence: "merged into"},
		{event: "transfer", parts: 2, evidence: "moved from"},
		{event: "conf-change", parts: 2, evidence: "changed from"},
		{event: "deadline", err: kvclient.ErrNotExecuted, evidence: "ran out of time"},
	} {
		t.Run(tc.event, func(t *testing.T) {
			var parts int
			var err error
			fault := "+0s when client raw-batch-get-next within 1s: interrupt lose-response and " + tc.event
			record := interrupt(t, fault, tc.rpc, func(_ world.Proc, cl *kvclient.Client) {
				_, positions, getErr := cl.BatchGet([][]byte{[]byte("a"), []byte("x"), []byte("y")})
				parts = len(positions)
				err = getErr
			})
			require.ErrorIs(t, err, tc.err)
			require.Equal(t, tc.parts, parts)
			require.Contains(t, record.Evidence, tc.evidence)
		})
	}
}

// TestCallFaults checks the result of an interrupted write, and when it takes effect.
func TestCallFaults(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		fault string
		err   error
		late  bool
	}{
		{fault: "interrupt hold-request"},
		{fault: "interrupt hold-response"},
		{fault: "interrupt lose-response", err: kvclient.ErrOutcomeUnknown},
		{fault: "interrupt late-request wait 0.5s", err: kvclient.ErrOutcomeUnknown, late: true},
		{fault: "transfer-leader region(0) to(0)"},
	} {
		t.Run(tc.fault, func(t *testing.T) {
			var err error
			var foundAtOnce, foundLater bool
			fault := "+0s when client raw-put within 1s: " + tc.fault
			interrupt(t, fault, false /* rpc */, func(p world.Proc, cl *kvclient.Client) {
				key := []byte("a")
				_, err = cl.Put(key, key)
				_, foundAtOnce, _, _ = cl.Get(key)
				p.Sleep(time.Second)
				_, foundLater, _, _ = cl.Get(key)
			})
			require.ErrorIs(t, err, tc.err)
			require.Equal(t, !tc.late, foundAtOnce)
			require.True(t, foundLater)
		})
	}
}
