// Package network connects the nodes of a real system on one machine. Each directed link can be
// cut, or can drop, duplicate, reorder or delay packets. There are two implementations: one with a
// network namespace per node, and one with proxies for machines that do not permit namespaces.
package network
