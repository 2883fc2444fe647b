package network

import "ordeal/world"

// Clients is the id of the place from which all clients dial: the process of the trial itself.
const Clients = 100

// Network joins nodes, which have ids from 1 to 99, and clients. It is safe for concurrent use.
type Network interface {
	// Listen returns the address, host:port, that a node binds for one of its ports; Addr is what others dial. Ports are
	// known by their usual number. Both open what is needed on the first call; if that fails, Start says so.
	Listen(node, port int) string
	Addr(node, port int) string
	// Start calls start, which starts a process of the node and returns its id. That process, and those that it starts,
	// are then in the node's network.
	Start(node int, start func() (pid int, err error)) error
	// Set says how a directed link behaves from now on. The zero Link is a good one.
	Set(from, to int, l world.Link) error
	// Done counts what was done to links so far: the evidence of faults.
	Done() world.LinkEffects
	Close() error
}

// Options say what kind of network is wanted.
type Options struct {
	// Nodes is how many there are at the start. More may come.
	Nodes int
	// Proxies is set where the machine allows no namespaces: it takes none of the rights that a cell has.
	Proxies bool
}
