// Package tikvrpc executes the calls of TiKV's protocol on a store. [Store] turns each call into
// requests to the store's actor, and [AppendBatch] packs responses into stream messages.
//
// The package uses no goroutines, clocks or sockets. Package system/server runs it on gRPC, and
// package cluster/simtest/internal/simrpc runs it in simulation. Its client-side counterpart is package
// internal/kv/multiplex.
package tikvrpc
