// Package simtest implements harness.System for Ordeal's store. It runs a simulated cluster whose
// knobs are generated from the seed, checks invariants during the run, and adds steps and checks of
// its own.
//
// A run uses one goroutine, and the same configuration in the same binary produces the same trace.
// Package runner distributes runs across worker processes.
//
// # The course of a run
//
// The harness drives a run, and performs the steps and checks that system.Extend lists:
//
//  1. The seed selects the cluster's shape, the knobs (package knobs) and the plan, which consists
//     of a fault schedule and of steps (package steps). The cluster bootstraps.
//  2. The workload runs under faults. Meanwhile, an observer checks the invariants of package
//     invariants, and steps make generated calls (package apiclient) and collect garbage.
//  3. The faults heal. Every region must then serve requests within a time limit.
//  4. The history is checked. The cluster must become quiescent, and its replicas must agree.
//  5. Phases measure the quiescent cluster (phases.go), and the remaining steps disturb it, one
//     after another.
//
// To read the package, start with type run in run.go, which names its layers, and then read
// system.go and extension.go.
package simtest
