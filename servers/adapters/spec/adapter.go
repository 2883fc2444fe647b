package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/adapters/program"
)

// Adapter is the servers.Adapter that a file describes. Use [servers.As] to find the optional
// interfaces that depend on the file.
type Adapter struct {
	// file is the decoded file.
	file file
	// embedded is set if the file is part of a Go package; see [Embedded].
	embedded bool
	// dir is the absolute path of the file's directory, or "" if the file is embedded.
	dir string
	// lines is the file's text, in which errors look up their line.
	lines []string
	// programs holds the programs to build, by the name of their service.
	programs map[string]servers.GoProgram
	// client holds the keys that all stock clients have.
	client client
	// protocol is the stock client that the file selects. It is zero for a client program.
	protocol Protocol
	// clientProgram is nil for a stock client.
	clientProgram *clientProgram
	// pool holds the idle processes of the client program.
	pool program.Pool
	// nonVoters holds the IDs of the nodes of the key non_voters.
	nonVoters []int
	// milestones holds the patterns of the key reached.
	milestones map[string]*regexp.Regexp
	// clientMilestones holds the patterns of the client program's key reached.
	clientMilestones map[string]*regexp.Regexp
	// settings holds the settings of the server and of all services, by name.
	settings map[string]setting
	// stockShards is nil unless the stock client lists shards.
	stockShards servers.Shards
	// operations holds the entries of the key operations, sorted by name.
	operations []*operation
	// realTimeCall is the name of a call that runs a command, or "" if none does.
	realTimeCall string
	// traits is computed once the file is valid, because finding the read modes creates clients.
	traits servers.Traits
	// parts holds the implementations of optional interfaces.
	parts []any
}

// Unwrap returns the values that [servers.As] searches.
func (a *Adapter) Unwrap() []any { return a.parts }

// Traits implements servers.Describer.
func (a *Adapter) Traits() servers.Traits { return a.traits }

// findTraits returns the traits that the file describes. RealTime is set to the first reason why
// the system cannot run in simulated time.
func (a loader) findTraits() servers.Traits {
	d := servers.Traits{
		Name:             a.file.Name,
		StartTimeout:     a.file.StartTimeout,
		Nodes:            a.file.Server.Nodes,
		Spares:           a.file.Spares,
		NonVoters:        a.nonVoters,
		Check:            !a.embedded,
		ClientProgram:    a.clientProgram != nil,
		Known:            a.file.Known,
		SharesCluster:    a.file.Shared,
		JoinDelay:        a.joinDelay(),
		ElectionMax:      a.file.Election,
		NoFailover:       a.file.Failover != nil && !*a.file.Failover,
		ValueBytesMax:    a.file.ValueBytes,
		Reads:            a.readModes(),
		Tolerances:       a.tolerances(),
		Rollbacks:        a.file.Rollback,
		Milestones:       a.milestones,
		ClientMilestones: a.clientMilestones,
		NoSettings:       len(a.settings) == 0,
	}
	for _, n := range a.exampleNodes() {
		s := a.serviceOf(n)
		_, built := a.programs[a.programOf(n.Service)]
		if !built {
			d.RealTime = cmp.Or(d.RealTime,
				"only Go servers can be simulated, and "+n.Name+" is not built from Go source")
		} else if !strings.HasPrefix(strings.TrimSpace(s.Start.text), "$BIN") {
			d.RealTime = cmp.Or(d.RealTime, "a wrapper cannot be simulated, and "+n.Name+" is not started as $BIN")
		} else if s.Unprivileged {
			d.RealTime = cmp.Or(d.RealTime, noSimulatedUsers)
		}
	}
	if a.clientProgram != nil && a.clientProgram.Build == nil {
		d.RealTime = cmp.Or(d.RealTime, "the client program has no Go build")
	}
	if a.realTimeCall != "" {
		d.RealTime = cmp.Or(d.RealTime, fmt.Sprintf(noSimulatedCommands, a.realTimeCall))
	}
	return d
}

// noSimulatedCommands is the reason why the given call needs real time.
const noSimulatedCommands = "%s uses run, but only HTTP requests and calls of a client program can be simulated"

// noSimulatedUsers is the reason why the key unprivileged needs real time.
const noSimulatedUsers = "unprivileged needs real time, because a simulated process cannot change its user"

// defaultJoinDelay lets the first node elect itself with the usual timeouts of Raft libraries.
const defaultJoinDelay = 3 * time.Second

// joinDelay returns the value of the key join_delay. Without the key, there is a delay if a user's
// nodes are given the address of the first, because many servers ask to join only once.
func (a loader) joinDelay() time.Duration {
	if a.file.JoinDelay != nil {
		return *a.file.JoinDelay
	}
	namesPeer := func(name string) bool { return refersTo(name, a.file.Server.templates()) }
	if !a.embedded && slices.ContainsFunc([]string{"FIRST", "first", "PEER"}, namesPeer) {
		return defaultJoinDelay
	}
	return 0
}

