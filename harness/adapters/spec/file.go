// Package spec turns an ordeal.yaml file into a process.Adapter. The file describes how to build
// and start the nodes of a system, and selects a client; docs/reference/ordeal-yaml.md lists its
// keys.
//
// Load reports mistakes with their line, before anything is built or started. A Go adapter can
// embed the result and add or override methods for what a file cannot express.
package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/harness/process"
	"ordeal/nemesis"
)

// file is the content of an ordeal.yaml.
//
// The comments of all fields with a yaml tag, here and in the options of the stock clients, are
// written for users. They become the JSON Schema and the reference page; see schema_test.go.
type file struct {
	// Server describes the stores. Its keys are at the top level of the file.
	Server service `yaml:",inline"`
	// Name is the name of the system in reports.
	//
	// Default: the name of the file's directory, or of the program in `build.module`
	// Example: mydb
	Name string `yaml:"name"`
	// Version is a command that prints the server's version. Reports show the first version number
	// in its output, and the rules of `known` compare it.
	//
	// Default: the version of the source, or a checksum of the executable
	// Example: $BIN --version
	Version template `yaml:"version"`
	// StartTimeout is how long the nodes may take to become ready, at least 1s. Raise it for a slow
	// server. That also extends the time that the server gets to recover after the faults.
	//
	// Default: 60s
	// Example: 2m
	StartTimeout time.Duration `yaml:"start_timeout"`
	// JoinDelay is how long the first node, n1, runs alone before the other nodes start for the
	// first time, at most 1m. It helps servers that ask to join a cluster only once, and so need n1
	// to be serving already.
	//
	// Default: 3s if `start`, `files` or `env` use `$FIRST`, `$PEER` or `${first}`, otherwise 0s
	// Example: 5s
	JoinDelay *time.Duration `yaml:"join_delay"`
	// Nodes is the number of nodes that run the server, from 1 to 15. Use 1 for a server without
	// replication. The flag -nodes overrides it.
	//
	// Default: 3
	// Example: 5
	Nodes int `yaml:"nodes"`
	// Services describes other programs that the server needs, such as a coordinator or an object
	// store, by name. Each runs on one node of its own.
	//
	// Example: {s3: {bin: my-s3, start: "$BIN --listen $HOST:9000", faults: network}}
	Services map[string]service `yaml:"services"`
	// Leader is an HTTP request that succeeds only on the node that considers itself the leader.
	// With it, faults can target the leader. Before the first run, Ordeal checks that the request
	// succeeds on some node.
	//
	// Default: none, unless the client has `admin: true`
	// Example: {get: "http://$HOST:8080/status", contains: '"role":"leader"'}
	Leader *probe `yaml:"leader"`
	// Election is the longest time that the server needs to replace a failed leader. Ordeal paces
	// its faults by it, so that a slow server has time to elect a leader between them.
	//
	// Default: 2s
	// Example: 5s
	Election time.Duration `yaml:"election"`
	// Settings lists options of the server for which each run chooses a value, by name.
	//
	// Example: {sync: [default, always]}
	Settings map[string]setting `yaml:"settings"`
	// Bootstrap specifies which nodes form the cluster at first. With `all`, every node is a member
	// from its first start. With `first`, n1 founds the cluster alone, and the others join it. They
	// then need an operation with the role `add`, or `$JOINS` in `start`.
	//
	// Default: all
	// Example: first
	Bootstrap string `yaml:"bootstrap" jsonschema:"enum=all,enum=first"`
	// Operations lists administrative calls that Ordeal sends during a run, such as a leader
	// transfer, by name.
	//
	// Example: {snapshot: {post: "http://$HOST:8080/snapshot"}}
	Operations map[string]*operation `yaml:"operations"`
	// Views lists reads of state that must be the same on all nodes, such as the list of members,
	// by name.
	//
	// Example: {members: {get: "http://$HOST:8080/members"}}
	Views map[string]*view `yaml:"views"`
	// Reached names states of the server that runs should reach, each with a regular expression. A
	// run has reached a state if the expression matches a line of a node's output, or the path of
	// one of its files. Ordeal counts those runs, which shows whether your `settings` have their
	// effect. Some faults wait for these states.
	//
	// Example: {snapshot installed: applied snapshot}
	Reached map[string]string `yaml:"reached"`
	// Known lists rules for failures that you already know about. Ordeal counts a run that matches
	// a rule, but continues its search and does not fail because of it.
	//
	// Example: [{name: torn log record, crash: "wal.go:read"}]
	Known knownRules `yaml:"known"`
	// Shared lets one run drive several workloads on the same cluster at once, so that features
	// such as locks and watches meet each other.
	//
	// Example: true
	Shared bool `yaml:"shared"`
	// Tolerates declares which damage to the files of one node the cluster must survive. Without
	// it, Ordeal never corrupts or deletes data that a node has synced.
	//
	// Example: {corruption: ["*.wal"], wipe: true}
	Tolerates process.Tolerances `yaml:"tolerates"`
	// Rollback specifies whether a test with -upgrade-to may return a node to the old version:
	// `never`, `mixed` (only while some node has never run the new version) or `always`.
	//
	// Default: never
	// Example: mixed
	Rollback nemesis.Rollbacks `yaml:"rollback" jsonschema:"enum=never,enum=mixed,enum=always"`
	// Client specifies how Ordeal reads and writes data: with a stock client, which is built in and
	// selected by `protocol`, or with a client program of your own.
	//
	// Example: {protocol: etcd, port: 2379}
	Client yaml.Node `yaml:"client" jsonschema:"required"`
}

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
	// may change it.
	//
	// Example: {server.conf: "listen = $HOST:7000"}
	Files map[string]template `yaml:"files"`
	// Env holds environment variables for the program. Their values may use variables.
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
	// Ready is an HTTP request that succeeds once the node can serve. Ordeal starts the workload
	// when all nodes are ready.
	//
	// Default: the server is ready once the client can read through it, and a service at once
	// Example: {get: "http://$HOST:8080/health"}
	Ready *probe `yaml:"ready"`
	// Faults selects the faults that a service suffers: `all`, or `network` for a service that must
	// never crash. Only services have this key; the flag -nemesis selects the faults of the server.
	//
	// Example: network
	Faults string `yaml:"faults" jsonschema:"required,enum=all,enum=network"`
}

