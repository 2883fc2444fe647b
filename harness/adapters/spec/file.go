// Package spec turns an ordeal.yaml file into a process.Adapter. The file describes how to build
// and start the nodes of a system, and selects a client; docs/your-system.md lists its keys.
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
type file struct {
	// Server describes the stores. Its keys are at the top level of the file.
	Server service `yaml:",inline"`
	// Name is the name of the system in reports, or "" to derive one.
	Name string `yaml:"name"`
	// Version, unless it is empty, is a command that prints the version of the server.
	Version template `yaml:"version"`
	// StartTimeout is how long the nodes may take to become ready, or 0 for the default.
	StartTimeout time.Duration `yaml:"start_timeout"`
	// JoinDelay, unless it is nil, is the time from the first start of n1 to that of the other
	// stores.
	JoinDelay *time.Duration `yaml:"join_delay"`
	// Nodes is the default number of stores, or 0 if the file leaves it open.
	Nodes int `yaml:"nodes"`
	// Services describes the other programs of the system by name. Each runs on one node of its
	// own.
	Services map[string]service `yaml:"services"`
	// Leader, unless it is nil, succeeds only on a store that considers itself the leader.
	Leader *probe `yaml:"leader"`
	// Election is the longest time that an election takes, or 0 if it is unknown.
	Election time.Duration `yaml:"election"`
	// Settings holds the settings that each seed chooses, by name.
	Settings map[string]setting `yaml:"settings"`
	// Bootstrap specifies which stores found the cluster: bootstrapFirst, bootstrapAll or "" for
	// all.
	Bootstrap string `yaml:"bootstrap"`
	// Operations holds the calls that no workload makes, by name.
	Operations map[string]*operation `yaml:"operations"`
	// Views holds the reads that describe replicated state, by name.
	Views map[string]*view `yaml:"views"`
	// Reached maps the name of a milestone to the regular expression that detects it.
	Reached map[string]string `yaml:"reached"`
	// Known lists the known failures.
	Known knownRules `yaml:"known"`
	// Shared lets several workloads run on one cluster.
	Shared bool `yaml:"shared"`
	// Tolerates lists the damage to its files that the server claims to survive.
	Tolerates process.Tolerances `yaml:"tolerates"`
	// Rollback specifies when a node may return to the old version during an upgrade.
	Rollback nemesis.Rollbacks `yaml:"rollback"`
	// Client is decoded by parseClient, because its valid keys depend on the protocol.
	Client yaml.Node `yaml:"client"`
}

// service describes a program that nodes run: the server itself, or one of its services.
type service struct {
	// Build, unless it is nil, builds the program from Go source.
	Build *build `yaml:"build"`
	// Bin is the name or path of the executable. With Build, it names the result.
	Bin list `yaml:"bin"`
	// Start is the command line. It is split into words without a shell.
	Start template `yaml:"start"`
	// Files maps paths relative to the data directory to the content that they have at the first
	// start.
	Files map[string]template `yaml:"files"`
	// Env holds additional environment variables.
	Env map[string]template `yaml:"env"`
	// Unprivileged hides from the program that Ordeal runs as root.
	Unprivileged bool `yaml:"unprivileged"`
	// Ready, unless it is nil, succeeds once the node can serve.
	Ready *probe `yaml:"ready"`
	// Faults is a key of roles. It is required for a service and invalid for the server.
	Faults string `yaml:"faults"`
}

// hasExecutable reports whether the service names its own executable, for which $BIN stands.
func (s service) hasExecutable() bool { return s.Build != nil || s.Bin.first() != "" }

// templates returns the templates that determine how the service starts.
func (s service) templates() []template {
	return slices.Concat([]template{s.Start}, slices.Collect(maps.Values(s.Env)), slices.Collect(maps.Values(s.Files)))
}

// build describes how to build a Go program.
type build struct {
	// Dir is a local source directory, relative to the file. It excludes Module.
	Dir string `yaml:"dir"`
	// Module is a module to download, such as example.com/db@v1.2.3.
	Module string `yaml:"module"`
	// Package is the main package. The default is ".".
	Package string `yaml:"package"`
	// Tags are the build tags.
	Tags []string `yaml:"tags"`
	// Cgo enables cgo for the build.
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
	// Get is the URL.
	Get template `yaml:"get"`
	// Contains is the text. If it is empty, only the status counts.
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
