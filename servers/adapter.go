package servers

import (
	"context"
	"errors"
	"flag"
	"os/exec"

	"ordeal/nemesis/target"
	"ordeal/workloads"
)

// Adapter describes how to start the nodes of a system and connect to them.
//
// An adapter enables further features by implementing optional interfaces such as LeaderReporter,
// Ready, Transfer, Members and Maintenance, and states constant facts through Describer. Every call
// has a context with a deadline and must respect it.
type Adapter interface {
	// Command returns the command that starts a node, initially and after every crash. The node
	// must keep its files in n.Dir, which starts empty and persists across crashes. It must listen
	// on n.Listen and advertise n.Addr. Of Ordeal's environment it inherits only PATH, to which
	// the command's Env adds. Its HOME and TMPDIR name a second directory on the node's disk.
	Command(n *Node) (*exec.Cmd, error)
	// Dial returns a client that sends its requests to this node. It may connect lazily.
	//
	// It is called concurrently, and also while the node is down. A client outlives the node's
	// process, and must reconnect by itself.
	Dial(ctx context.Context, n *Node) (Client, error)
}

// Client sends requests to one node. [workloads.KV] defines the meaning of errors. Each
// optional interface of package workloads that it implements, such as [workloads.Ranges] or
// [workloads.Locks], enables a workload. The client of a system without keys embeds
// [workloads.NoKV].
//
// Each call must return by the deadline of its context. An error must wrap [workloads.ErrNoEffect]
// only if the request can never take effect; otherwise a correct server would be accused.
type Client interface {
	workloads.KV
	// Close releases the client's connections.
	Close()
}

// Redirected is implemented by a client that may send a request to a node other than its own.
// Reports otherwise attribute every response to the client's node. A client that assembles a response
// from several shards implements [workloads.LogPositions] instead.
type Redirected interface {
	// Redirected reports whether the last request went to another node.
	Redirected() bool
}

// Receiver is implemented by a [Redirected] client that knows the other node. Reports otherwise name none.
type Receiver interface {
	// Receiver returns the address or the URL to which the last request has finally gone, or "".
	Receiver() string
}

// Router is implemented by a client that chooses among nodes by itself. A failed request otherwise
// counts against the client's own node.
type Router interface {
	// Asked returns the address of the node that is responsible for the failure of the last request,
	// or "" if no single node is. A node that redirects the client remains responsible, even if it
	// names a node that is down. ok is false for the client's own node.
	Asked() (address string, ok bool)
}

// Gateways is implemented by an adapter whose Dial may return a client of another node than the
// given one, such as a proxy or a fixed primary.
type Gateways interface {
	// Gateway returns the node to which the clients of the store n connect, which may be n.
	Gateway(n *Node) *Node
}

// ErrNotLeader marks an error of Leads or LeadsService that only describes the response of a node that
// does not lead. After any other error, the node's role is unknown.
var ErrNotLeader = errors.New("not the leader")

// LeaderReporter is implemented by an adapter that can report whether a node is the leader. Faults
// can then target the leader.
type LeaderReporter interface {
	// Leads reports whether n considers itself the leader, and returns false with any error. It is
	// polled several times per second, concurrently for all running nodes.
	Leads(ctx context.Context, n *Node) (bool, error)
}

// Ready is implemented by the adapter of a system that serves reads before it is ready. By default,
// a node is ready once a get succeeds.
type Ready interface {
	// Ready returns nil if n can serve clients, and otherwise an error that gives the reason. It is
	// polled at the start of a run and after each restart.
	Ready(ctx context.Context, n *Node) error
}

// Setup is implemented by the adapter of a system that needs a table, topic or user before clients
// start.
type Setup interface {
	// Setup performs the setup through the first node. It is retried from the start of the nodes
	// until it succeeds, and precedes Ready.
	Setup(ctx context.Context, n *Node) error
}

// Flags is implemented by an adapter that defines its own flags. They are not supported in
// simulated time.
type Flags interface {
	// Flags defines the flags in fs, before the command line is parsed.
	Flags(fs *flag.FlagSet)
}

// Transfer is implemented by an adapter that can transfer leadership.
type Transfer interface {
	// Transfer asks from, the last known leader, to hand its leadership to the node to.
	Transfer(ctx context.Context, from, to *Node) error
}

