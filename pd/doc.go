// Package pd implements the placement driver (PD), which manages a cluster of stores. It is modeled
// on TiKV's PD, and has three jobs:
//
//   - It knows which region holds each key, and where that region's replicas are. Clients look them
//     up here.
//   - It allocates the IDs of regions and peers, and the timestamps of transactions.
//   - It repairs regions that have lost a replica, and balances data and leaders over the stores.
//
// Reads and writes go to the stores directly. While PD is down, clients can still use the regions
// that they know, but no region splits or moves, and no transaction begins.
//
// # From a heartbeat to a command
//
// Stores, and the leader of each region, send heartbeats. Package core builds a view of the cluster
// from them. Package schedule inspects that view, and returns operators, which are plans for single
// regions. PD sends the steps of an operator in its responses to the region's heartbeats.
//
// For example, suppose that store 3 of four has failed, and region 7 has peers on stores 1 to 3:
//
//	PD                                      the leader of region 7
//	finds store 3 down, and plans
//	"add s4, then remove s3"
//	                      <- heartbeat      peers on 1, 2, 3
//	add a learner on 4    ->
//	                      <- heartbeat      peers on 1, 2, 3; the learner has caught up
//	promote it            ->
//	                      <- heartbeat      peers on 1, 2, 3, 4
//	remove the peer on 3  ->
//	                      <- heartbeat      peers on 1, 2, 4
//	ends the operator
//
// No command is acknowledged. PD repeats it until a heartbeat shows its effect, so any of these
// messages may be lost. Start reading at handleRegionHeartbeat, and at scheduleTick for the plans.
//
// # Replication
//
// PD consists of one to seven members, which form a Raft group. A [Member] is an actor: it handles
// a batch of events in each call of [Member.Step], and never blocks or reads a clock, so the
// simulator runs the same code as a real node.
//
// Only the leader serves requests, and it decides from memory. All writes of one step form one log
// entry, which the followers apply without interpreting it; [Records] lists the keys. Replicating
// the requests instead would force every member to run the schedulers identically. Heartbeats and
// operators are not replicated, because a new leader receives new heartbeats, and plans again
// whatever is still needed.
//
// The leader's memory is thus ahead of its log, and the leader may even have been deposed. It
// therefore holds each response until its earlier writes are committed, and a quorum has confirmed
// its leadership (outbox.go). The guarantees of PD follow from this one rule. Across crashes and
// elections, no ID is allocated twice, timestamps only increase, a cluster is bootstrapped once,
// and no acknowledged change of a store or a setting is lost. IDs and timestamps are reserved in
// batches, so most requests for them need no write.
//
// # Other work
//
// PD keeps what all nodes must agree on: the [Settings] of the cluster, the safe points of garbage
// collection, and the cluster version, which it raises once every node supports the next one
// (version.go). It also detects deadlocks between transactions.
//
// Members are added and removed one at a time, and only if a reachable majority remains
// (quorum.go). A member that has lost its disk has forgotten its votes, so the others refuse it
// (admission.go). They also detect one that runs on an older copy of its disk (rejoin.go).
//
// PD takes part in the recovery from two disasters. If regions have lost their majority, it decides
// whether the attempt to remove the failed stores commits (recovery.go). If PD has lost its own
// majority, it is rebuilt from a checkpoint that every store keeps (rebuild.go). An empty PD starts
// a new cluster only with the stores that are meant to create it (bootstrap.go).
//
// TiKV's PD runs on etcd. This one uses Ordeal's package raft, so that the simulator can run it.
package pd
