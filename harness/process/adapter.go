package process

import (
	"context"
	"flag"
	"os/exec"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Adapter is what has to be known of a system to try it.
//
// More that an adapter can tell or do are methods of the interfaces below: Leads, Ready, Reads, Transfer, Members and
// Maintenance. They are found when they are there. All calls have a deadline in their context and must keep it.
type Adapter interface {
	// Command returns the command that starts a node: the first time and after every crash. The node's files belong in
	// n.Dir, which is empty at first and is kept over crashes. It listens on n.Listen, and tells others n.Addr.
	Command(n *Node) (*exec.Cmd, error)
	// Dial returns a client that asks this node, whatever the others do. It need not connect yet.
	Dial(ctx context.Context, n *Node) (Client, error)
}

// Client sends requests to one node. [workloads.KV] specifies what its errors must mean. Each
// optional interface of package workloads that it implements, such as [workloads.Ranges] or
// [workloads.Locks], enables a workload.
type Client interface {
	workloads.KV
	Close()
}

// Leads is an adapter that can tell whether a node leads. Faults then go for the leader.
type Leads interface {
	Leads(ctx context.Context, n *Node) (bool, error)
}

// Ready is an adapter of a system that answers reads before it is ready. Without it a node is ready when a get succeeds.
type Ready interface {
	Ready(ctx context.Context, n *Node) error
}

// Setup is an adapter of a system that needs a table, a topic or a user before clients start.
type Setup interface {
	// Setup makes it by asking the first node. It is called from the start of the nodes until it succeeds, and before Ready.
	Setup(ctx context.Context, n *Node) error
}

// Flags is an adapter with flags of its own. They don't reach it in simulated time.
type Flags interface {
	Flags(fs *flag.FlagSet)
}

// FlagChecker is an adapter that finds mistakes in its flags before anything starts.
type FlagChecker interface{ CheckFlags() error }

// Reads is an adapter of a system with several ways to read. Settings.Read has the name of one, or "" for the usual one.
type Reads interface {
	// Reads returns the names, each with a line that says what it promises.
	Reads() []Read
}

// Read is a way to read.
type Read struct{ Name, About string }

// Transfer is an adapter that can have a leader hand over.
type Transfer interface {
	Transfer(ctx context.Context, from, to *Node) error
}

// Helpers is an adapter of a system with nodes that keep no data, such as those that decide where data are kept.
type Helpers interface {
	// Helpers returns those that a cluster with so many stores has.
	Helpers(stores int) []Helper
}

// Helper is such a node.
type Helper struct {
	Name string
	Role nemesis.Role
}

// Native is an adapter of a system whose nodes speak the messages of package world. Its clients are procs that call them,
// beside those of Dial, which must succeed without a connection and may ask any node.
type Native interface {
	// Reach says where each is called, by Room.Reach, before any has started.
	Reach(nodes []*Node, room *harness.Testbed)
	Client(p world.Proc, i int) workloads.KV
}

// Capabilities is an adapter with powers of package nemesis that this one has no word for, such as splits. What it shares with
// the trial needs a lock.
type Capabilities interface {
	Powers() []any
}

// Pace is an adapter that says how long it usually takes at most until a system without its leader serves again. Faults
// last and follow each other to match. Without it that is 2 s.
type Pace interface {
	ElectionMax() time.Duration
}

// Members is an adapter that can change who belongs to the cluster, by asking the node via.
type Members interface {
	// Remove takes n out for good.
	Remove(ctx context.Context, via, n *Node) error
	// Add lets n in as a new member. It is started after that, with an empty folder and n.Joins set. After an error Add is
	// called again, although the member may be there: a second one for the same node would never start.
	Add(ctx context.Context, via, n *Node) error
}

// Maintenance is an adapter whose nodes take commands that operators give now and then, such as compact or snapshot.
type Maintenance interface {
	AdminCommands() []string
	Do(ctx context.Context, n *Node, command string) error
}

// Versions is an adapter of a system that is written in Go, whose program can be fetched and built: `ordeal test
// etcd@v3.5.4`. It can run in simulated time, too, where a seed is a run.
type Versions interface {
	// Newest is the version that is taken if none is named.
	Newest() string
	// Program says where the program of a version comes from.
	Program(version string) (GoProgram, error)
}
