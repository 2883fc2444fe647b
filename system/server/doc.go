// Package server serves a node's clients with TiKV's protocol.
//
// One port serves gRPC, HTTP, and the frames of package system/client. A store provides the
// tikvpb.Tikv service with the raw or the transactional API, as unary calls and on a BatchCommands
// stream. A PD member provides pdpb.PD and the part of PD's HTTP API that tools use. Both provide
// grpc.health.v1. Unsupported calls fail with UNIMPLEMENTED and an explanation. Traffic between nodes
// uses a separate port; see package world/real.
//
// The server runs in its node's process and passes each call to the node through package
// system/tikvrpc. If a store ends a call without a response, a write may or may not have taken
// effect, and the client receives UndeterminedResult. TiKV's Go client retries such a write, so it
// can take effect twice, and a compare-and-swap that was applied can appear to have failed.
package server