// tolerances returns the value of the key tolerates. The files that Command writes are never damaged.
func (a loader) tolerances() servers.Tolerances {
	t := a.file.Tolerates
	written := slices.Collect(maps.Keys(a.file.Server.Files))
	t.Except = slices.Concat(t.Except, written)
	return t
}

// Programs implements servers.Builder. A version applies only to the server, and requires that the
// file builds it. Otherwise the error is servers.ErrNoVersions. The result is a copy.
func (a *Adapter) Programs(version string) (map[string]servers.GoProgram, error) {
	programs := maps.Clone(a.programs)
	if version == "" {
		return programs, nil
	}
	server, built := programs[servers.Server]
	if !built {
		return nil, servers.ErrNoVersions
	}
	server.Version = version
	programs[servers.Server] = server
	return programs, nil
}

// Command implements servers.Adapter. It writes only the files that are missing or that use a
// changed setting, because some servers store state in their configuration. They need no sync: a
// power loss reverts only the writes of the node's own processes.
func (a *Adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	if n.Settings.Simulated && a.realTimeCall != "" {
		return nil, fmt.Errorf(noSimulatedCommands, a.realTimeCall)
	}
	cmd, files, err := a.render(n)
	if err != nil {
		return nil, err
	}
	if err := a.newScope(n).checkExecutables(cmd); err != nil {
		return nil, err
	}
	if a.serviceOf(n).Unprivileged {
		if n.Settings.Simulated {
			return nil, errors.New(noSimulatedUsers)
		}
		cmd = withoutRoot(cmd)
	}
	if err := a.newScope(n).writeFiles(files); err != nil {
		return nil, err
	}
	return cmd, nil
}

// checkExecutables returns an error if $BIN or the program of the node's command is not installed.
func (s scope) checkExecutables(cmd *exec.Cmd) error {
	// A file need not name an executable, unless the user wants to replace it.
	bin, err := s.bin()
	if err != nil && s.node.Settings.Bin != "" {
		return fmt.Errorf("-bin replaces $BIN: %w", err)
	}
	if s.node.Settings.Simulated {
		return nil
	}
	if hasBin := err == nil; hasBin {
		// A shell may start the executable, so cmd.Err is not enough.
		if _, err := exec.LookPath(bin); err != nil {
			return fmt.Errorf("%w; install it, or give its path in the key bin or the flag -bin", err)
		}
	}
	// A bundled adapter may replace the program, and the key files may provide it.
	if s.embedded || strings.HasPrefix(cmd.Path, s.node.Dir) {
		return nil
	}
	if _, err := exec.LookPath(cmd.Path); err != nil {
		return fmt.Errorf("%w; start must begin with a program in PATH, "+
			"or with the path of an executable file relative to ordeal.yaml", err)
	}
	return nil
}

// writeFiles writes those of the node's rendered files that are missing or use a changed setting.
func (s scope) writeFiles(files map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(s.node.Dir, name)
		if _, err := os.Stat(path); err == nil && !s.usesChangedSetting(s.node, s.serviceOf(s.node).Files[name]) {
			continue
		}
		dirErr := os.MkdirAll(filepath.Dir(path), 0o755)
		writeErr := os.WriteFile(path, []byte(files[name]), 0o644)
		if err := errors.Join(dirErr, writeErr); err != nil {
			return err
		}
	}
	return nil
}

// render returns a node's command and the content of its files. It has no side effects, so it also
// serves to validate the templates.
func (a *Adapter) render(n *servers.Node) (*exec.Cmd, map[string]string, error) {
	s := a.serviceOf(n)
	in := a.newScope(n)
	in.listen = true
	cmd, err := in.newCommand(s.Start)
	if err != nil {
		return nil, nil, err
	}
	cmd.Dir = n.Dir
	if n.Role == target.RoleStore {
		cmd.Args = append(cmd.Args, n.Settings.Args...)
	} else {
		cmd.Args = append(cmd.Args, in.serviceFlags()...)
	}

	cmd.Env = in.constants()
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		cmd.Env = append(cmd.Env, name+"="+in.expand(s.Env[name]))
	}

	files := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		files[name] = in.expand(s.Files[name])
	}
	return cmd, files, *in.errs
}

// newCommand returns the command for a template. A relative path of the program is relative to the
// file.
func (s scope) newCommand(t template) (*exec.Cmd, error) {
	words, err := s.words(t)
	if err != nil {
		return nil, err
	}
	return exec.Command(s.executable(words[0]), words[1:]...), nil
}

// exampleNodes returns a cluster of two stores and the services, which is never started.
func (a *Adapter) exampleNodes() []*servers.Node {
	return servers.ExampleNodes(a, 2, servers.Settings{})
}

// checkTemplates expands the templates with which the server and each service start, and that of
// the version, to find their mistakes. It returns all errors joined, or nil.
func (a loader) checkTemplates() (errs error) {
	for _, name := range a.serviceNames() {
		_, _, err := a.render(a.exampleOf(name))
		errs = errors.Join(errs, err)
	}
	version := a.newScope(a.exampleNodes()[0])
	version.expand(a.file.Version)
	return errors.Join(errs, *version.errs)
}
