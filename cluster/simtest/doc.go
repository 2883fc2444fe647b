// Package simtest implements harness.System for Ordeal's store. It runs a simulated cluster whose
// knobs are generated from the seed, checks invariants during the run, and adds steps and checks of
// its own.
//
// A run uses one goroutine, and the same configuration in the same binary produces the same trace.
// Package runner distributes runs across worker processes.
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
//  4. Quiet: the cluster must become quiescent, and its replicas must agree. Checks measure its
//     costs, and the steps that need silence or lose data follow.
//  5. Stopped: the log positions of the responses are checked, unless that has been done.
//
// The workload pd has a system of its own, which tests PD without a cluster (pd.go).
//
// To read the package, start with type run in run.go, which names its layers, and then read
// system.go and extension.go.
package simtest
