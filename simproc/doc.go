// Package simproc runs unmodified Go programs as processes whose time, network, disks, randomness
// and scheduling are determined by a seed. The same seed produces the same run, packet by packet.
//
// Package toolchain builds the programs with a modified Go runtime that executes in turns. A
// [World] schedules the turns, delivers packets between nodes, and injects link and node faults. A
// turn covers the minimum packet latency, one millisecond of simulated time by default. Processes
// cannot affect each other within a turn, so all runnable processes can execute it in parallel.
package simproc