// Helpers is implemented by the adapter of a system with nodes that store no data, such as a
// placement driver.
type Helpers interface {
	// Helpers returns the helper nodes of a cluster with the given number of stores.
	Helpers(stores int) []Helper
}

// Helper describes a node that stores no data.
type Helper struct {
	// Name is the node's name in logs and reports, and the name of its directory.
	Name string
	// Role decides which faults select the node.
	Role target.Role
	// Service is the name that the nodes of one service share, such as "scheduler". Faults of nodes with
	// target.RolePD then use this name and those of the nodes, instead of "pd".
	Service string
	// RunsServer is set if the helper runs the same executable as the stores, and is therefore
	// upgraded with them.
	RunsServer bool
}

// Coordinator is implemented by an adapter with a service whose nodes have target.RolePD and elect a
// leader. Faults can then target that leader. At most one service may report a leader. Schedules call
// its nodes pd, as in "kill pd leader".
type Coordinator interface {
	// LeadsService reports whether the helper n considers itself the leader of its service, and returns
	// false with any error. It is polled several times per second, concurrently for all running helpers
	// with that role, including those of other services.
	LeadsService(ctx context.Context, n *Node) (bool, error)
}

// CoordinatorTransfer is implemented by a Coordinator that can transfer the leadership of its service.
type CoordinatorTransfer interface {
	// TransferService asks from, the last known leader, to hand its leadership to the helper to.
	TransferService(ctx context.Context, from, to *Node) error
}

// Members is implemented by an adapter that can change the cluster's membership through the node
// gateway.
//
// The fault that replaces a member requires at least three stores. Members also lets Ordeal repair
// a node that has lost its disk, and resize a cluster with Traits.Spares.
type Members interface {
	// Remove permanently removes n from the cluster. n may be down. Remove is retried after an
	// error, and must succeed if an earlier attempt took effect. In a sharded system, it must not succeed
	// while n has the only copy of any data.
	Remove(ctx context.Context, gateway, n *Node) error
	// Add adds n as a new member. The node is then started with an empty directory and n.Joins set.
	// Add is retried after an error and must be idempotent, because a duplicate member for the same
	// node would never start.
	Add(ctx context.Context, gateway, n *Node) error
}

// Admitter is implemented by Members whose new member needs further requests once it runs, such as
// its promotion to a voter. Ordeal completes each replacement of such a system in the background,
// and regards the node as not serving until then.
type Admitter interface {
	// Admit makes the running node n a full member. It is retried after an error, and must be
	// idempotent.
	Admit(ctx context.Context, n *Node) error
}

// Maintenance is implemented by an adapter whose nodes accept administrative commands, such as
// compact or snapshot.
type Maintenance interface {
	// AdminCommands returns the names of the commands. The result must not change during a run.
	AdminCommands() []string
	// Do runs one of the commands on n. Faults may crash the node meanwhile, so an error does not
	// fail the run.
	Do(ctx context.Context, n *Node, command string) error
}

// Builder is implemented by the adapter of a system that Ordeal builds from Go source. Such a
// system can also run deterministically in simulated time.
type Builder interface {
	// Programs returns the programs to build, by name. version is the server's version, as in
	// `ordeal test etcd@v3.5.4`, or "" for the default; see GoProgram.Version. Settings holds the
	// paths of the results.
	Programs(version string) (map[string]GoProgram, error)
}

// Inspector is implemented by an adapter that learns about its programs by running them. Each method
// is called once, after the build and outside of the sandbox.
type Inspector interface {
	// Version returns the version of the server, or "" if it is unknown. built is the version of
	// its source, if it was built from source.
	Version(s Settings, built string) (string, error)
	// Operations returns the operations that a client program declares, or nil.
	Operations(s Settings) ([]string, error)
}

// Server is the name of the program whose path is Settings.Bin.
const Server = ""

// As returns the adapter's implementation of the optional interface I. An adapter whose features
// depend on its configuration can provide Setup, LeaderReporter, Transfer, Members, Maintenance,
// Shards, Coordinator, CoordinatorTransfer, Generated, Views and harness.Isolated through a method
// Unwrap() []any. Its own methods take precedence.
func As[I any](a Adapter) (I, bool) { return target.As[I](target.With(nil, a)) }
