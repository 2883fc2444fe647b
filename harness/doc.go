// Package harness makes one trial of any system, from start to report: clients work on it, faults strike, everything is
// healed, what clients saw is judged, and a folder holds all that a person needs to understand it.
//
//	result, err := harness.Run(harness.Trial{System: mine, Nemesis: "partition,kill", Seed: 7, Out: "out"})
//
// # What a system has to bring
//
// A System adds its nodes to a Room and makes clients, which are a workloads.KV. That is all. Nodes are world.Nodes,
// whose actors run in the simulated world (one seed is one run, repeated bit for bit). A system
// whose nodes are something else, such as processes, is a nemesis.Target itself, and may run in
// wall time (Trial.Wall).
//
// What it can do beside that are powers of package nemesis, methods that the System has as well: Leader names who
// leads, so that faults go for him; TransferLeader, AddPeer and so on let faults use the system's own commands.
//
// # Step by step
//
// A Session is a trial under way. Run takes its steps in order. Who has more to do between them, as the trials of our
// own store have, takes them himself.
package harness
