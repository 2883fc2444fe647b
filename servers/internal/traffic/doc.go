// Package traffic records the packets between simulated processes, and turns them into the messages of a
// report.
//
// It recognizes a protocol by the first bytes of a connection, so it needs no help from an adapter, and
// works for any server that embeds the same transport. It decodes HTTP/1, gRPC, and the Raft messages of etcd
// and TinyKV. Of any other protocol, including TLS, it shows the readable text of each packet.
package traffic
