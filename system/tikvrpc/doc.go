// Package tikvrpc executes the calls of TiKV's protocol on a store. Store turns each call into
// requests to the store's actor, and Encoder packs responses into the messages of a stream.
//
// The package has no goroutines, clocks or sockets. Package system/server runs it on gRPC, and
// package cluster/simrpc in simulated runs. Its counterpart at the client is package
// system/kvclient/multiplex.
package tikvrpc
