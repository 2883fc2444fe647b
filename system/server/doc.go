// Package server is the network side of a node: clients of TiKV talk to it.
//
// One port serves gRPC and HTTP. A store has the service tikvpb.Tikv with raw or transactional calls, one by one and many on a
// stream; a PD member has pdpb.PD and the part of its HTTP interface that tools use. Both have
// grpc.health.v1. Calls that Ordeal does not have are answered with UNIMPLEMENTED and a sentence. Nodes talk to each
// other elsewhere, in frames of package world/real.
//
// The server runs in the process of its node and hands each call to it, by package system/tikvrpc. It keeps nothing that a client could miss, but
// for one thing: a store that ends a call without an answer leaves open whether a write took effect, and the client is
// told so (UndeterminedResult). TiKV's own Go client sends such a write again, so that it can take effect twice, and a
// compare-and-swap that was applied can look as if it had not been.
package server
