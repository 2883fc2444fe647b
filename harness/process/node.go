package process

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/network"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// Node describes one node to an adapter.
type Node struct {
	// ID starts at 1. The stores come first, and the helpers follow.
	ID int
	// Name is the display name, such as n1 or the name of a Helper.
	Name string
	// Role is nemesis.RoleStore, except for helpers.
	Role nemesis.Role
	// Service is Helper.Service, and "" for a store.
	Service string
	// Dir is the absolute path of the node's data directory.
	Dir string
	// All lists the cluster's initial nodes in ID order, including this one.
	All []*Node
	// Joins is set if the node joins a running cluster instead of bootstrapping a new one.
	Joins bool
	// Settings includes the values that the run's seed has chosen. Adapter.Command sees those of the
	// node's next start instead, which differ after an upgrade or a change of settings. Other methods
	// must read a changeable setting with Node.Setting.
	Settings Settings
	// Workload is the name of the run's main workload, or "" if clients may use any interface.
	Workload string

	// adapter is nil for a node that no System runs.
	adapter Adapter
	// net assigns the node's addresses.
	net network.Network
	// up is nil for a node that no System runs, which counts as up.
	up func() bool
	// member is shared by the copies of the node. It is nil for a node that no System has planned.
	member *membership
	// past is nil for a node that no System runs.
	past func() Past
	// note is nil for a node that no System runs.
	note func(text string)
	// poller holds the client that PollClient keeps. It is nil for a node that no System runs.
	poller *atomic.Pointer[Client]
	// changes is shared by the copies of the node; see reconfigure.go. It is nil for a node that no
	// System runs.
	changes *atomic.Pointer[[]settingChange]
	// ownID is shared by the copies of the node; see SetOwnID. It is nil for a node that no System runs.
	ownID *atomic.Pointer[string]
	// runsServer is set if the node's executable is Settings.Bin.
	runsServer bool
	// clients is shared by the nodes of a run.
	clients *clientProcesses
	// resources is shared by the nodes of a run. It is nil for a node that no System runs.
	resources *resources
}

// Up reports whether the node's process is running.
func (n *Node) Up() bool { return n.up == nil || n.up() }

// SetOwnID records the ID that the system itself has assigned to the node, and that its logs use instead
// of Name. The node's log and the report of a failure then show both. It is safe for concurrent use.
func (n *Node) SetOwnID(id string) {
	if n.ownID == nil {
		return
	}
	if old := n.ownID.Swap(&id); old == nil || *old != id {
		n.Note("the system calls this node " + id)
	}
}

// describeOwnIDs returns a reason that lists the arguments of SetOwnID, or "" if there are none.
func describeOwnIDs(nodes []*machine) string {
	known := xslices.Filter(nodes, func(m *machine) bool { return m.ownID.Load() != nil })
	if len(known) == 0 {
		return ""
	}
	describe := func(m *machine) string { return m.Name + " is " + *m.ownID.Load() }
	return harness.OwnIDsPrefix + xslices.Join(known, ", ", describe)
}

// Dial calls Adapter.Dial for a node that a System runs. It lets a client reach other nodes than its
// own.
func (n *Node) Dial(ctx context.Context) (Client, error) { return n.adapter.Dial(ctx, n) }

// NodeFor returns a copy of n that is attached to net. It is intended for adapter tests.
func NodeFor(n Node, net network.Network) *Node {
	n.net = net
	n.clients = new(clientProcesses)
	return &n
}

// Settings holds the system's configuration from the command line.
type Settings struct {
	// Bin is the path of the system's executable, or "" if none was given and the adapter cannot
	// fetch one.
	Bin string
	// Programs holds the paths of the other programs of a Builder, by name.
	Programs map[string]string
	// Failpoints lists the failpoints that are compiled into the server.
	Failpoints []string `json:",omitempty"`
	// Operations is the result of Inspector.Operations.
	Operations []string `json:",omitempty"`
	// Simulated is set if the nodes run in simulated time.
	Simulated bool
	// Args holds additional arguments for each node.
	Args []string
	// Read is one of the adapter's read modes, or "" for the default.
	Read string
	// Tunables holds the settings that each seed chooses.
	Tunables []Tunable
	// Values holds the choices of the current run, by Tunable.Name. A value may be Default.
	Values map[string]string
}

// HostPort splits an address that Listen or Addr returned.
func HostPort(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr) // addresses of a Network are always valid
	return host, port
}

// Listen returns the host:port that the node must bind for the port with the given default number.
//
// Nodes may share a machine's network, so a server must bind this address and not a wildcard. With
// n.Listen(2379), for example, the result may be 10.9.0.1:2379 or 127.83.1.1:2379.
func (n *Node) Listen(port int) string { return n.net.Listen(n.ID, port) }

// Addr returns the host:port that the node advertises and clients dial for the given port. It
// differs from Listen if a fault-injecting proxy is in between.
func (n *Node) Addr(port int) string { return n.net.Addr(n.ID, port) }

// Stores returns the nodes that store data.
func (n *Node) Stores() []*Node {
	return slices.DeleteFunc(slices.Clone(n.All), func(m *Node) bool { return m.Role != nemesis.RoleStore })
}

// queryTimeout is the timeout for a status query, such as whether a node is the leader.
const queryTimeout = 500 * time.Millisecond

// queryNode calls an adapter's method for a node, with the timeout of a status query.
func queryNode[T any](method func(context.Context, *Node) (T, error), n *Node) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	return method(ctx, n)
}
