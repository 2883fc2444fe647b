// Package clustertest provides clusters of the built-in store to the tests of other packages.
//
// [Start] runs real nodes and their servers in the test's process. Every node has its own port, so
// clients cannot distinguish it from a cluster of separate machines. [Simulate] adds the nodes to a
// simulation instead, in which a test needs no real time and can inject faults.
package clustertest
