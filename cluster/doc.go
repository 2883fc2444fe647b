// Package cluster assembles Ordeal's key-value store, and its subpackages run and test the result.
//
// A cluster has stores, each of which holds replicas of many Raft groups, one for each range of
// keys or region (package system/store). Its placement driver, PD, tracks the regions and moves
// their replicas (package pd). Those packages know nothing of the harness, and the harness knows
// nothing of them. They meet here.
//
// This package itself is small, and ships in every node. [Config] describes a cluster, [NewNode]
// makes a store or a member of PD from it, and [SingleNode] runs such a node in a process.
//
// # Parts
//
// These packages run the store on real disks and sockets:
//
//   - daemon is one node as a process, with its settings, metrics and status page.
//   - live runs or reaches a whole cluster, for tests and tools.
//   - clustertest gives the tests of other packages a real or a simulated cluster.
//   - journal turns the events of nodes into log lines.
//
// These packages test it, and are most of the code:
//
//   - simtest, with its subpackages, is the test rig behind `ordeal run`. Start there to follow a run.
//   - ordealkv tests the daemon from the outside, like anyone else's server.
//
// # Why
//
// A simulation proves something only about the code that it runs. Real and simulated nodes
// therefore both come from [NewNode]. They differ in their clock, network and file system, and in
// the few settings that internal/lint/simulation_test.go lists.
//
// A broken rule of Raft often loses data only after two further faults, so a history seldom shows
// it. Each node therefore publishes its decisions as events (package internal/kv/event), and the
// invariants check them at once. The history remains the proof of what clients have seen.
//
// # Example
//
// This run cuts the power of a leader while two clients use the cluster. It takes a fraction of a
// second, and the same seed always yields the same run:
//
//	cfg := simtest.Config{
//		Workload: "register", Seed: 1, Duration: 500 * time.Millisecond,
//		Stores: 3, Replicas: 3, Regions: 1, Clients: 2,
//		Schedule: "+0.100s for 0.200s kill leader(0)\n",
//	}
//	summary, err := simtest.Execute(cfg.Encode()) // summary.Verdict is OK
//
// `ordeal run` generates such schedules from seeds. To see a check fail, plant a bug:
//
//	ordeal run -bug=stale-read -workload=register -until-fail
package cluster
