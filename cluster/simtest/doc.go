// Package simtest implements harness.System for Ordeal's store. It runs a simulated cluster whose
// knobs are generated from the seed, checks invariants during the run, and adds steps and checks of
// its own.
//
// A run uses one goroutine, and the same configuration in the same binary produces the same trace.
//
// # Parts
//
//   - sim puts the nodes into the simulator, as a target of faults.
//   - invariants checks the events of all nodes during a run, such as each election, split and merge.
//   - internal/pdcheck checks each decision of PD, and internal/apiclient compares the responses to
//     generated calls with a model.
//   - bugs holds planted bugs, which show that the checks can fail.
//   - runner distributes runs across worker processes.
//
// # The course of a run
//
// The seed selects the cluster's shape, the knobs (package knobs) and the plan, which consists of a
// fault schedule and of steps (package steps). The harness then performs the five phases, for which
// system.Extend lists the checks and steps:
//
//  1. Start: the cluster bootstraps. From now on, an observer checks the invariants.
//  2. Load: the workload runs under the schedule, while steps make generated calls (package
//     apiclient) and collect garbage. Further steps then disturb the cluster, one after another.
//  3. Healed: every region must serve requests within a time limit.
//  4. Quiet: the cluster must become quiescent, and its replicas must agree. Its idle regions
//     must hibernate, and the steps that need silence or lose data follow.
//  5. Stopped: the log positions of the responses are checked, unless that has been done.
//
// The workload pd has a system of its own, which tests PD without a cluster (pd.go).
//
// To read the package, start with type run in run.go, which names its layers, and then read
// system.go and extension.go.
//
// # The cost of a run
//
// A step or a fault must earn its CPU time. To evaluate one, take the planted bugs that it finds
// first, and search for them again without it. It stays only if general faults then miss some of
// them, or find them much later.
//
// The profile of a run is flat, and cheaper runs hardly find bugs sooner: half of the planted bugs
// fail one of the first runs, and the others wait for rare settings and steps. Profile-guided
// optimization saves nothing, and compiles all dependencies again. To measure a change, run both
// builds at the same time on the same seeds, because even CPU time varies by 30% on a busy machine.
// `ordeal hashes` shows whether both perform the same runs.
package simtest
