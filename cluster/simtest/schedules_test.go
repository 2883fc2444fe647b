package simtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
)

// requireOK performs a run and requires the verdict OK. The tests below depend only on their
// schedules. A failure that depends on its seed belongs in testdata/cases, or in a script.
func requireOK(t *testing.T, cfg simtest.Config) {
	t.Helper()
	s, err := simtest.Execute(cfg.Encode())
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict, s.Reason())
}

// TestHealEndsWhilePDIsDown corrupts a block that holds data of ninety regions and crashes PD, so
// that no consistency check can be requested. A heal that tried every region in turn would not
// finish.
func TestHealEndsWhilePDIsDown(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "register", Seed: 7008, Duration: 10 * time.Second,
		Stores: 6, Replicas: 3, Regions: 97, Clients: 8,
		Nemesis: []string{"crash/at", "corrupt/bit-rot", "kill/pd"},
		Schedule: "" +
			"+0.111s for 0.312s bit-rot leader(31) block(52)\n" +
			"+0.164s for 0.454s kill pd\n" +
			"+0.175s for 0.092s crash-at crashAfterSplit all\n" +
			"during join\n",
	})
}

// TestCrashAfterSplit crashes the only replica of a region after it splits and before it
// publishes the split. Later splits must not be reported as gaps or overlaps in the key space.
func TestCrashAfterSplit(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "register", Seed: 5, Duration: 4 * time.Second, Stores: 3, Replicas: 1, Regions: 4, Clients: 8,
		Schedule: "" +
			"+0.200s for 0.500s crash-at crashAfterSplit all\n" +
			"+0.300s split region(0)\n" +
			"+1.000s split region(0)\n" +
			"+1.300s split region(1)\n" +
			"+1.600s split region(2)\n" +
			"+1.900s split region(3)\n",
	})
}

// TestFailpointRefusesWrites checks that a leader whose proposals fail at a failpoint is not
// reported for stalled writes.
func TestFailpointRefusesWrites(t *testing.T) {
	t.Parallel()
	cfg := simtest.Config{Workload: "register", Seed: 1, Duration: 8 * time.Second, Stores: 3, Replicas: 3, Regions: 1, Clients: 4,
		Defaults: []string{"net", "disk", "hibernate"}, Schedule: "+0.100s for 7.500s error-at errorPropose all\n"}
	requireOK(t, cfg)
}

// TestLateFaultsDoNotConcludeARun checks that a schedule without any effect gives INCONCLUSIVE,
// although the races after healing take effect.
func TestLateFaultsDoNotConcludeARun(t *testing.T) {
	t.Parallel()
	cfg := simtest.Config{
		Workload: "register",
		Seed:     1,
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  4,
		Clients:  2,
		Nemesis:  []string{"transfer-leader/store"},
		Defaults: []string{"net", "disk", "sizes", "pd"},
		Schedule: "+0.1s conf-change add region(0) on(0)\n" + // every store already has a replica
			"then race\n+0s transfer-leader region(0) to(0)\n",
	}
	s, err := simtest.Execute(cfg.Encode())
	require.NoError(t, err)
	require.False(t, s.Faults[0].TookEffect)
	require.True(t, s.Faults[1].TookEffect, "the first race")
	require.Contains(t, s.Warnings, runs.WeakRun+known.KindNoFaults)
}

// TestLeaderWithoutHeartbeatResponsesMayRefuseReads checks that a fault explains a refusal for which the
// table of refusals has no cause. The followers acknowledge entries, and so seem to be current.
func TestLeaderWithoutHeartbeatResponsesMayRefuseReads(t *testing.T) {
	t.Parallel()
	s, err := simtest.Execute(simtest.Config{
		Workload: "register", Seed: 7, Duration: 4 * time.Second, Stores: 3, Replicas: 3, Regions: 1, Clients: 32,
		Nemesis: nemesis.All(), Schedule: "+0.5s for 3s drop-messages MsgHeartbeatResp\n",
	}.Encode())
	require.NoError(t, err)
	require.NoError(t, s.Err())
	require.Positive(t, s.Counts["store event TimedOut"], "no read has timed out")
}