// hasExecutable reports whether the service names its own executable, for which $BIN stands.
func (s service) hasExecutable() bool { return s.Build != nil || s.Bin.first() != "" }

// templates returns the templates that determine how the service starts.
func (s service) templates() []template {
	return slices.Concat([]template{s.Start}, slices.Collect(maps.Values(s.Env)), slices.Collect(maps.Values(s.Files)))
}

// build describes how to build a Go program.
type build struct {
	// Dir is the directory of the source, relative to this file. Its go.work file and its replace
	// directives apply. It cannot be combined with `module`.
	//
	// Default: the directory of this file
	// Example: ../mydb
	Dir string `yaml:"dir"`
	// Module is a published module to download instead of local source, with a release, a commit or
	// a branch.
	//
	// Example: example.com/mydb@v1.4.0
	Module string `yaml:"module"`
	// Package is the main package, relative to `dir` or `module`.
	//
	// Default: .
	// Example: ./cmd/mydb
	Package string `yaml:"package"`
	// Tags lists build tags.
	//
	// Example: [json]
	Tags []string `yaml:"tags"`
	// Cgo enables cgo even if the program compiles without it. Ordeal enables cgo by itself when a
	// package cannot do without it. Either way, cgo needs a C compiler.
	//
	// Example: true
	Cgo bool `yaml:"cgo"`
}

// UnmarshalYAML implements yaml.Unmarshaler. A string is short for a build with only a package.
func (b *build) UnmarshalYAML(node *yaml.Node) error {
	type keys build // without this method, which would otherwise recurse
	if node.Kind == yaml.ScalarNode {
		return node.Decode(&b.Package)
	}
	return decode(node, (*keys)(b))
}

