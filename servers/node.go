package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/network"
	"ordeal/simproc"
	"ordeal/world"
)

// Node describes one node to an adapter.
type Node struct {
	// ID starts at 1. The stores come first, and the helpers follow.
	ID int
	// Name is the display name, such as n1 or the name of a Helper.
	Name string
	// Role is target.RoleStore, except for helpers.
	Role target.Role
	// Service is Helper.Service, and "" for a store.
	Service string
	// NonVoter is set for the stores in Traits.NonVoters.
	NonVoter bool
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

	// adapter is nil for a node that PlanNodes has not returned.
	adapter Adapter
	// state is shared by the copies of the node. It is nil in a literal; see shared.
	state *live.Node
}

// shared returns the state that the copies of the node share. A literal has an empty one.
func (n *Node) shared() *live.Node {
	if n.state == nil {
		return new(live.Run).AddNode()
	}
	return n.state
}

// Up reports whether the node's process is running. A node that is not part of a run counts as up.
func (n *Node) Up() bool {
	up := n.shared().Up
	return up == nil || up()
}

// Note adds a line to the node's log, for a request that Ordeal does not record by itself. It is safe
// for concurrent use.
func (n *Node) Note(text string) {
	if note := n.shared().Note; note != nil {
		note(text)
	}
}

// SetOwnID records the ID that the system itself has assigned to the node, and that its logs use instead
// of Name. The node's log and the report of a failure then show both. It is safe for concurrent use.
func (n *Node) SetOwnID(id string) {
	if old := n.shared().OwnID.Swap(&id); old == nil || *old != id {
		n.Note("the system calls this node " + id)
	}
}

// NoteGroup records the name by which the system's logs and messages call the Raft group of an
// object, such as a stream. A report on the object then includes them. It is safe for concurrent use.
func (n *Node) NoteGroup(object, group string) { n.shared().Run.Groups.Add(object, group) }

// Dial calls Adapter.Dial for a node of a run. It lets a client reach other nodes than its
// own.
func (n *Node) Dial(ctx context.Context) (Client, error) { return n.adapter.Dial(ctx, n) }

