package spec

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/checker/txn"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/servers"
)

// Protocol is a client that a file can select.
type Protocol struct {
	// name is the value of the key protocol that selects the client.
	name string
	// reads lists the client's read modes.
	reads []servers.Read
	// verbatim, unless it is nil, reports whether the value of a key is left unexpanded.
	verbatim func(key string) bool
	// keys is a struct with all keys of the client in the file.
	keys reflect.Type
	// dial returns a client of address. keys is the client's mapping, with its templates expanded.
	dial func(address string, keys *yaml.Node) (servers.Client, error)
	// defaults is the YAML text whose keys are added to a file that lacks them, or "".
	defaults string
	// variables holds the variables that the protocol adds to templates, by name.
	variables map[string]func(*servers.Node) (string, error)
	// escape is the argument of Escaping, or nil.
	escape func(key string) string
}

// NewProtocol returns the protocol with the given name and constructor, which must not perform I/O.
// The fields of O, by their yaml tags, are further keys of the client in the file. reads lists the
// valid values of its key read, which the flag -read-mode overrides.
//
// A client can implement servers.Setup, servers.Ready and harness.Isolated. With admin: true, the
// adapter also uses servers.LeaderReporter, servers.Transfer, servers.Maintenance, servers.Views
// and servers.Generated. It calls each method on a new client of the method's first node, and then
// closes that client, so a generator needs connections of its own.
//
// The client of a sharded system implements servers.Shards, and [Coordinated] if a service has a leader.
// Neither needs admin: true. Sharding is called once, on a client of a node that never starts, and its
// zero result means that the client's options describe a system without shards.
func NewProtocol[O any, C servers.Client](
	name string, newClient func(address string, options O) (C, error), reads ...servers.Read,
) Protocol {
	type keys struct {
		Common  client `yaml:",inline"`
		Options O      `yaml:",inline"`
	}
	dial := func(address string, node *yaml.Node) (servers.Client, error) {
		var k keys
		if err := node.Decode(&k); err != nil {
			return nil, err
		}
		c, err := newClient(address, k.Options)
		if err != nil {
			return nil, errorAt(node.Line, "client: %v", err)
		}
		return c, nil
	}
	return Protocol{name: name, reads: reads, keys: reflect.TypeFor[keys](), dial: dial}
}

// Verbatim returns a protocol that does not expand the given options, because the client has its
// own templates. Without arguments, it expands no option.
func (p Protocol) Verbatim(keys ...string) Protocol {
	p.verbatim = func(key string) bool { return len(keys) == 0 || slices.Contains(keys, key) }
	return p
}

// Escaping returns p for a client that sends each key as escape returns it. The slot of a key is then that
// of its escaped form. The bounds of ranges are not converted, because escapes may change their order.
func (p Protocol) Escaping(escape func(key string) string) Protocol {
	p.escape = escape
	return p
}

// serverKey returns a workload's key as the server receives it. "" stands for no key, and stays empty.
func (p Protocol) serverKey(key string) string {
	if p.escape == nil || key == "" {
		return key
	}
	return p.escape(key)
}

// Uses reports whether the file selects the given protocol.
func (a *Adapter) Uses(p Protocol) bool { return a.protocol.name == p.name }

// client holds the keys that all clients have.
type client struct {
	// Protocol selects the built-in client.
	//
	// Example: etcd
	Protocol string `yaml:"protocol" jsonschema:"required"`
	// Port is the port on which each node serves clients. It is short for `address: $HOST:PORT`, or with
	// `not_leader` for the list of all nodes. A built-in client needs either `port` or `address`.
	//
	// Example: 2379
	Port string `yaml:"port"`
	// Address is the address of the client's node. For `sql`, it is a connection string. For
	// `http`, it may be a list with commas, which the client tries in turn while the responses
	// match `no_effect`. It begins with its own node.
	//
	// Example: $HOST:8080,${others $HOST:8080}
	Address template `yaml:"address"`
	// Admin lets Ordeal use the protocol's administrative calls too: to find or move the leader, to
	// run maintenance, and to compare replicas. It is off by default because a compatible server
	// may lack those calls. The `http` client, a `redis` client with its own commands and the
	// `kubernetes` dialect have none.
	//
	// Example: true
	Admin bool `yaml:"admin"`
}

