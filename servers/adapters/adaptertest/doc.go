// Package adaptertest provides a conformance test for adapters. It runs the nodes on loopback and
// checks that the client meets the contract of servers.Client. A verdict about a system is only as
// reliable as its adapter.
//
// The test performs the check of `ordeal test`, which tries each call, and also fails on its
// warnings. It then tests the optional interfaces of the adapter and its client.
package adaptertest
