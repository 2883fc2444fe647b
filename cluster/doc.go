// Package cluster runs a complete cluster, PD and stores, in a world, and provides the means to
// inspect it, inject faults and connect clients. A simulated cluster is a target for package
// nemesis.
//
// [Sim] is a cluster in a simulated world. It reads each store's state directly from the actor,
// without messages, so inspecting the cluster does not affect the run. [Real] runs the same actors
// in a real world, in one process, with loopback sockets and directories.
package cluster