// parseClient validates the client, and adds the optional interfaces that the file enables. A
// client with the key protocol is one of the stock clients in protocols. Any other is a client
// program.
func (a loader) parseClient(protocols []Protocol) error {
	node := &a.file.Client
	if node.Kind != yaml.MappingNode {
		return errorAt(node.Line, "want keys and values, such as {protocol: etcd, port: 2379}")
	}
	if !hasKey(node, "protocol") {
		return a.parseClientProgram(node)
	}
	if err := node.Decode(&a.client); err != nil {
		return err
	}
	if err := a.parseProtocol(node, protocols); err != nil {
		return err
	}
	if err := a.parseAddress(node); err != nil {
		return err
	}
	return a.addClientInterfaces(node)
}

// parseProtocol sets a.protocol, and validates the keys and the read mode of the client's mapping
// against it.
func (a loader) parseProtocol(node *yaml.Node, protocols []Protocol) (err error) {
	protocolName := func(p Protocol) string { return p.name }
	a.protocol, err = choose(child(node, "protocol"), "protocol", protocols, protocolName)
	if err != nil {
		return err
	}
	if err := checkKeys(node, a.protocol.keys); err != nil {
		return err
	}
	if hasKey(node, "read") {
		readName := func(r servers.Read) string { return r.Name }
		_, err = choose(child(node, "read"), "read mode", a.protocol.reads, readName)
	}
	return err
}

// parseAddress validates the keys port and address, and converts a port to an address.
func (a loader) parseAddress(node *yaml.Node) error {
	c := &a.client
	if (c.Port == "") == (c.Address.text == "") {
		return errorAt(node.Line, "the client needs either port or address")
	}
	if c.Port == "" {
		return nil
	}
	line := child(node, "port").Line
	if _, err := parsePort(c.Port); err != nil {
		return errorAt(line, "%v", err)
	}
	c.Address = template{text: "$HOST:" + c.Port, line: line}
	if hasKey(node, "not_leader") {
		c.Address.text += ",${others $HOST:" + c.Port + "}"
	}
	return nil
}

// addClientInterfaces adds the optional interfaces that the stock client provides.
func (a loader) addClientInterfaces(node *yaml.Node) error {
	// Constructors perform no I/O, so a client of a node that never starts validates the options
	// and shows which optional interfaces the client has.
	example, err := a.Dial(context.Background(), a.exampleNodes()[0])
	if err != nil {
		return err
	}
	defer example.Close()

	if isolated, ok := example.(harness.Isolated); ok {
		// The wrapper hides the client's other methods from servers.As.
		a.parts = append(a.parts, struct{ harness.Isolated }{isolated})
	}
	forward[servers.Setup](a.Adapter, example, setup{a.Adapter})
	if _, ok := example.(Coordinated); ok {
		a.parts = append(a.parts, stockCoordinator{a.Adapter})
	}
	if shards, ok := example.(servers.Shards); ok {
		a.addStockShards(shards.Sharding())
	}
	if !a.client.Admin {
		return nil
	}

	before := len(a.parts)
	forward[servers.LeaderReporter](a.Adapter, example, leader{a.Adapter})
	forward[servers.Transfer](a.Adapter, example, transfer{a.Adapter})
	forward[servers.Views](a.Adapter, example, views{a.Adapter})
	forward[servers.Generated](a.Adapter, example, generated{a.Adapter})
	forward[servers.Maintenance](a.Adapter, example, maintenance{a: a.Adapter, example: example})
	if len(a.parts) == before {
		return errorAt(child(node, "admin").Line,
			"this client has no administrative calls: remove admin, and use the key leader")
	}
	return nil
}

// choose returns the choice whose name is the value of node. Otherwise the error lists the valid
// names. kind is the noun for a choice in that error.
func choose[T any](node *yaml.Node, kind string, choices []T, name func(T) string) (none T, err error) {
	var valid []string
	for _, choice := range choices {
		if name(choice) == node.Value {
			return choice, nil
		}
		valid = append(valid, name(choice))
	}
	return none, errorAt(node.Line, "unknown %s %q %s", kind, node.Value, phrase.Suggest(node.Value, valid))
}

// readModes returns the client's read modes, without those that its other keys rule out.
func (a loader) readModes() []servers.Read {
	n := a.exampleNodes()[0]
	return slices.DeleteFunc(slices.Clone(a.protocol.reads), func(r servers.Read) bool {
		n.Settings.Read = r.Name
		// The protocol's constructor rejects a mode that is ruled out.
		err := servers.WithClient(context.Background(), a.Adapter, n, func(servers.Client) error { return nil })
		return err != nil
	})
}

