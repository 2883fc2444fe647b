// Package healthy checks what a system must do once it is free of faults, without a model of that
// system.
//
// Each kind of call must be answered (progress*.go), all replicas must agree (views.go), restarts
// and new members must change nothing (quiet.go), and clients that have left must leave nothing
// behind (leaks.go). The generated operations (operations.go) also run during the faults, where
// they create the state that these checks examine. A [Suite] offers all of this to the harness.
package healthy
