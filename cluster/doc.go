// Package cluster describes a complete cluster, PD and stores, runs it in the real world, and
// connects workloads to it. Package cluster/sim runs the same actors in a simulated world.
//
// [Config] describes a cluster of either kind. [Real] runs all nodes in this process, with loopback
// sockets and directories. [SingleNode] runs one node of a cluster of processes, and [Remote]
// inspects such a cluster through requests. [KV] and [TxnKV] adapt a client to package workloads.
package cluster