// probe is an HTTP request that succeeds if the response has a 2xx status and contains the text.
type probe struct {
	// Get is the URL of a GET request, which must start with http://. The response must have a 2xx
	// status.
	//
	// Example: http://$HOST:8080/status
	Get template `yaml:"get" jsonschema:"required"`
	// Contains is a text that the body of the response must contain.
	//
	// Default: any body is accepted
	// Example: '"role":"leader"'
	Contains template `yaml:"contains"`
}

// Load reads the file at path. protocols holds the clients that the file can select.
//
// An error about the content has one line for each mistake, in the form PATH:LINE: MESSAGE.
func Load(path string, protocols ...Protocol) (*Adapter, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	a := &Adapter{dir: dir}
	if err := a.parse(string(text), protocols); err != nil {
		return nil, withPath(path, err)
	}
	a.file.Name = cmp.Or(a.file.Name, a.defaultName(path))
	a.traits = a.findTraits()
	return a, nil
}

// withPath rewrites each "line N:" in an error as "PATH:N:", and drops the prefixes that package
// yaml adds.
func withPath(path string, err error) error {
	text := strings.NewReplacer("yaml: unmarshal errors:\n", "", "yaml: ", "").Replace(err.Error())
	replacement := strings.ReplaceAll(path, "$", "$$") + ":$1:"
	return errors.New(linePrefix.ReplaceAllString(text, replacement))
}

// Embedded returns the adapter for a file that is part of a Go package and uses one protocol. Such
// a system is known to work, so it is not checked before a run, and real time is its default.
// Embedded panics if the file is invalid.
func Embedded(text string, protocol Protocol) *Adapter {
	a := &Adapter{embedded: true}
	if err := a.parse(text, []Protocol{protocol}); err != nil {
		panic(fmt.Sprintf("embedded file of %s: %v", protocol.name, err))
	}
	a.traits = a.findTraits()
	return a
}

// linePrefix matches the start of an error, as written by errorAt and by package yaml.
var linePrefix = regexp.MustCompile(`(?m)^ *(?:line (\d+):)`)

// errorAt returns an error about a line of the file, in the format of package yaml. A missing node
// has line 0, which is reported as line 1.
func errorAt(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", max(line, 1), fmt.Sprintf(format, args...))
}

// mistakes collects the errors in a file, so that one attempt reports them all.
type mistakes []error

// require records a mistake at the line of node, unless ok is set.
func (m *mistakes) require(ok bool, node *yaml.Node, format string, args ...any) {
	if !ok {
		*m = append(*m, errorAt(node.Line, format, args...))
	}
}

// parse decodes and validates a file. The templates and the client are checked only if the keys are
// valid, because expansion relies on them.
func (a *Adapter) parse(text string, protocols []Protocol) error {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return err
	}
	if len(document.Content) == 0 {
		return errorAt(1, "the file is empty; `ordeal init` writes a template")
	}
	a.lines = strings.Split(text, "\n")
	root := document.Content[0]
	if isComposeFile(root) {
		return errorAt(1, "this is a Compose file, and Ordeal does not run containers; "+
			"`ordeal init` translates it to an ordeal.yaml")
	}
	if err := decode(root, &a.file); err != nil {
		return err
	}

	var m mistakes
	a.file.checkTopLevel(root, &m)
	a.parseServices(root, &m)
	a.parseSettings(root, &m) // adds constants to the server's program, so it must come second
	if err := errors.Join(m...); err != nil {
		return err
	}

	if a.file.Leader != nil {
		a.parts = append(a.parts, leaderProbe{a})
	}
	templatesErr := a.checkTemplates()
	clientErr := a.parseClient(protocols)
	if clientErr != nil {
		return errors.Join(templatesErr, clientErr) // the valid operations depend on the client
	}
	return errors.Join(templatesErr, errors.Join(a.parseDeclared(root)...))
}