// clientProgram describes a client that is a separate program; see package program.
type clientProgram struct {
	// Build names the Go package of a client program, in the same form as the server's `build`. A
	// client program needs either `build` or `run`.
	//
	// Example: ./testclient
	Build *build `yaml:"build"`
	// Run is the command of a client program in any language. The test then runs in real time.
	//
	// Example: python3 client.py $HOST:8080
	Run template `yaml:"run"`
	// Args lists arguments for the program. Each item stays one argument, even if it contains
	// spaces.
	//
	// Example: ["$HOST:8080,${others $HOST:8080}"]
	Args []template `yaml:"args"`
	// Isolation is the level that the program's transactions must have. It takes the same levels as
	// the flag -consistency, which overrides it.
	//
	// Default: strict-serializable
	// Example: snapshot-isolation
	Isolation string `yaml:"isolation"`
	// Reached names states of the program that runs should reach, each with a regular expression
	// for a line of its standard error. Ordeal counts the matches of the workload's clients, and
	// reports them with the states of the server.
	//
	// Example: {redirect followed: "MOVED|ASK"}
	Reached map[string]string `yaml:"reached"`
}

// isolation is the level that the file declares for a client program.
type isolation txn.Level

// Isolation implements harness.Isolated.
func (i isolation) Isolation() txn.Level { return txn.Level(i) }

// clientName is the name of the client program among the programs to build.
const clientName = "client"

// parseClientProgram validates a client that has no key protocol. It sets a.clientProgram, and adds
// the client to the programs to build if it has the key build.
func (a loader) parseClientProgram(node *yaml.Node) error {
	p := new(clientProgram)
	if hasKey(node, "run") == hasKey(node, "build") {
		return errorAt(node.Line, "the client needs either protocol, or one of run and build for a client program")
	}
	if err := decode(node, p); err != nil {
		return err
	}
	a.clientProgram = p
	if p.Build != nil {
		if err := a.addProgram(clientName, "", *p.Build, child(node, "build").Line); err != nil {
			return err
		}
	}
	var m mistakes
	if hasKey(node, "isolation") {
		level, err := txn.ParseLevel(p.Isolation)
		m.require(err == nil, child(node, "isolation"), "%v", err)
		a.parts = append(a.parts, isolation(level))
	}
	a.clientMilestones = parseReached(node, p.Reached, &m)
	_, err := a.clientCommand(a.exampleNodes()[0])
	return errors.Join(append(m, err)...)
}

// clientCommand returns the command of the client program, which runs in the file's directory. The
// error is for a template that cannot be expanded.
func (a *Adapter) clientCommand(n *servers.Node) (cmd *exec.Cmd, err error) {
	in := a.newScope(n)
	p := a.clientProgram
	if p.Build != nil {
		cmd = exec.Command(n.Settings.Programs[clientName])
	} else {
		cmd, err = in.newCommand(p.Run)
		if err != nil {
			return nil, err
		}
	}
	for _, arg := range p.Args {
		cmd.Args = append(cmd.Args, in.expand(arg))
	}
	cmd.Dir = a.dir
	return cmd, *in.errs
}

// Dial implements servers.Adapter. For a stock client, it expands the client's scalar keys for n,
// and replaces the key read if -read-mode is set. It does not connect to the node.
func (a *Adapter) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	if a.clientProgram != nil {
		command := func() *exec.Cmd {
			cmd, _ := a.clientCommand(n) // Load has checked the template
			return cmd
		}
		return a.pool.Client(n, command), nil
	}

	in := a.newScope(n)
	keys := yaml.Node{Kind: yaml.MappingNode, Line: a.file.Client.Line}
	address := a.clientAddress(in)
	// The content of a mapping alternates between keys and values.
	for pair := range slices.Chunk(a.file.Client.Content, 2) {
		key, value := pair[0], pair[1]
		verbatim := a.protocol.verbatim != nil && a.protocol.verbatim(key.Value)
		if value.Kind == yaml.ScalarNode && !verbatim {
			// The new node has no tag, so that a value such as $NODES can be decoded as a number.
			text := in.expand(template{text: writtenText(value), line: value.Line})
			if text != value.Value {
				value = &yaml.Node{Kind: yaml.ScalarNode, Value: text, Line: value.Line}
			}
		}
		if key.Value != "read" || n.Settings.Read == "" {
			keys.Content = append(keys.Content, key, value)
		}
	}
	if n.Settings.Read != "" {
		keys.Content = append(keys.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "read"},
			&yaml.Node{Kind: yaml.ScalarNode, Value: n.Settings.Read})
	}
	if *in.errs != nil {
		return nil, *in.errs
	}
	return a.protocol.dial(address, &keys)
}

