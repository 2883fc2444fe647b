// Package system is the key-value store that Ordeal tests: a sharded, replicated database with
// TiKV's design and protocol. This package has no code. Its subdirectories hold the stores and
// their clients, and packages pd and raft hold the placement driver and the Raft groups.
//
// # The cluster
//
// The keys are divided into ranges, called regions. Each region is a Raft group, whose replicas are
// on different stores, and each store has replicas of many regions. The placement driver (PD) knows
// where the regions are, allocates IDs and timestamps, and moves replicas to balance and repair the
// cluster. It is not on the path of the data:
//
//	client ---- which store leads the region of this key? ----> PD
//	   |                                                        ^  |
//	   | get, put                                    heartbeats |  | commands
//	   v                                                        |  v
//	store 1 <----------------- Raft ----------------> stores 2, 3, ...
//
// Regions split, merge, change their members and change their leaders while they serve requests.
// Those changes are where such systems go wrong, and so are what Ordeal's faults aim at.
//
// # Example
//
// With a cluster that `ordeal up` has started:
//
//	c, err := client.New([]string{"127.0.0.1:7401"}, client.Options{})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	err = c.Put(ctx, []byte("a"), []byte("1"))
//
// That put passes through these packages:
//
//  1. client is the client for applications. It adds goroutines, contexts and gRPC to kvclient,
//     which finds the leader of the key's region in its cache or at PD. If the region has changed,
//     the store's error corrects the cache, and the client tries again.
//  2. server receives the call, within a budget of memory. tikvrpc turns it into a request to the
//     store.
//  3. store proposes the write, and responds once it has applied the committed entry. It also
//     applies splits (store/split_apply.go), merges and membership changes.
//
// # Guarantees
//
// Operations on single keys are linearizable. A write has one of three outcomes: it took effect
// once, it had no effect and never will, or its outcome is unknown. The client retries a write only
// in the second case, so a history can be checked without allowing for duplicates.
//
// A cluster serves either this raw API or transactions with snapshot isolation. A client
// coordinates its own transaction: it locks all the keys, and then commits one of them, which
// decides the outcome. Any client that meets a remaining lock can finish the transaction from that
// key, so no coordinator has to survive. Package mvcc explains the protocol and its records.
//
// Two packages serve operators. Package backup copies a range of keys to files and back,
// and package recovery makes the regions that have lost their majority serve again.
//
// # Why it is divided this way
//
// A simulated run can find bugs only in the code that it runs. All decisions are therefore made in
// packages that start no goroutines, and use no clocks or sockets except through package
// world. Only client and server, which carry calls over gRPC, cannot be simulated. Tests run
// those as real processes, and the module in interop runs TiKV's own client against them.
package system
