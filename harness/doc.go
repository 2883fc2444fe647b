// Package harness tests a system: clients run a workload, faults are injected and healed, the
// history is checked, and a directory holds the report and everything needed to repeat the run.
//
//	summary, err := harness.Run(harness.Config{System: mine, Nemesis: "partition,kill", Seed: 7})
//
// # Systems
//
// A [System] adds its nodes to a [Testbed] and creates clients. The nodes are actors in a simulated
// world, where a seed determines the run exactly. A system that provides other nodes, such as
// processes, implements target.Target itself and may run in real time ([Config.Wall]).
//
// Everything else is optional. A System may implement capabilities of package target: Leader lets
// faults target the leader, and TransferLeader, AddPeer and others let them use the system's own
// commands.
//
// # Steps and checks
//
// An [Extender] adds steps and checks of its own, in one [Extension]. A step disturbs the system, and
// is a line of the run's plan that users can see, remove and shrink ([StepKind]). A [Check] only
// observes the system, and a [Monitor] does so continuously. All of them reach the run through a
// [Handle]. A run has the phases start, load, healed, quiet and stopped, and the extension lists its
// checks and steps for each [Phase] in their order.
//
// # Structure
//
//	seed ──> plan ──> run ──> record ──> checks ──> violations ──> failures ──> results
//	     planner   player                  verdict              triage       results
//
// The planner (plan.go) generates or parses the plan. The player (play.go) performs it in an
// environment, through the clients, the injector of faults and the system's extension. They fill the
// record (record.go). The verdict (verdict.go) collects the results of all checks, the triage
// (package known) turns its violations into failures, and the results (report.go) become the summary and
// the files. [Prepare] connects these parts.
//
// # Many runs
//
// This package performs one run at a time. Package search turns command-line flags into many runs,
// and shrinks and replays their failures. Package nightly runs a searcher for hours on many machines.
package harness
