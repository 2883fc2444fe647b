// Package process runs a real system as Linux processes on one machine and injects faults into each
// node's network, disk and clock. All processes and their data are cleaned up when the run ends,
// even if it is killed. The package is independent of any system: an [Adapter] supplies the command
// that starts a node, and a client.
//
// It builds on five internal packages: build compiles Go servers, sandbox contains and cleans up
// the processes, network connects them, disk drops unsynced writes, and clock moves their wall
// clocks.
package process
