package process

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"time"

	"ordeal/harness/internal/network"
	"ordeal/nemesis"
)

// Node is a machine as an adapter sees it.
type Node struct {
	// ID counts from 1. Name is for people: n1, or what Helper says.
	ID   int
	Name string
	// Role is nemesis.RoleStore, but for helpers.
	Role nemesis.Role
	// Dir is the folder for the node's data, an absolute path.
	Dir string
	// All are the nodes that the cluster begins with, by id, this one among them.
	All []*Node
	// Joins says that the node is not one of those that found the cluster: it was let into one that runs.
	Joins    bool
	Settings Settings

	net network.Network
	up  func() bool
}

// Up says whether the node's process runs.
func (n *Node) Up() bool { return n.up == nil || n.up() }

// NodeFor returns the node with a network, for tests of adapters.
func NodeFor(n Node, net network.Network) *Node {
	n.net = net
	return &n
}

// Settings are what the command line says about the system.
type Settings struct {
	// Bin is the path of the system's program, "" if none was given and the adapter can't fetch one.
	Bin string
	// Args are more arguments for each node.
	Args []string
	// Read is one of the adapter's ways to read, or "".
	Read string
}

// Program returns Bin, or else the path of the named program in PATH. If there is neither, the
// error includes hint, which explains how to get the program.
func (s Settings) Program(name, hint string) (string, error) {
	if s.Bin != "" {
		return s.Bin, nil
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("there is no %s in PATH: %s, or give its path with -bin", name, hint)
	}
	return path, nil
}

// HostPort splits an address that Listen or Addr returned.
func HostPort(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr) // a network's addresses have both
	return host, port
}

// Listen returns the address, host:port, that the node binds for a port that it usually has under this number.
func (n *Node) Listen(port int) string { return n.net.Listen(n.ID, port) }

// Addr returns the address, host:port, under which others reach that port: what the node advertises, and what clients
// dial. It may differ from that of Listen: something that can be cut may stand between them.
func (n *Node) Addr(port int) string { return n.net.Addr(n.ID, port) }

// Stores are the nodes that keep data.
func (n *Node) Stores() (all []*Node) {
	for _, m := range n.All {
		if m.Role == nemesis.RoleStore {
			all = append(all, m)
		}
	}
	return all
}

// askMax is how long a node may take to say something about itself, such as whether it leads.
const askMax = 500 * time.Millisecond

// asked calls f with the deadline of a question.
func asked(f func(context.Context) error) error { return within(askMax, f) }

// askNode calls a method of an adapter for a node, with the deadline of a question.
func askNode[T any](method func(context.Context, *Node) (T, error), n *Node) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askMax)
	defer cancel()
	return method(ctx, n)
}
