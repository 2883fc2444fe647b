// Package network connects the nodes of a real system on one machine. Each directed link can be
// cut, or can drop, duplicate, reorder or delay packets. There are two implementations: one with a
// network namespace per node, and one with proxies for machines that do not permit namespaces.
//
// With namespaces ([NewNamespaces]), faults apply to the packets of any protocol, and a node
// listens on the address that it advertises. With proxies ([NewProxies]), they apply only to TCP
// streams: a loss becomes a delay, and nothing is duplicated or reordered. [NewPlain] assigns
// loopback addresses and injects no faults.
//
// Faulty links pass through a switch in user space, because netem is missing from many kernels, and
// nftables cannot delay packets.
package network
