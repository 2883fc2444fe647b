// Package cluster describes a complete cluster, PD and stores, and creates its nodes. It is part of
// a node in production, and so depends on no test code.
//
// [Config] describes a real or a simulated cluster, and [SingleNode] runs one node of a cluster of
// processes. Package live runs a whole real cluster, and package sim a simulated one.
package cluster
