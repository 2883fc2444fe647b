// Package daemon runs one node of a cluster, a store or a placement driver (PD) member, as a
// process.
//
// A cluster needs no topology file. Every node is configured with the addresses of the PD members,
// in the same order. Stores register their addresses with PD, and other nodes discover them there.
package daemon
