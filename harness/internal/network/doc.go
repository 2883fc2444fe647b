// Package network joins the nodes of a real system on one machine, so that each directed link between two of them can be
// cut, made to lose, repeat, reorder or delay. There are two kinds: one with a network namespace for each node, and one
// of proxies for machines that allow no namespaces.
package network
