package network

import (
	"os/exec"

	"ordeal/world"
)

// Clients is the node ID from which all clients dial. It stands for the harness process.
const Clients = 100

// ClientsMax bounds the clients whose processes have an ID, and thereby links, of their own.
const ClientsMax = 128

// Client returns the ID of the processes of a client, which counts from 0. It is Clients for those from
// ClientsMax on.
func Client(i int) int {
	if i >= ClientsMax {
		return Clients
	}
	return Clients + 1 + i
}

// Network connects clients and nodes, whose IDs range from 1 to 99. It is safe for concurrent use.
type Network interface {
	// Listen returns the host:port that a node binds for one of its ports. Ports are identified by
	// their default number. It allocates resources on first use; Start reports any failure.
	Listen(node, port int) string
	// Addr is like Listen, but returns the address that others dial.
	Addr(node, port int) string
	// Start calls start, which must start c as a process of the node. The process and its
	// descendants run in the node's network.
	Start(node int, c *exec.Cmd, start func() error) error
	// Set sets the behavior of a directed link. The zero Link is healthy.
	Set(from, to int, l world.Link) error
	// Effects returns the cumulative effects of the faults of a directed link.
	Effects(from, to int) world.LinkEffects
	// Close releases the network's addresses, interfaces and threads. Stop the nodes first.
	Close() error
}
