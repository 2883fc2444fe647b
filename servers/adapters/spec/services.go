package spec

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/nemesis/target"
	"ordeal/servers"
)

// service describes a program that nodes run: the server itself, or one of its services.
type service struct {
	// Build names the Go package of the program, which Ordeal compiles before the test. Only a
	// program that is built this way can run in simulated time. A string is short for `{package:
	// STRING}`.
	//
	// Example: ./cmd/mydb
	Build *build `yaml:"build"`
	// Bin is the executable of a program that Ordeal does not build: a name in PATH, or a path
	// relative to this file. In a list, the first one that is installed is used, and * in a path
	// matches any name. Together with `build`, it only names the result. The flag -bin overrides
	// both keys for the server.
	//
	// Example: [postgres, /usr/lib/postgresql/*/bin/postgres]
	Bin list `yaml:"bin"`
	// Start is the command that runs one node in the foreground, at first and again after each
	// crash. Ordeal splits it into words at white space outside quotes, without a shell. A start
	// script works only in real time, and must `exec` the server so that clock jumps reach it. The
	// flag -args appends arguments for the server.
	//
	// Example: $BIN --data $DIR --listen $HOST:7000
	Start template `yaml:"start" jsonschema:"required"`
	// Files holds files that Ordeal writes into the node's directory, `$DIR`, by relative path.
	// Their content may use variables. Ordeal writes a file only if it is missing, so the server
	// may change it. The exception is a file that uses a changeable setting: once that has changed,
	// Ordeal writes the file before each start.
	//
	// Example: {server.conf: "listen = $HOST:7000"}
	Files map[string]template `yaml:"files"`
	// Env holds environment variables for the program. Their values may use variables. Write a
	// secret as `${env NAME}`, which Ordeal takes from its own environment and masks in its output.
	// The program inherits only PATH, so pass any other variable in the same way. A node has its own
	// HOME and TMPDIR.
	//
	// Example: {NODE_ID: $ID}
	Env map[string]template `yaml:"env"`
	// Unprivileged is for a program that refuses to run as root, such as PostgreSQL. Ordeal
	// isolates the nodes in namespaces, in which they usually are root, whoever runs the test. With
	// this key, the program sees itself as the user nobody, and can still use the same files. It
	// works only in real time.
	//
	// Example: true
	Unprivileged bool `yaml:"unprivileged"`
	// Nodes is the number of nodes that run the program, from 1 to 15. Use 1 for a server without
	// replication. The flag -nodes overrides it for the server.
	//
	// Default: 3 for the server, and 1 for a service
	// Example: 5
	Nodes int `yaml:"nodes"`
	// Settings lists options of the program for which each run chooses a value, by name.
	//
	// Example: {sync: [default, always]}
	Settings map[string]setting `yaml:"settings"`
	// Leader is a probe that succeeds only on the node that considers itself the leader. With it,
	// faults can target the leader. Before the first run, Ordeal checks that the server's probe
	// succeeds on some node. A sharded server needs none, because `shards` names its leaders.
	//
	// Default: none, unless the built-in client finds the leader, as with `admin: true`
	// Example: {get: "http://$HOST:8080/status", contains: '"role":"leader"'}
	Leader *probe `yaml:"leader"`
	// Ready is a probe that succeeds once the node can serve. Ordeal starts the workload when all
	// nodes are ready.
	//
	// Default: the server is ready once the client can read through it, and a service at once
	// Example: {get: "http://$HOST:8080/health"}
	Ready *probe `yaml:"ready"`
	// Faults selects the faults that a service suffers: `all`, or `network` for a service that must
	// never crash. Only services have this key; the flag -nemesis selects the faults of the server.
	//
	// Default: `all` for a service with several nodes or a `leader`; any other service needs this key
	// Example: network
	Faults string `yaml:"faults" jsonschema:"enum=all,enum=network"`
	// Transfer is a call that asks the leader of a service to hand its leadership to the node of
	// `${target}`. Only services have this key; the server has an operation with the role `transfer`.
	//
	// Example: {post: "http://$HOST:2379/leader/${target $NAME}"}
	Transfer *call `yaml:"transfer"`
}

// hasExecutable reports whether the service names its own executable, for which $BIN stands.
func (s service) hasExecutable() bool { return s.Build != nil || s.Bin.first() != "" }

// templates returns the templates that determine how the service starts.
func (s service) templates() []template {
	return slices.Concat([]template{s.Start}, slices.Collect(maps.Values(s.Env)), slices.Collect(maps.Values(s.Files)))
}

// helperNames returns the names of the services other than the server, in alphabetical order.
func (f *file) helperNames() []string { return slices.Sorted(maps.Keys(f.Services)) }

// serviceNames returns servers.Server, followed by the names of the services in alphabetical order.
func (a *Adapter) serviceNames() []string {
	return append([]string{servers.Server}, a.file.helperNames()...)
}

// service returns the service with the given name, or the server for servers.Server.
func (a *Adapter) service(name string) service {
	if name == servers.Server {
		return a.file.Server
	}
	return a.file.Services[name]
}

// mappingOf returns the mapping from which a service or the server was decoded.
func mappingOf(name string, root *yaml.Node) *yaml.Node {
	if name == servers.Server {
		return root
	}
	return child(child(root, "services"), name)
}

