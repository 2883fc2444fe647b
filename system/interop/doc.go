// Package interop tests Ordeal with unmodified TiKV clients: client-go, with both the raw and the
// transactional API, and go-ycsb.
//
// It is a separate module because those clients need an older gRPC than Ordeal. The tests build the
// ordeal binary and run against a cluster of six processes. client-go is pinned to October
// 2025, since go-ycsb does not build with that of August 2026, whose Get returns another type. That
// version determines those of kvproto and of the clients of PD and etcd. Command clientgo covers the
// newer client-go, and package seaweedfs an older one.
//
// Only Go clients are run. The store's responses were also compared with the source of TiKV
// (8e964719db), and with the errors that its Rust (e53837d) and Java (c12047a026) clients retry.
//
// # The integration tests of client-go
//
// The directory integration_tests of client-go (August 2026) runs against the store with
// -with-tikv, each test on a new cluster of "ordeal up -api=txn". These tests fail:
//
//   - TestSharedLock needs shared locks.
//   - TestPipelinedMemDB and one case of TestSnapshotFail need pipelined writes.
//   - One case of TestGCWithTiKVSuite needs keyspaces.
//   - One case of TestAsyncCommit sets a timeout of 5 µs, and needs pd.replicas=1.
//   - One case of TestAPI, of the raw API, needs TTLs.
//
// Two more assume a single new store. TestSnapshot needs the leader on store 1, so run it first,
// after removing the scheduler balance-leader and transferring the leader. TestScan is flaky,
// because its last scan ignores locks, and so races with the commit of secondary keys.
package interop
