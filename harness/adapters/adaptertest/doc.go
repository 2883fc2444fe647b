// Package adaptertest provides a conformance test for adapters. It runs the nodes on plain loopback
// and checks that the client meets the contract of process.Client. A verdict about a system is only
// as reliable as its adapter.
package adaptertest