// parseServices validates the server and the services, and sets a.programs.
func (a loader) parseServices(root *yaml.Node, m *mistakes) {
	a.programs = map[string]servers.GoProgram{}
	a.parseService(servers.Server, a.file.Server, root, m)
	coordinator := ""
	for _, name := range a.file.helperNames() {
		s := a.file.Services[name]
		node := mappingOf(name, root)
		m.require(isValidName(name) && !slices.Contains(functions, name), node, "invalid service name %q: "+
			"want lower-case letters and digits, other than the name of a node, variable or function", name)
		if s.Faults == "" && (s.Nodes > 1 || s.Leader != nil) {
			s.Faults = allFaults
			a.file.Services[name] = s
		}
		_, known := faultRoles[s.Faults]
		m.require(known, child(node, "faults"), "service %s needs faults: all, or faults: network", name)
		if s.Leader != nil {
			m.require(s.Faults == allFaults, child(node, "leader"), "leader needs faults: all")
			m.require(coordinator == "", child(node, "leader"),
				"only one service can have a leader, and %s has one", coordinator)
			coordinator = name
		}
		m.require(s.Transfer == nil || s.Leader != nil, child(node, "transfer"), "transfer needs the key leader")
		a.parseService(name, s, node, m)
	}
	if len(*m) > 0 {
		return // the numbers of nodes may be invalid
	}
	for _, h := range a.Helpers(1) {
		_, isTaken := a.file.Services[h.Name]
		m.require(h.Name == h.Service || !isTaken, mappingOf(h.Name, root),
			"rename the service %s: a node of the service %s has that name", h.Name, h.Service)
	}
}

// parseService validates the keys that the server and the services share, and records the build if
// there is one. node is the mapping from which s was decoded.
func (a loader) parseService(name string, s service, node *yaml.Node, m *mistakes) {
	m.require(strings.TrimSpace(s.Start.text) != "", child(node, "start"), "missing start command")
	if engine := s.containerEngine(); engine != "" {
		m.require(false, child(node, "start"), noContainers, engine)
	} else if s.hasExecutable() {
		m.require(strings.Contains(s.Start.text, "BIN"), child(node, "start"),
			"start does not use $BIN, so -bin and upgrades would have no effect; pass it to any script")
	}
	for _, candidate := range s.Bin {
		_, err := filepath.Match(candidate, "")
		m.require(err == nil, child(node, "bin"), "bin: invalid pattern %q", candidate)
	}
	m.require(s.Build == nil || len(s.Bin) <= 1, child(node, "bin"), "bin: with build, want a single name")
	if hasKey(node, "nodes") {
		m.require(s.Nodes >= 1 && s.Nodes <= servers.NodesMax, child(node, "nodes"),
			"nodes: want 1 to %d", servers.NodesMax)
	}
	for _, file := range slices.Sorted(maps.Keys(s.Files)) {
		m.require(filepath.IsLocal(file), child(child(node, "files"), file),
			"file name %q must be relative to the data directory", file)
	}
	if s.Build != nil {
		if err := a.addProgram(name, s.Bin.first(), *s.Build, child(node, "build").Line); err != nil {
			*m = append(*m, err)
		}
	}
}

var (
	// namePattern matches the form of the name of a service or a setting.
	namePattern = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	// reservedName matches the names of nodes and of the address variables.
	reservedName = regexp.MustCompile(`^(n\d+|clients?|host|addr|first|peer)$`)
)

// isValidName reports whether a service or a setting may have the name. In upper case it becomes a
// variable, so it must not hide a built-in one.
func isValidName(name string) bool {
	return namePattern.MatchString(name) && !reservedName.MatchString(name) && variables[strings.ToUpper(name)] == nil
}

// allFaults is the value of the key faults for a service that may crash.
const allFaults = "all"

// faultRoles maps the values of a service's faults key to the role that receives those faults.
var faultRoles = map[string]target.Role{allFaults: target.RolePD, "network": target.RoleClient}

// binPattern matches a use of $BIN.
var binPattern = usePattern("BIN")

// Helpers implements servers.Helpers. The number of stores makes no difference. The helpers are sorted
// by service. A single node has the name of its service, and several are numbered from 1.
func (a *Adapter) Helpers(int) (all []servers.Helper) {
	for _, name := range a.file.helperNames() {
		s := a.file.Services[name]
		runsServer := !s.hasExecutable() && binPattern.MatchString(s.Start.text)
		for i := range max(s.Nodes, 1) {
			h := servers.Helper{Name: name, Service: name, Role: faultRoles[s.Faults], RunsServer: runsServer}
			if s.Nodes > 1 {
				h.Name = fmt.Sprintf("%s%d", name, i+1)
			}
			all = append(all, h)
		}
	}
	return all
}

// serviceOf returns the part of the file that describes n.
func (a *Adapter) serviceOf(n *servers.Node) service { return a.service(n.Service) }

// programOf returns the name of the service whose executable the given one uses. A service without an
// executable of its own uses the server's.
func (a *Adapter) programOf(name string) string {
	if a.service(name).hasExecutable() {
		return name
	}
	return servers.Server
}

// nodesOf returns the nodes of a service, or the stores for servers.Server, in the cluster of n.
func nodesOf(name string, n *servers.Node) []*servers.Node {
	return slices.DeleteFunc(slices.Clone(n.All), func(m *servers.Node) bool { return m.Service != name })
}

// exampleOf returns the last of the example nodes that run a service or the server.
func (a *Adapter) exampleOf(name string) *servers.Node {
	nodes := nodesOf(name, a.exampleNodes()[0])
	return nodes[len(nodes)-1]
}

// number returns the value of $ID: the position of the node among those of its service, from 1.
func (s scope) number() int { return s.node.ID - nodesOf(s.node.Service, s.node)[0].ID + 1 }