// NodeFor returns a copy of n that is attached to net. It is intended for adapter tests.
func NodeFor(n Node, net network.Network) *Node {
	run := &live.Run{Net: net}
	n.state = run.AddNode()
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
func (n *Node) Listen(port int) string { return n.shared().Run.Net.Listen(n.ID, port) }

// Addr returns the host:port that the node advertises and clients dial for the given port. It
// differs from Listen if a fault-injecting proxy is in between.
func (n *Node) Addr(port int) string { return n.shared().Run.Net.Addr(n.ID, port) }

// anyPort stands in for the port where only the host of an address is needed.
const anyPort = 19999

// NodeAt returns the first node of n's cluster whose host occurs in an address, or nil. The address
// may also be a URL or a connection string.
func (n *Node) NodeAt(address string) *Node {
	isSeparator := func(r rune) bool { return r != '.' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for word := range strings.FieldsFuncSeq(address, isSeparator) {
		for _, other := range n.All {
			if host, _ := HostPort(other.Addr(anyPort)); host == word {
				return other
			}
		}
	}
	return nil
}

// Stores returns the nodes that store data.
func (n *Node) Stores() []*Node {
	return slices.DeleteFunc(slices.Clone(n.All), func(m *Node) bool { return m.Role != target.RoleStore })
}

// lastChange returns the latest change of one of the node's settings, and whether there is one.
func (n *Node) lastChange(name string) (live.SettingChange, bool) {
	for _, c := range slices.Backward(n.shared().SettingChanges()) {
		if c.Name == name {
			return c, true
		}
	}
	return live.SettingChange{}, false
}

// Setting returns the current value of one of the node's settings, which may be Default. ok is false if
// the run has no such setting. It is safe for concurrent use. For a setting that is not
// Tunable.Changeable, it is equivalent to Settings.Values.
func (n *Node) Setting(name string) (value string, ok bool) {
	if c, changed := n.lastChange(name); changed {
		return secret.Expand(c.To), true
	}
	value, ok = n.Settings.Values[name]
	return secret.Expand(value), ok
}

// PreviousSetting returns the value that one of the node's settings had before its latest change, for
// a server that needs that value to convert its data. ok is false if the setting has never changed.
func (n *Node) PreviousSetting(name string) (value string, ok bool) {
	c, ok := n.lastChange(name)
	return secret.Expand(c.From), ok
}

// Removals returns how often the node has been removed from the cluster. An adapter can derive a
// new member ID from it, since it grows between Members.Remove and Members.Add.
func (n *Node) Removals() int { return int(n.shared().Member.Removals.Load()) }

// Leader returns the leader according to the latest poll of the LeaderReporter, or nil.
func (n *Node) Leader() *Node {
	return xslices.Find(n.All, func(other *Node) bool { return other.shared().Member.Leads.Load() })
}

// Members returns the stores that belong to the cluster, and n itself if it is a store. These are all of
// Stores, unless the system has Traits.Spares.
func (n *Node) Members() []*Node {
	return slices.DeleteFunc(n.Stores(), func(other *Node) bool { return other.ID != n.ID && other.IsAbsent() })
}

// Voters returns the Members that vote.
func (n *Node) Voters() []*Node {
	return slices.DeleteFunc(n.Members(), func(m *Node) bool { return m.NonVoter })
}

// IsAbsent reports whether the node is a store that has not joined the cluster, or has left it.
func (n *Node) IsAbsent() bool { return n.shared().Member.Absent.Load() }

// ExampleNodes returns the stores and helpers of a cluster that is never started. They have
// loopback addresses, and their directories do not exist.
func ExampleNodes(a Adapter, stores int, settings Settings) []*Node {
	return PlanNodes(a, stores, settings, "/", &live.Run{Net: new(network.NoFaults)})
}

// PlanNodes adds the stores and helpers of a cluster to a run, and returns them in the order of their
// IDs. Their directories are in dir. Only Ordeal can create a run; adapters use ExampleNodes.
func PlanNodes(a Adapter, stores int, settings Settings, dir string, run *live.Run) []*Node {
	var all []*Node
	add := func(name string, role target.Role, service string) {
		all = append(all, &Node{
			ID:       len(all) + 1,
			Name:     name,
			Role:     role,
			Service:  service,
			Dir:      filepath.Join(dir, name),
			Settings: settings,
			adapter:  a,
			state:    run.AddNode(),
		})
	}
	for i := range stores {
		add(fmt.Sprintf("n%d", i+1), target.RoleStore, "" /* service */)
		all[i].NonVoter = slices.Contains(TraitsOf(a).NonVoters, all[i].ID)
	}
	if h, ok := a.(Helpers); ok {
		for _, helper := range h.Helpers(stores) {
			add(helper.Name, helper.Role, helper.Service)
		}
	}
	for _, n := range all {
		n.All = all
	}
	return all
}

// ErrNoRun is the error for a node that is not part of a run in progress, such as one of
// ExampleNodes.
var ErrNoRun = errors.New("the node is not part of a run in progress")

// Resource returns the value of type T that belongs to n's run, such as a proxy that all nodes share.
// The first call in a run creates it, and the end of the run closes it. The error is ErrNoRun or nil.
func Resource[T interface{ Close() }](n *Node, create func() T) (T, error) {
	value, ok := live.FindResource(n.shared().Run.Resources, create)
	if !ok {
		return value, ErrNoRun
	}
	return value, nil
}

// ListenAs returns a listener in the harness's process, and the address at which n reaches it. It is
// for a proxy between n and the node other. The caller must close the listener by the end of the run.
//
// Its connections stall while a partition separates n from other. They also suffer the faults of the
// links between n and the clients.
func (n *Node) ListenAs(other *Node) (listener net.Listener, address string, err error) {
	run := n.shared().Run
	r := run.Resources
	if r == nil {
		return nil, "", ErrNoRun
	}
	port := r.NewProxyPort()
	bind := net.JoinHostPort(simproc.IP(len(n.All)+1), strconv.Itoa(port))
	address = bind
	if !n.Settings.Simulated {
		bind = run.Net.Listen(network.Clients, port)
		address = run.Net.Addr(network.Clients, port)
	}
	listener, err = net.Listen("tcp", bind)
	if err != nil {
		return nil, "", err
	}
	return r.ObeyPartitions(listener, world.NodeID(n.ID), world.NodeID(other.ID)), address, nil
}

// Abort ends the run with err instead of a verdict. An adapter calls it when the test setup is at
// fault rather than the system. Only the first call has an effect.
func (n *Node) Abort(err error) { n.shared().Run.Clients.Abort(err) }
