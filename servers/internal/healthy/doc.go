// Package healthy checks what a system must do once it is free of faults, without a model of that
// system.
//
// It declares the system's promise to the check of availability (availability.go), and makes the
// calls that the workloads omit (progress*.go). All replicas must agree (views.go), restarts
// and new members must change nothing (quiet.go), and clients that have left must leave nothing
// behind (leaks.go). The generated operations (operations.go) also run during the faults, where
// they create the state that these checks examine. A [Suite] offers all of this to the harness.
package healthy
