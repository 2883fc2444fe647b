// Package tikvrpc is both ends of TiKV's protocol without gRPC, goroutines or clocks. Packages client and system/server run it on
// real connections, and package cluster/simrpc in simulated runs.
//
// At the client, CallStore makes TiKV's call of a request, and Calls packs calls into the messages of a stream, matches the
// answers, and says what the end of the stream means for each call. At the store, Store executes a call by requests to the
// store's actor, and Encoder packs the answers.
package tikvrpc
