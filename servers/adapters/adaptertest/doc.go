// Package adaptertest provides a conformance test for adapters. It runs the nodes on loopback and
// checks that the client meets the contract of servers.Client. A verdict about a system is only as
// reliable as its adapter.
//
// The test performs the check of `ordeal test`, which tries each call, and also fails on its
// warnings. It then tests the optional interfaces of the adapter and its client.
//
// If only the subtest "addresses" fails, the servers advertise the addresses on which they listen, and
// thus bypass Ordeal's proxies. Test such servers with -net=namespaces.
package adaptertest
