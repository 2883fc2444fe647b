// Package interop drives Ordeal with the clients that people use for TiKV, unmodified: its Go client, with raw calls and with
// transactions, and go-ycsb.
//
// It is a module of its own, since those clients need an older gRPC than Ordeal. Its tests build the program, start a
// cluster of six processes and talk to that. The versions in go.mod are pinned: newer ones of TiKV's client cannot be had
// as modules, or do not build. Package seaweedfs has an old one.
package interop
