// Package spec turns an ordeal.yaml file into a servers.Adapter. The file describes how to build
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
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/harness/known"
	"ordeal/nemesis/target"
	"ordeal/servers"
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
	// in its output, and the rules of `known` compare it. Set it for a script, whose default checksum
	// is only that of its interpreter.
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
	// Spares is how many of the `nodes` are no members when the cluster starts. The fault `resize` adds
	// them later, and permanently removes other nodes, with the operations `add` and `remove`. The cluster
	// never becomes smaller than it was at the start. `${each}` and `$NODES` cover only the members.
	//
	// Default: 0
	// Example: 2
	Spares int `yaml:"spares"`
	// NonVoters names the nodes that replicate the data but never vote or lead, such as ZooKeeper's
	// observers or etcd's learners. `$IS_VOTER` is false on them, and the operation `promote` omits
	// them. A majority of the other nodes must serve without them, and some partitions leave the leader
	// with them. n1 must vote. The key cannot be combined with `shards`, `spares` or `failover: false`.
	//
	// Default: none
	// Example: [n4, n5]
	NonVoters []string `yaml:"non_voters"`
	// Services describes other programs that the server needs, such as a coordinator or an object
	// store, by name. Each runs on nodes of its own.
	//
	// Example: {s3: {bin: my-s3, start: "$BIN --listen $HOST:9000", faults: network}}
	Services map[string]service `yaml:"services"`
	// Shards describes a call that lists the shards of a server that divides its keys among several
	// groups of replicas. With it, faults can target each shard and its leader, operations can change
	// shards, and Ordeal checks the list after the faults.
	//
	// Default: none, unless the built-in client lists shards
	// Example: {get: "http://$HOST:8080/shards", replicas: 3}
	Shards *shardList `yaml:"shards"`
	// Election is the longest time that the server needs to replace a failed leader. Ordeal paces
	// its faults by it, so that a slow server has time to elect a leader between them. If you declare it, a
	// run fails unless a healthy majority serves within four such times and two timeouts of a request.
	// Otherwise the limit is that of a recovery, and a missed failover makes the run INCONCLUSIVE.
	// With `failover: false`, an outage during a fault of a minority is only a warning.
	//
	// Default: the time that the check measures, or else 2s
	// Example: 5s
	Election time.Duration `yaml:"election"`
	// Failover is false for a server that does not promise to serve while a minority of its nodes is faulty,
	// such as a primary whose standbys never take over. Runs then omit the step `partial-healing`. That
	// also covers a faulty standby, for which a primary may wait. If an outage outlasts the limit although a
	// majority is untouched, the run passes with a warning.
	//
	// Default: true
	// Example: false
	Failover *bool `yaml:"failover"`
	// ValueBytes is the size of the largest value that the server and its client accept, from 16 to
	// 1048576. Each seed chooses how large its values are, up to this limit. A request may carry two such
	// values.
	//
	// Default: 30000
	// Example: 1000
	ValueBytes int `yaml:"value_bytes"`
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
	Tolerates servers.Tolerances `yaml:"tolerates"`
	// Rollback specifies whether a test with -upgrade-to may return a node to the old version:
	// `never`, `mixed` (only while some node has never run the new version) or `always`.
	//
	// Default: never
	// Example: mixed
	Rollback target.Rollbacks `yaml:"rollback" jsonschema:"enum=never,enum=mixed,enum=always"`
	// Client specifies how Ordeal reads and writes data: with a built-in client, which
	// `protocol` selects, or with a client program of your own.
	//
	// Example: {protocol: etcd, port: 2379}
	Client yaml.Node `yaml:"client" jsonschema:"required"`
}

// knownRules is the value of the key known.
type knownRules []known.Rule

// UnmarshalYAML implements yaml.Unmarshaler. A single rule is short for a list of one.
func (k *knownRules) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.SequenceNode {
		node = &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{node}}
	}
	return node.Decode((*[]known.Rule)(k))
}

// Load reads the file at path. protocols holds the clients that the file can select.
//
// An error about the content has one line for each mistake, in the form PATH:LINE: MESSAGE.
func Load(path string, protocols ...Protocol) (*Adapter, error) {
	text, err := servers.ReadFile(path)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	a := &Adapter{dir: dir}
	if err := a.loader().parse(string(text), protocols); err != nil {
		return nil, withPath(path, err)
	}
	a.file.Name = cmp.Or(a.file.Name, a.loader().defaultName(path))
	a.traits = a.loader().findTraits()
	return a, nil
}

