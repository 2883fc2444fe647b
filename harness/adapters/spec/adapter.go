package spec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/harness/adapters/program"
	"ordeal/harness/process"
	"ordeal/nemesis"
)

// Adapter is the process.Adapter that a file describes. Use [process.As] to find the optional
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
	programs map[string]process.GoProgram
	// client holds the keys that all stock clients have.
	client client
	// protocol is the stock client that the file selects. It is zero for a client program.
	protocol Protocol
	// clientProgram is nil for a stock client.
	clientProgram *clientProgram
	// pool holds the idle processes of the client program.
	pool program.Pool
	// milestones holds the patterns of the key reached.
	milestones map[string]*regexp.Regexp
	// operations holds the entries of the key operations, sorted by name.
	operations []*operation
	// realTimeCall is the name of an operation or view that runs a command, or "" if none does.
	realTimeCall string
	// traits is computed once the file is valid, because finding the read modes creates clients.
	traits process.Traits
	// parts holds the implementations of optional interfaces.
	parts []any
}

// Unwrap returns the values that [process.As] searches.
func (a *Adapter) Unwrap() []any { return a.parts }

// Traits implements process.Describer.
func (a *Adapter) Traits() process.Traits { return a.traits }

// findTraits returns the traits that the file describes. RealTime is set to the first reason why
// the system cannot run in simulated time.
func (a *Adapter) findTraits() process.Traits {
	d := process.Traits{
		Name:          a.file.Name,
		StartTimeout:  a.file.StartTimeout,
		Nodes:         a.file.Nodes,
		Check:         !a.embedded,
		ClientProgram: a.clientProgram != nil,
		Known:         a.file.Known,
		SharesCluster: a.file.Shared,
		JoinDelay:     a.joinDelay(),
		ElectionMax:   a.file.Election,
		Reads:         a.readModes(),
		Tolerances:    a.tolerances(),
		Rollbacks:     a.file.Rollback,
		Milestones:    a.milestones,
		NoSettings:    len(a.file.Settings) == 0,
	}
	for _, n := range a.exampleNodes() {
		s := a.serviceOf(n)
		_, built := a.programs[a.programOf(n)]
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

// noSimulatedCommands is the reason why the given operation or view needs real time.
const noSimulatedCommands = "%s uses run, but only HTTP requests and calls of a client program can be simulated"

// noSimulatedUsers is the reason why the key unprivileged needs real time.
const noSimulatedUsers = "unprivileged needs real time, because a simulated process cannot change its user"

// defaultJoinDelay lets the first node elect itself with the usual timeouts of Raft libraries.
const defaultJoinDelay = 3 * time.Second

// joinDelay returns the value of the key join_delay. Without the key, there is a delay if a user's
// nodes are given the address of the first, because many servers ask to join only once.
func (a *Adapter) joinDelay() time.Duration {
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
func (a *Adapter) tolerances() process.Tolerances {
	t := a.file.Tolerates
	written := slices.Collect(maps.Keys(a.file.Server.Files))
	t.Except = slices.Concat(t.Except, written)
	return t
}

// Programs implements process.Builder. A version applies only to the server, and requires that the
// file builds it. Otherwise the error is process.ErrNoVersions. The result is a copy.
func (a *Adapter) Programs(version string) (map[string]process.GoProgram, error) {
	programs := maps.Clone(a.programs)
	if version == "" {
		return programs, nil
	}
	server, built := programs[process.Server]
	if !built {
		return nil, process.ErrNoVersions
	}
	server.Version = version
	programs[process.Server] = server
	return programs, nil
}

// roles maps the values of a service's faults key to the role that receives those faults.
var roles = map[string]nemesis.Role{"all": nemesis.RolePD, "network": nemesis.RoleClient}

// binPattern matches a use of $BIN.
var binPattern = regexp.MustCompile(`\$\{?BIN\b`)

// Helpers implements process.Helpers. Each service has one node. The number of stores makes no
// difference. The helpers are sorted by name.
func (a *Adapter) Helpers(int) (all []process.Helper) {
	for _, name := range slices.Sorted(maps.Keys(a.file.Services)) {
		s := a.file.Services[name]
		runsServer := !s.hasExecutable() && binPattern.MatchString(s.Start.text)
		all = append(all, process.Helper{Name: name, Role: roles[s.Faults], RunsServer: runsServer})
	}
	return all
}

// serviceOf returns the part of the file that describes n.
func (a *Adapter) serviceOf(n *process.Node) service {
	if n.Role == nemesis.RoleStore {
		return a.file.Server
	}
	return a.file.Services[n.Name]
}

// programOf returns the name of the service whose executable a node uses. A service without an
// executable of its own uses the server's.
func (a *Adapter) programOf(n *process.Node) string {
	if n.Role != nemesis.RoleStore && a.serviceOf(n).hasExecutable() {
		return n.Name
	}
	return process.Server
}

// bin returns the value of $BIN. In order of precedence, that is the executable that was built or
// given with -bin, the key bin, and the name of a program that is yet to be built.
func (s scope) bin() (string, error) {
	name := s.programOf(s.node)
	owner := s.file.Server
	built := s.node.Settings.Bin
	if name != process.Server {
		owner = s.file.Services[name]
		built = s.node.Settings.Programs[name]
	}
	if !owner.hasExecutable() {
		return "", errors.New("the file needs build or bin")
	}
	if built != "" {
		return built, nil
	}
	return cmp.Or(s.findExecutable(owner.Bin), s.programs[name].Name), nil
}

// findExecutable returns the first installed executable among the candidates of the key bin. Among
// the matches of a pattern, it prefers the last in alphabetical order, which is usually the newest
// version. If none is installed, it returns the first candidate, or "" if there is none.
func (a *Adapter) findExecutable(candidates list) string {
	for _, candidate := range candidates {
		paths := []string{a.executable(candidate)}
		if strings.Contains(candidate, "/") {
			matches, _ := filepath.Glob(paths[0]) // parseService has checked the pattern
			paths = append(matches, paths[0])
		}
		for _, path := range slices.Backward(paths) {
			if _, err := exec.LookPath(path); err == nil {
				return path
			}
		}
	}
	return a.executable(candidates.first())
}

// Command implements process.Adapter. It writes only the files that are missing, because some
// servers store state in their configuration. They need no sync: a power loss reverts only the
// writes of the node's own processes.
func (a *Adapter) Command(n *process.Node) (*exec.Cmd, error) {
	if n.Settings.Simulated && a.realTimeCall != "" {
		return nil, fmt.Errorf(noSimulatedCommands, a.realTimeCall)
	}
	cmd, files, err := a.render(n)
	if err != nil {
		return nil, err
	}

	// A file need not name an executable, unless the user wants to replace it.
	bin, err := a.newScope(n).bin()
	if err != nil && n.Settings.Bin != "" {
		return nil, fmt.Errorf("-bin replaces $BIN: %w", err)
	}
	if err == nil && !n.Settings.Simulated {
		// A shell may start the executable, so cmd.Err is not enough.
		if _, err := exec.LookPath(bin); err != nil {
			return nil, fmt.Errorf("%w; install it, or give its path in the key bin or the flag -bin", err)
		}
	}
	// A bundled adapter may replace the program, and the key files may provide it.
	if !n.Settings.Simulated && !a.embedded && !strings.HasPrefix(cmd.Path, n.Dir) {
		if _, err := exec.LookPath(cmd.Path); err != nil {
			return nil, fmt.Errorf("%w; start must begin with a program in PATH, "+
				"or with the path of an executable file relative to ordeal.yaml", err)
		}
	}
	if a.serviceOf(n).Unprivileged {
		if n.Settings.Simulated {
			return nil, errors.New(noSimulatedUsers)
		}
		cmd = withoutRoot(cmd)
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(n.Dir, name)
		if _, err := os.Stat(path); err == nil {
			continue
		}
		dirErr := os.MkdirAll(filepath.Dir(path), 0o755)
		writeErr := os.WriteFile(path, []byte(files[name]), 0o644)
		if err := errors.Join(dirErr, writeErr); err != nil {
			return nil, err
		}
	}
	return cmd, nil
}

// render returns a node's command and the content of its files. It has no side effects, so it also
// serves to validate the templates.
func (a *Adapter) render(n *process.Node) (*exec.Cmd, map[string]string, error) {
	s := a.serviceOf(n)
	in := a.newScope(n)
	in.listen = true
	cmd, err := in.newCommand(s.Start)
	if err != nil {
		return nil, nil, err
	}
	cmd.Dir = n.Dir
	if n.Role == nemesis.RoleStore {
		cmd.Args = append(cmd.Args, n.Settings.Args...)
	}

	cmd.Env = in.constants()
	if len(cmd.Env)+len(s.Env) > 0 && !n.Settings.Simulated { // a simulated process inherits nothing
		cmd.Env = append(os.Environ(), cmd.Env...)
	}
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
func (a *Adapter) exampleNodes() []*process.Node {
	return process.ExampleNodes(a, 2, process.Settings{})
}

// checkTemplates expands the templates of all nodes, to find their mistakes. It returns all errors
// joined, or nil.
func (a *Adapter) checkTemplates() (errs error) {
	nodes := a.exampleNodes()[1:] // the second store and the services
	for _, n := range nodes {
		_, _, commandErr := a.render(n)
		_, _, readyErr := a.serviceOf(n).Ready.expand(a.newScope(n))
		errs = errors.Join(errs, commandErr, readyErr)
	}
	_, _, err := a.file.Leader.expand(a.newScope(nodes[0]))
	return errors.Join(errs, err)
}

// expand returns the URL and the expected text for a node. Both are "" if p is nil.
func (p *probe) expand(s scope) (url, contains string, err error) {
	if p != nil {
		url = s.expand(p.Get)
		contains = s.expand(p.Contains)
	}
	return url, contains, *s.errs
}

// probeClient uses a new connection for each probe, and no proxy.
var probeClient = http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}

// responseMax is the number of bytes that a probe reads.
const responseMax = 16 << 20

// run returns nil if the probe succeeds. That requires a 2xx status and the expected text within
// the first responseMax bytes of the body. Only ctx bounds the request.
func (p *probe) run(ctx context.Context, s scope) error {
	url, contains, err := p.expand(s)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := probeClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, responseMax))
	if err != nil {
		return err
	}
	if response.StatusCode < http.StatusOK || response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("get %s: %s", url, response.Status)
	}
	if !strings.Contains(string(body), contains) {
		return fmt.Errorf("get %s: the response does not contain %q", url, contains)
	}
	return nil
}

// leaderProbe implements process.LeaderReporter for the leader key. On other nodes, its error
// describes the response, which reveals a probe that can never match.
type leaderProbe struct{ a *Adapter }

// Leads reports whether the probe succeeds on n. A service never leads and is not probed.
func (l leaderProbe) Leads(ctx context.Context, n *process.Node) (bool, error) {
	if n.Role != nemesis.RoleStore {
		return false, nil
	}
	err := l.a.file.Leader.run(ctx, l.a.newScope(n))
	return err == nil, err
}
