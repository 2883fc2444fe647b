// Package daemon runs one node of a cluster, a store or a placement driver (PD) member, as a
// process.
//
// A cluster needs no topology file. Every node is configured with the addresses of the PD members,
// in the same order. Stores register their addresses with PD, and other nodes discover them there.
//
// [Settings] holds a node's flags, which give its identity, its addresses and its files. All limits
// and timeouts are tunables, which the flag -set changes by name; see [Tunables].
//
// [Run] runs one node with the given Settings. The node listens for other nodes on its peer
// address, and serves clients, the status page and monitoring on its client address. Its data
// directory holds:
//
//	data/          the storage engine
//	identity.json  the node's role and ID, and the highest cluster version that it has learned
//	places.json    the last known PD members, once they have changed; only a cache
//	outdated.json  present only if the node was found to lack writes that it had acknowledged
//	use-anyway     an operator's consent to that loss, which the next start consumes
//	probe          the file that health checks write
//	lock           a lock file with the ID of the process that uses the directory
//
// [StatusClient] queries and diagnoses running nodes, and package local starts a whole cluster of
// processes on one machine.
package daemon
