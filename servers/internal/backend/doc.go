// Package backend starts a node's process, and injects faults into its disk and its clock. [Local]
// does so on this machine, and package simulated implements the same interface in a simulation.
package backend
