// Package harness tests a system: clients run a workload, faults are injected and healed, the
// history is checked, and a directory holds the report and everything needed to repeat the run.
//
//	summary, err := harness.Run(harness.Config{System: mine, Nemesis: "partition,kill", Seed: 7})
//
// # Systems
//
// A [System] adds its nodes to a [Testbed] and creates clients. The nodes are actors in a simulated
// world, where a seed determines the run exactly. A system that provides other nodes, such as
// processes, implements nemesis.Target itself and may run in real time ([Config.Wall]).
//
// Everything else is optional. A System may implement capabilities of package nemesis: Leader lets
// faults target the leader, and TransferLeader, AddPeer and others let them use the system's own
// commands. A [Stepper] adds steps to the plan of a run, and a [Verifier] adds checks.
//
// # Many runs
//
// This package performs one run at a time. Package driver turns command-line flags into many runs,
// and shrinks and replays their failures. Package nightly runs a driver for hours on many machines.
package harness
