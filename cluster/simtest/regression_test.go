package simtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// requireOK performs a run and requires the verdict OK. The tests below replay shrunk failures.
func requireOK(t *testing.T, cfg simtest.Config) {
	t.Helper()
	s, err := simtest.Execute(cfg.Encode())
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict, s.Reason())
}

// sharedSeed converts a seed that was recorded when all workloads of a seed shared their knobs.
func sharedSeed(workload string, seed uint64) uint64 {
	return seed - simtest.Config{Workload: workload}.RandSeed()
}

// TestRegister1AckBeforeSync is the result of `ordeal replay -shrink` on a run with the planted bug
// ack-before-sync. It passes without the bug.
func TestRegister1AckBeforeSync(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "register", Seed: 1, SecondSeed: 6, Duration: 1250000000,
		Stores: 3, Replicas: 3, Regions: 4, Clients: 1,
		Nemesis:  []string{"kill", "crash-at"},
		Defaults: []string{"net", "disk", "clocks", "hibernate", "reads", "sizes", "pd"},
		Schedule: "" +
			"+0.215s for 0.476s kill store(3)\n" +
			"+1.134s for 0.023s kill leader(1)\n",
	})
}

// TestScan280066 is a shrunk run in which a region stayed frozen for a merge: the target's peer on
// one store waited for a quarantined peer of the source to be removed.
func TestScan280066(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "scan", Seed: sharedSeed("scan", 280066), SecondSeed: 0, Duration: 5625000000,
		Stores: 5, Replicas: 3, Regions: 4, Clients: 8,
		Nemesis: []string{"partition", "kill", "transfer-leader", "conf-change", "joint", "learner", "replace", "split", "batch-split", "merge", "deposed-leader", "snapshot-crash", "crash-at", "bit-rot", "decommission", "pd-kill", "pd-partition", "pd-leader-transfer", "pd-replay", "pd-operator-burst"},
		Schedule: "" +
			"+0.243s for 0.197s partition isolate(leader(58)) pd=out\n" +
			"+0.571s merge region(6) right\n" +
			"+0.625s for 0.166s partition isolate(leader(8)) pd=out clients=0xdf\n" +
			"+0.869s for 0.482s joint region(41) 62->40 swaps(1) explicit\n" +
			"+0.948s for 0.168s bit-rot store(2) block(13)\n" +
			"+0.987s merge region(62) right racing target\n" +
			"+1.124s for 0.187s partition halves(0x18) pd=out\n" +
			"+1.342s merge region(43) right\n" +
			"+1.548s merge region(6) right\n" +
			"+1.816s for 0.855s partition isolate(store(2)) pd=in\n" +
			"+1.930s for 0.262s snapshot-crash store(1) crashBeforeSnapshot\n" +
			"+1.933s for 0.882s partition isolate(store(4))\n" +
			"+2.072s merge region(24) left racing source\n" +
			"+2.911s for 1.421s partition isolate(majority(52)) pd=in\n" +
			"+2.923s merge region(42) right racing target\n" +
			"+3.503s for 0.110s bit-rot leader(49) block(58)\n" +
			"+3.600s for 0.626s partition oneway(rest->leader(22))\n" +
			"+3.627s merge region(39) right\n" +
			"+3.671s for 0.215s bit-rot leader(46) block(36)\n" +
			"+3.725s merge region(10) right\n",
	})
}

// TestHealEndsWhilePDIsDown corrupts a block that holds data of ninety regions and crashes PD, so
// that no consistency check can be requested. The heal used to try every region in turn, and the
// nemesis never finished.
func TestHealEndsWhilePDIsDown(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "register", Seed: 7008, Duration: 10 * time.Second,
		Stores: 6, Replicas: 3, Regions: 97, Clients: 8, Join: 3,
		Nemesis: []string{"crash-at", "bit-rot", "pd-kill"},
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

// TestSlowSnapshotsExtendRecoveryLimit limits a store to one kilobyte per tick while it must send
// hundreds of kilobytes to two new replicas. The recovery time limit used to ignore the time for
// snapshots.
func TestSlowSnapshotsExtendRecoveryLimit(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "churn", Seed: sharedSeed("churn", 3001511), Duration: 10 * time.Second, Stores: 6, Replicas: 3, Regions: 4, Clients: 8,
		Nemesis: []string{"partition", "kill", "transfer-leader", "conf-change", "joint", "learner", "replace", "split", "batch-split", "merge", "deposed-leader", "snapshot-crash", "crash-at", "bit-rot", "wipe", "decommission", "pd-kill", "pd-partition", "pd-leader-transfer", "pd-replay", "pd-operator-burst", "pause", "restart", "net", "disk", "clock", "when"},
		Schedule: "" +
			"+0.454s conf-change remove region(28) from(35)\n" +
			"+1.508s split region(23)\n" +
			"+1.629s merge region(19) left racing target\n" +
			"+2.217s for 2.619s pause pd leader\n" +
			"+2.616s for 0.242s partition ring\n" +
			"+3.659s pd-operator-burst orders(32) pick(2940693844)\n" +
			"+5.790s for 1.374s disk store(1) stalls\n" +
			"+6.284s transfer-leader region(56) to(25)\n" +
			"+6.407s for 1.561s pd-partition any(0) members\n" +
			"+6.460s pd-operator-burst orders(22) pick(3869254035)\n" +
			"+7.410s pd-leader-transfer to(5)\n" +
			"+7.844s conf-change shrink region(38)\n",
	})
}