// addressList matches several addresses with commas, but no connection string.
var addressList = regexp.MustCompile(`^[\w.]+:\d+(,+[\w.]+:\d+)+,*$`)

// clientAddress returns the address for the stock client of the scope's node. A list is rotated to
// begin with that node, so that each node has clients whatever the order in the file.
func (a *Adapter) clientAddress(in scope) string {
	address := in.expand(a.client.Address)
	if !addressList.MatchString(address) {
		return address
	}
	list := strings.Split(address, ",")
	for i, one := range list {
		if n := in.node.NodeAt(one); n != nil && n.ID == in.node.ID {
			return strings.Join(slices.Concat(list[i:], list[:i]), ",")
		}
	}
	return address
}

// Gateway implements servers.Gateways.
func (a *Adapter) Gateway(n *servers.Node) *servers.Node {
	if a.clientProgram != nil || a.client.Port != "" {
		return n
	}
	return cmp.Or(n.NodeAt(a.clientAddress(a.newScope(n))), n)
}

// forward adds an implementation of the optional interface I, provided that the client has one. The
// client is only inspected; part makes the calls.
func forward[I any](a *Adapter, c servers.Client, part I) {
	if _, ok := c.(I); ok {
		a.parts = append(a.parts, part)
	}
}

// Each of these types implements an optional interface of package servers by calling the client.
type (
	setup       struct{ a *Adapter }
	transfer    struct{ a *Adapter }
	leader      struct{ a *Adapter }
	views       struct{ a *Adapter }
	generated   struct{ a *Adapter }
	maintenance struct {
		a *Adapter
		// example is a closed client, which only lists the commands.
		example servers.Client
	}
)

// Setup implements servers.Setup with a new client of n.
func (p setup) Setup(ctx context.Context, n *servers.Node) error {
	return servers.WithClient(ctx, p.a, n, func(c servers.Setup) error { return c.Setup(ctx, n) })
}

// Transfer implements servers.Transfer with a new client of the current leader, from.
func (p transfer) Transfer(ctx context.Context, from, to *servers.Node) error {
	return servers.WithClient(ctx, p.a, from, func(c servers.Transfer) error { return c.Transfer(ctx, from, to) })
}

// Leads implements servers.LeaderReporter with a client of n.
func (p leader) Leads(ctx context.Context, n *servers.Node) (leads bool, err error) {
	err = servers.PollClient(ctx, p.a, n, func(c servers.LeaderReporter) (err error) {
		leads, err = c.Leads(ctx, n)
		return err
	})
	return leads, err
}

// Views implements servers.Views with a new client of n.
func (p views) Views(ctx context.Context, n *servers.Node) (all []servers.View, err error) {
	err = servers.WithClient(ctx, p.a, n, func(c servers.Views) (err error) {
		all, err = c.Views(ctx, n)
		return err
	})
	return all, err
}

// NewGenerator implements servers.Generated with a new client of the first store.
func (p generated) NewGenerator(stores []*servers.Node, r *rand.Rand) (g servers.Generator) {
	err := servers.WithClient(context.Background(), p.a, stores[0], func(c servers.Generated) error {
		g = c.NewGenerator(stores, r)
		return nil
	})
	if err != nil {
		stores[0].Abort(err) // Dial performs no I/O, so the file is at fault
	}
	return g
}

// AdminCommands implements servers.Maintenance. It contacts no node.
func (p maintenance) AdminCommands() []string { return p.example.(servers.Maintenance).AdminCommands() }

// Do implements servers.Maintenance with a new client of n.
func (p maintenance) Do(ctx context.Context, n *servers.Node, command string) error {
	return servers.WithClient(ctx, p.a, n, func(c servers.Maintenance) error { return c.Do(ctx, n, command) })
}
