package workloads_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness/runs"
	"ordeal/nemesis"
)

// TestNemesis runs workloads against the simulated store while a nemesis injects faults. Each
// workload and seed is a subtest. The flags of `ordeal run` override the values below:
//
//	go test ./workloads -nemesis=all
//	go test ./workloads -nemesis=partition,split -workload=scan -seeds=20
//	go test ./workloads -nemesis=all -run=TestNemesis/register/seed=9
func TestNemesis(t *testing.T) {
	search := storeTests.Open(t, runner.Scenario{
		// The cluster has a placement driver (PD) and 3 to 9 stores, with 3 or 5 replicas per region.
		// Most seeds begin with 4 regions.
		Nodes:    runner.FromSeed,
		Replicas: runner.FromSeed,
		Regions:  runner.FromSeed,

		// The clients of each default workload, such as register, scan and txn, record each operation
		// in a history. The workload pd tests PD alone.
		Clients: 8,

		// Meanwhile, the nemesis partitions the network, crashes nodes, transfers leaders, changes
		// members, and splits and merges regions, among other faults.
		Nemesis:  nemesis.All(),
		Duration: 4 * time.Second,

		// Once the faults have healed, the clients read all keys, and the history is checked.
		Checker: checker.Auto,
	})

	// A run is OK only if its history is linearizable (for txn, snapshot isolated), no node has
	// violated an invariant, and each healthy majority has kept serving. A check that cannot decide
	// makes the run INCONCLUSIVE, which fails the test too.
	check := func(t *testing.T, run *runs.Summary, finding string) {
		if finding != "" { // the run is not OK, and -known does not excuse it
			t.Errorf("%s: %s", run.Verdict, finding)
		}
	}
	require.NoError(t, search.RunSubtests(t.Context(), t, check))
}

// storeTests writes the reports below the module's root, where the user runs `go test`.
var storeTests = runner.GoTests{Base: ".."}

func TestMain(m *testing.M) { os.Exit(storeTests.Main(m, "TestNemesis")) }
