package spec

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/nemesis"
)

// Protocol is a client that a file can select.
type Protocol struct {
	verbatim bool
	options  reflect.Type
	dial     func(address string, options *yaml.Node) (process.Client, error)
}

// NewProtocol returns the protocol with the given constructor, which must not perform I/O. The
// fields of O, by their yaml tags, are further keys of the client in the file. If the adapter
// is extended with process.Reads, the flag -read overrides the key read.
//
// The adapter uses the client's methods Setup, Ready and Isolation, if it has them. With admin:
// true, it also uses Leads, Transfer, AdminCommands, Do and Digest. These are the methods of the
// optional interfaces of package process, without the node; Transfer takes the name of its target.
func NewProtocol[O any](newClient func(address string, options O) (process.Client, error)) Protocol {
	return Protocol{options: reflect.TypeFor[O](), dial: func(address string, node *yaml.Node) (process.Client, error) {
		var options O
		if err := decode(node, &options); err != nil {
			return nil, err
		}
		c, err := newClient(address, options)
		if err != nil {
			return nil, errorAt(node.Line, "client: %v", err)
		}
		return c, nil
	}}
}

// Verbatim returns a protocol whose options are not expanded, because the client has its own
// templates.
func (p Protocol) Verbatim() Protocol {
	p.verbatim = true
	return p
}

// client holds the keys that all clients have.
type client struct {
	Protocol string   `yaml:"protocol"`
	Port     string   `yaml:"port"`
	Address  template `yaml:"address"`
	Admin    bool     `yaml:"admin"`

	protocol Protocol
	// options holds the remaining keys.
	options yaml.Node
}

// parseClient validates the client, and adds the optional interfaces that the file enables.
func (a *Adapter) parseClient(protocols map[string]Protocol) error {
	c, node := &a.client, &a.file.Client
	if node.Kind != yaml.MappingNode {
		return errorAt(node.Line, "want keys and values, such as {protocol: etcd, port: 2379}")
	} else if child(node, "protocol") == node {
		return a.parseClientProgram(node)
	} else if err := node.Decode(c); err != nil {
		return err
	}
	if c.protocol = protocols[c.Protocol]; c.protocol.dial == nil {
		return errorAt(child(node, "protocol").Line, "unknown protocol %q (valid: %s)", c.Protocol, names(protocols))
	}
	common, valid := fieldsOf(reflect.TypeOf(*c)), fieldsOf(c.protocol.options)
	maps.Copy(valid, common)
	c.options = yaml.Node{Kind: yaml.MappingNode, Line: node.Line}
	for pair := range slices.Chunk(node.Content, 2) {
		if key := pair[0]; valid[key.Value] == nil {
			return errorAt(key.Line, "unknown key %q (valid: %s)", key.Value, names(valid))
		} else if common[key.Value] == nil {
			c.options.Content = append(c.options.Content, pair...)
		}
	}
	if (c.Port == "") == (c.Address.text == "") {
		return errorAt(node.Line, "the client needs either port or address")
	} else if line := child(node, "port").Line; c.Port != "" {
		if _, err := parsePort(c.Port); err != nil {
			return errorAt(line, "%v", err)
		}
		c.Address = template{"$HOST:" + c.Port, line}
	}
	example, err := a.Dial(context.Background(), a.exampleNodes()[0])
	if err != nil {
		return err
	}
	defer example.Close()
	if c.Admin && !has[leaderClient](example) && !has[digestClient](example) && !has[adminClient](example) {
		return errorAt(child(node, "admin").Line, "this client has no administrative calls: remove admin, and use the key leader")
	}
	a.addParts(example)
	return nil
}

// clientProgram describes a client that is a separate program; see package program.
type clientProgram struct {
	Build *build     `yaml:"build"`
	Run   template   `yaml:"run"`
	Args  []template `yaml:"args"`
}

// clientName is the name of the client program among the programs to build.
const clientName = "client"

func (a *Adapter) parseClientProgram(node *yaml.Node) error {
	p := new(clientProgram)
	if (child(node, "run") == node) == (child(node, "build") == node) {
		return errorAt(node.Line, "the client needs either protocol, or one of run and build for a client program")
	} else if err := decode(node, p); err != nil {
		return err
	} else if a.clientProgram = p; p.Build != nil {
		if err := a.addProgram(clientName, "", *p.Build, child(node, "build").Line); err != nil {
			return err
		}
	}
	_, err := a.clientCommand(a.exampleNodes()[0])
	return err
}

// clientCommand returns the command of the client program, which runs in the file's directory.
func (a *Adapter) clientCommand(n *process.Node) (cmd *exec.Cmd, err error) {
	in, p := scope{Adapter: a, node: n}, a.clientProgram
	if p.Build != nil {
		cmd = exec.Command(n.Settings.Programs[clientName])
	} else if cmd, err = in.newCommand(p.Run); err != nil {
		return nil, err
	}
	for _, arg := range p.Args {
		text, expandErr := in.expand(arg)
		cmd.Args, err = append(cmd.Args, text), errors.Join(err, expandErr)
	}
	cmd.Dir = a.dir
	return cmd, err
}