// checkTopLevel validates the keys that describe the whole system.
func (f *file) checkTopLevel(root *yaml.Node, m *mistakes) {
	if hasKey(root, "nodes") {
		m.require(f.Nodes >= 1 && f.Nodes <= process.NodesMax, child(root, "nodes"),
			"nodes: want 1 to %d", process.NodesMax)
	}
	if hasKey(root, "election") {
		m.require(f.Election > 0, child(root, "election"), "election: want a positive duration, such as 5s")
	}
	if hasKey(root, "start_timeout") {
		m.require(f.StartTimeout >= time.Second, child(root, "start_timeout"), "start_timeout: want 1s or more")
	}
	if f.JoinDelay != nil {
		m.require(*f.JoinDelay >= 0 && *f.JoinDelay <= time.Minute, child(root, "join_delay"),
			"join_delay: want 0s to 1m")
	}
	m.require(f.Server.Faults == "", child(root, "faults"),
		"faults applies only to services; use -nemesis for the server")
	m.require(f.Leader == nil || f.Leader.Get.isURL(), child(root, "leader"), wantURL)
	rules := []nemesis.Rollbacks{"", nemesis.RollbackNever, nemesis.RollbackMixed, nemesis.RollbackAlways}
	m.require(slices.Contains(rules, f.Rollback), child(root, "rollback"),
		"rollback: want never, mixed (until the last node is upgraded) or always")
	m.require(!f.Client.IsZero(), root, "missing key client")

	for _, pattern := range slices.Concat(f.Tolerates.Corruption, f.Tolerates.Truncation, f.Tolerates.Except) {
		_, err := path.Match(pattern, "")
		relative := filepath.IsLocal(pattern) && path.Clean(pattern) == pattern
		hasVariable := strings.Contains(pattern, "$") // patterns are not expanded
		m.require(err == nil && relative && !hasVariable, child(root, "tolerates"),
			"tolerates: invalid pattern %q: want a name or a path relative to $DIR, such as *.wal", pattern)
	}
}

// parseServices validates the server and the services, and sets a.programs.
func (a *Adapter) parseServices(root *yaml.Node, m *mistakes) {
	a.programs = map[string]process.GoProgram{}
	a.parseService(process.Server, a.file.Server, root, m)
	for _, name := range slices.Sorted(maps.Keys(a.file.Services)) {
		s := a.file.Services[name]
		node := child(child(root, "services"), name)
		m.require(isValidName(name), node, "invalid service name %q: "+
			"want lower-case letters and digits, other than the name of a node or variable", name)
		_, known := roles[s.Faults]
		m.require(known, child(node, "faults"), "service %s needs faults: all, or faults: network", name)
		a.parseService(name, s, node, m)
	}
}