// Embedded returns the adapter for a file that is part of a Go package and uses one protocol. Such
// a system is known to work, so it is not checked before a run, and real time is its default.
// Embedded panics if the file is invalid.
func Embedded(text string, protocol Protocol) *Adapter {
	a := &Adapter{embedded: true}
	if err := a.loader().parse(text, []Protocol{protocol}); err != nil {
		panic(fmt.Sprintf("embedded file of %s: %v", protocol.name, err))
	}
	a.traits = a.loader().findTraits()
	return a
}

// loader is the part of an adapter that checks the decoded file, and derives the other fields from it.
// It is used only before Load returns.
type loader struct{ *Adapter }

// loader returns a loader that fills in a.
func (a *Adapter) loader() loader { return loader{a} }

// parse decodes and validates a file. The templates and the client are checked only if the keys are
// valid, because expansion relies on them.
func (a loader) parse(text string, protocols []Protocol) error {
	root, err := parseDocument(text)
	if err != nil {
		return err
	}
	a.lines = strings.Split(text, "\n")
	if isComposeFile(root) {
		return errorAt(1, "this is a Compose file, and Ordeal does not run containers; "+
			"`ordeal init` writes a template, into which you can copy the server's command")
	}
	if err := resolveEnvironment(root); err != nil {
		return err
	}
	if !a.embedded {
		protectLiterals(root)
	}
	if err := a.applyDefaults(root, protocols); err != nil {
		return err
	}
	// An unknown key comes first, because it is the reason why its value is not expanded.
	if err := cmp.Or(checkKeys(root, reflect.TypeFor[file]()), a.checkPlainText(root)); err != nil {
		return err
	}
	if err := root.Decode(&a.file); err != nil {
		return err
	}

	var m mistakes
	a.file.checkTopLevel(root, &m)
	a.parseServices(root, &m)
	a.parseSettings(root, &m) // adds constants to the programs, so it must come second
	a.milestones = parseReached(root, a.file.Reached, &m)
	if err := errors.Join(m...); err != nil {
		return err
	}

	a.addLeaderProbes() // before those of the client, which they replace
	templatesErr := a.checkTemplates()
	clientErr := a.parseClient(protocols)
	if clientErr != nil {
		return errors.Join(templatesErr, clientErr) // the valid operations depend on the client
	}
	a.parseProbes(root, &m)
	a.parseShards(root, &m)
	return errors.Join(templatesErr, errors.Join(m...), errors.Join(a.parseDeclared(root)...))
}

// checkTopLevel validates the keys that describe the whole system.
func (f *file) checkTopLevel(root *yaml.Node, m *mistakes) {
	if hasKey(root, "election") {
		m.require(f.Election > 0, child(root, "election"), "election: want a positive duration, such as 5s")
	}
	if hasKey(root, "start_timeout") {
		m.require(f.StartTimeout >= time.Second, child(root, "start_timeout"), "start_timeout: want 1s or more")
	}
	if hasKey(root, "value_bytes") {
		m.require(f.ValueBytes >= servers.ValueBytesMin && f.ValueBytes <= servers.ValueBytesLimit,
			child(root, "value_bytes"), "value_bytes: want %d to %d", servers.ValueBytesMin, servers.ValueBytesLimit)
	}
	if f.JoinDelay != nil {
		m.require(*f.JoinDelay >= 0 && *f.JoinDelay <= time.Minute, child(root, "join_delay"),
			"join_delay: want 0s to 1m")
	}
	m.require(f.Server.Faults == "", child(root, "faults"),
		"faults applies only to services; use -nemesis for the server")
	m.require(f.Server.Transfer == nil, child(root, "transfer"),
		"transfer applies only to services; move it under operations")
	rules := []target.Rollbacks{"", target.RollbackNever, target.RollbackMixed, target.RollbackAlways}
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

// parseReached compiles the expressions under the key reached of a mapping.
func parseReached(mapping *yaml.Node, expressions map[string]string, m *mistakes) map[string]*regexp.Regexp {
	patterns := map[string]*regexp.Regexp{}
	for _, name := range slices.Sorted(maps.Keys(expressions)) {
		pattern, err := regexp.Compile(expressions[name])
		m.require(err == nil, child(child(mapping, "reached"), name), "%v", err)
		patterns[name] = pattern
	}
	return patterns
}