// addParts adds the optional interfaces that a stock client supports.
func (a *Adapter) addParts(example process.Client) {
	add := func(supported bool, part any) {
		if supported {
			a.parts = append(a.parts, part)
		}
	}
	if isolated, ok := example.(harness.Isolated); ok {
		add(true, struct{ harness.Isolated }{isolated})
	}
	add(has[setupClient](example), setup{a})
	if a.client.Admin {
		add(has[leaderClient](example), leader{a})
		add(has[transferClient](example), transfer{a})
		add(has[digestClient](example), digests{a})
		if c, ok := example.(adminClient); ok {
			add(true, maintenance{a, c.AdminCommands()})
		}
	}
}

func has[C any](c process.Client) bool {
	_, ok := c.(C)
	return ok
}

// Dial implements process.Adapter.
func (a *Adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) {
	if a.clientProgram != nil {
		return a.pool.Client(n, func() *exec.Cmd {
			cmd, _ := a.clientCommand(n) // Load has checked the template
			return cmd
		}), nil
	}
	in, c := scope{Adapter: a, node: n}, a.client
	address, err := in.expand(c.Address)
	options := c.options
	options.Content = nil
	for pair := range slices.Chunk(c.options.Content, 2) {
		key, value := pair[0], *pair[1]
		if value.Kind == yaml.ScalarNode && !c.protocol.verbatim {
			text, expandErr := in.expand(template{value.Value, value.Line})
			if err = errors.Join(err, expandErr); text != value.Value {
				value = yaml.Node{Kind: yaml.ScalarNode, Value: text, Line: value.Line}
			}
		}
		if key.Value != "read" || n.Settings.Read == "" {
			options.Content = append(options.Content, key, &value)
		}
	}
	if n.Settings.Read != "" {
		options.Content = append(options.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "read"},
			&yaml.Node{Kind: yaml.ScalarNode, Value: n.Settings.Read})
	}
	if err != nil {
		return nil, err
	}
	return c.protocol.dial(address, &options)
}

// withClient calls f with a new client of n, which must implement C.
func withClient[C any](ctx context.Context, a *Adapter, n *process.Node, f func(C) error) error {
	if n.Role != nemesis.RoleStore {
		return fmt.Errorf("%s is a service and has no client", n.Name)
	}
	c, err := a.Dial(ctx, n)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c.(C))
}

// Ready implements process.Ready. Without a probe, a store is ready once its client says so or can
// read, and a service is always ready.
func (a *Adapter) Ready(ctx context.Context, n *process.Node) error {
	if p := a.serviceOf(n).Ready; p != nil {
		return p.run(ctx, scope{Adapter: a, node: n})
	} else if n.Role != nemesis.RoleStore {
		return nil
	}
	return withClient(ctx, a, n, func(c process.Client) error {
		if r, ok := c.(readyClient); ok {
			return r.Ready(ctx)
		}
		_, err := c.Get(ctx, process.ReadyKey)
		return err
	})
}

// The optional methods of a client.
type (
	readyClient    interface{ Ready(context.Context) error }
	setupClient    interface{ Setup(context.Context) error }
	transferClient interface {
		Transfer(context.Context, string) error
	}
	leaderClient interface {
		Leads(context.Context) (bool, error)
	}
	digestClient interface {
		Digest(context.Context) (string, error)
	}
	adminClient interface {
		AdminCommands() []string
		Do(context.Context, string) error
	}
)

// Each of these types implements an optional interface of package process by calling the client.
type (
	setup       struct{ a *Adapter }
	transfer    struct{ a *Adapter }
	leader      struct{ a *Adapter }
	digests     struct{ a *Adapter }
	maintenance struct {
		a        *Adapter
		commands []string
	}
)

func (p setup) Setup(ctx context.Context, n *process.Node) error {
	return withClient(ctx, p.a, n, func(c setupClient) error { return c.Setup(ctx) })
}

func (p transfer) Transfer(ctx context.Context, from, to *process.Node) error {
	return withClient(ctx, p.a, from, func(c transferClient) error { return c.Transfer(ctx, to.Name) })
}

func (p leader) Leads(ctx context.Context, n *process.Node) (leads bool, err error) {
	err = withClient(ctx, p.a, n, func(c leaderClient) (err error) {
		leads, err = c.Leads(ctx)
		return err
	})
	return leads, err
}

func (p digests) Digest(ctx context.Context, n *process.Node) (digest string, err error) {
	err = withClient(ctx, p.a, n, func(c digestClient) (err error) {
		digest, err = c.Digest(ctx)
		return err
	})
	return digest, err
}

func (p maintenance) AdminCommands() []string { return p.commands }

func (p maintenance) Do(ctx context.Context, n *process.Node, command string) error {
	return withClient(ctx, p.a, n, func(c adminClient) error { return c.Do(ctx, command) })
}