// parseService validates the keys that the server and the services share, and records the build if
// there is one. node is the mapping from which s was decoded.
func (a *Adapter) parseService(name string, s service, node *yaml.Node, m *mistakes) {
	m.require(strings.TrimSpace(s.Start.text) != "", child(node, "start"), "missing start command")
	if engine := s.containerEngine(); engine != "" {
		m.require(false, child(node, "start"), noContainers, engine)
	} else if s.hasExecutable() {
		m.require(strings.Contains(s.Start.text, "BIN"), child(node, "start"), "start does not use $BIN")
	}
	for _, candidate := range s.Bin {
		_, err := filepath.Match(candidate, "")
		m.require(err == nil, child(node, "bin"), "bin: invalid pattern %q", candidate)
	}
	m.require(s.Build == nil || len(s.Bin) <= 1, child(node, "bin"), "bin: with build, want a single name")
	m.require(s.Ready == nil || s.Ready.Get.isURL(), child(node, "ready"), wantURL)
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

// wantURL is the message for a probe without a valid URL.
const wantURL = "want get: with a URL, such as http://$HOST:8080/health"

var (
	// serviceName matches the form of the name of a service or a setting.
	serviceName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	// reservedName matches the names of nodes and of the address variables.
	reservedName = regexp.MustCompile(`^(n\d+|clients?|host|addr|first|peer)$`)
	// moduleVersion splits MODULE@VERSION.
	moduleVersion = regexp.MustCompile(`^([^@\s]+)@(\S+)$`)
)

// isValidName reports whether a service or a setting may have the name. In upper case it becomes a
// variable, so it must not hide a built-in one.
func isValidName(name string) bool {
	return serviceName.MatchString(name) && !reservedName.MatchString(name) && variables[strings.ToUpper(name)] == nil
}

// addProgram validates the build at the given line and records it under a name. bin, if not "",
// names the executable.
func (a *Adapter) addProgram(name, bin string, b build, line int) error {
	p := process.GoProgram{Package: cmp.Or(b.Package, "."), Tags: b.Tags, Cgo: b.Cgo}
	m := moduleVersion.FindStringSubmatch(b.Module)
	switch {
	case b.Module == "":
		p.Dir = a.path(b.Dir)
		p.Name = filepath.Base(filepath.Join(p.Dir, p.Package))
		if _, err := os.Stat(p.Dir); err != nil {
			return errorAt(line, "build: %v", err)
		}
		if !strings.HasPrefix(p.Package, ".") {
			break // an import path
		}
		packagePath := filepath.Join(p.Dir, p.Package)
		info, err := os.Stat(packagePath)
		if err != nil {
			return errorAt(line, "build: %v", err)
		}
		if info.IsDir() {
			// Build in the package's own directory, because it may belong to a nested module.
			p.Dir = packagePath
			p.Package = "."
		}
	case b.Dir != "":
		return errorAt(line, "build: want dir or module, not both")
	case m == nil:
		return errorAt(line, "build: want a module with a version, commit or branch, such as example.com/db@v1.2.3")
	default:
		p.Module = m[1]
		p.Version = m[2]
		importPath := path.Join(p.Module, p.Package)
		p.Name = path.Base(majorVersion.ReplaceAllString(importPath, ""))
	}
	p.Name = filepath.Base(cmp.Or(bin, p.Name))
	a.programs[name] = p
	return nil
}

// majorVersion matches the suffix of an import path that is not part of the executable's name.
var majorVersion = regexp.MustCompile(`/v\d+$`)

// executable resolves the name of a program. Without a slash, it is left to be found in PATH.
func (a *Adapter) executable(name string) string {
	if strings.Contains(name, "/") {
		return a.path(name)
	}
	return name
}

// path resolves a path that is relative to the file.
func (a *Adapter) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(a.dir, name)
}

// child returns the value of a key in a mapping. If the key is missing, it returns the mapping,
// which is where an error about the key belongs.
func child(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return mapping
}

// hasKey reports whether a mapping has the key.
func hasKey(mapping *yaml.Node, key string) bool { return child(mapping, key) != mapping }

// decode is like node.Decode, but rejects unknown keys.
func decode(node *yaml.Node, to any) error {
	if err := checkKeys(node, reflect.TypeOf(to)); err != nil {
		return err
	}
	return node.Decode(to)
}

// checkKeys returns an error for each key under node that has no field in the type t. It does not
// descend into types that decode themselves, which must call decode to reject unknown keys.
func checkKeys(node *yaml.Node, t reflect.Type) (err error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	node = cmp.Or(node.Alias, node)
	_, custom := reflect.New(t).Interface().(yaml.Unmarshaler)
	hasKeys := t.Kind() == reflect.Struct || t.Kind() == reflect.Map
	if custom || t == reflect.TypeFor[yaml.Node]() || !hasKeys {
		return nil
	}
	if node.Kind != yaml.MappingNode {
		return errorAt(node.Line, "want keys and values, such as {key: value}")
	}

	for i := 0; i < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		if t.Kind() == reflect.Map {
			err = errors.Join(err, checkKeys(value, t.Elem()))
		} else if fields := fieldsOf(t); fields[key.Value] != nil {
			err = errors.Join(err, checkKeys(value, fields[key.Value]))
		} else {
			err = errors.Join(err, errorAt(key.Line, "unknown key %q (valid: %s)", key.Value, names(fields)))
		}
	}
	return err
}

// fieldsOf returns the types of a struct's fields by their keys. The fields of an inline struct
// count as those of t.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	for f := range t.Fields() {
		key, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if option == "inline" {
			maps.Copy(fields, fieldsOf(f.Type))
		} else if key != "" && key != "-" {
			fields[key] = f.Type
		}
	}
	return fields
}

// names lists the keys of a map for an error message.
func names[V any](m map[string]V) string { return strings.Join(slices.Sorted(maps.Keys(m)), ", ") }