// TestObsoleteSnapshot lets a replica catch up from the log while it is receiving a
// snapshot. The partial snapshot used to occupy a receive slot for ten seconds.
func TestObsoleteSnapshot(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "batch", Seed: sharedSeed("batch", 103), Duration: 5 * time.Second, Stores: 8, Replicas: 3, Regions: 4, Clients: 8,
		Nemesis: []string{"crash-at", "merge", "restart", "net", "clock"},
		Schedule: "" +
			"+0.155s for 0.066s crash-at crashAfterApply store(5)\n" +
			"+0.827s clock store(3) jump(0.433s)\n" +
			"+1.438s clock pd all speed(0)\n" +
			"+1.662s restart loop store(5) times(3)\n" +
			"+2.852s for 1.119s net store(8) loss(14) duplicate(23) reorder(50) delay(0.142s)\n" +
			"+3.911s merge region(6) right racing split\n",
	})
}

// TestQuorumShrinksToPartitionedReplica removes one of three replicas while another has long been
// partitioned. The leader then needs the partitioned replica, and used to be reported for not
// having stepped down earlier.
func TestQuorumShrinksToPartitionedReplica(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "churn", Seed: sharedSeed("churn", 6136817), Duration: 5 * time.Second, Stores: 3, Replicas: 3, Regions: 4, Clients: 8,
		Nemesis: []string{"partition", "transfer-leader", "conf-change", "decommission", "pause", "disk"},
		Schedule: "" +
			"+0.117s for 0.950s pause store(1)\n" +
			"+0.614s for 0.110s partition halves(0x6) pd=out\n" +
			"+0.935s transfer-leader region(22) to(37)\n" +
			"+1.321s for 0.941s partition halves(0x2) pd=in\n" +
			"+1.544s for 0.837s disk store(1) stalls\n" +
			"+1.582s conf-change shrink region(56)\n" +
			"+2.129s for 0.059s decommission leader(55)\n" +
			"+2.161s for 0.316s pause store(1)\n" +
			"+2.585s for 0.310s pause all\n" +
			"+2.936s for 0.539s partition isolate(leader(0)) pd=out\n" +
			"+3.124s conf-change add region(10) on(8)\n" +
			"+3.173s conf-change remove region(27) from(25)\n",
	})
}

// TestQuarantinedLearnerIsNotPromoted covers a region with one voter whose new learner is quarantined
// right after applying its snapshot. The acknowledgment of the snapshot arrives, but the quarantine
// notice is lost. The learner used to be promoted, which cost the region its quorum.
func TestQuarantinedLearnerIsNotPromoted(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "batch", Seed: sharedSeed("batch", 7759014), Duration: 2187 * time.Millisecond, Stores: 6, Replicas: 3, Regions: 4, Clients: 8, Defaults: []string{"pd"},
		Nemesis: []string{"kill", "conf-change", "merge", "bit-rot", "net"},
		Schedule: "" +
			"+0.283s for 1.904s net all loss(3) duplicate(0) reorder(0) delay(0.000s)\n" +
			"+0.525s merge region(20) left racing split\n" +
			"+0.567s for 0.051s bit-rot store(4) block(48)\n" +
			"+0.900s conf-change replace region(26) 16->41\n" +
			"+0.912s for 0.065s kill any(13)\n" +
			"+1.347s conf-change shrink region(23)\n",
	})
}

// TestTransferTargetThatCannotWin cuts links so that one replica reaches its region's leader but no
// majority. PD used to transfer leadership to it repeatedly, each time leaving the region without a
// leader.
func TestTransferTargetThatCannotWin(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "churn", Seed: sharedSeed("churn", 6219664), Duration: 3101 * time.Millisecond, Stores: 5, Replicas: 3, Regions: 4, Clients: 8,
		Nemesis: []string{"partition", "joint"},
		Schedule: "" +
			"+0.037s for 0.056s joint region(60) 61->1 swaps(2) explicit kill\n" +
			"+0.214s for 0.620s partition bridge(0x10) over(3)\n" +
			"+0.247s for 0.118s partition ring\n" +
			"+0.251s for 0.280s joint region(22) 13->62 swaps(2) explicit\n",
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

// TestGetsWaitForAStalledStore is a shrunk run in which stores allow two unsynced steps and have
// slow disks. Their gets wait for syncs, and used to be reported as too slow.
func TestGetsWaitForAStalledStore(t *testing.T) {
	t.Parallel()
	requireOK(t, simtest.Config{
		Workload: "register", Seed: 50261245, SecondSeed: 11, Duration: 100 * time.Millisecond, Stores: 5, Replicas: 5, Regions: 4, Clients: 1,
		Defaults: []string{"random", "pd", "hibernate", "rpc", "sizes"},
	})
}

// TestPDNamesARemovedPeer fails PD's leader right after a region has moved, and the region
// hibernates before the next leader learns of the move. The client used to try only the store that
// PD named.
func TestPDNamesARemovedPeer(t *testing.T) {
	t.Parallel()
	cfg, err := simtest.Decode(harness.Config{Workload: "batch", Seed: 50261289, Nemesis: "all", Duration: 10 * time.Second, Clients: 8})
	require.NoError(t, err)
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
		Nemesis:  []string{"transfer-leader"},
		Defaults: []string{"net", "disk", "sizes", "pd"},
		Schedule: "+0.1s conf-change add region(0) on(0)\n" + // every store already has a replica
			"then race\n+0s transfer-leader region(0) to(0)\n",
	}
	s, err := simtest.Execute(cfg.Encode())
	require.NoError(t, err)
	require.False(t, s.Faults[0].TookEffect)
	require.True(t, s.Faults[1].TookEffect, "the first race")
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict)
}
