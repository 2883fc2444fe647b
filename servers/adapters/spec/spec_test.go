package spec

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/network"
)

// fakeOptions holds the client options of the protocol "fake".
type fakeOptions struct {
	Read  string `yaml:"read"`
	Peer  string `yaml:"peer"`
	Nodes int    `yaml:"nodes"`
}

// fakeClient records the address and the options that it was dialed with. It serves no operations.
type fakeClient struct {
	servers.Client
	address string
	options fakeOptions
}

func (fakeClient) Close()                                             {}
func (fakeClient) Leads(context.Context, *servers.Node) (bool, error) { return true, nil }

var fakeProtocol = NewProtocol("fake", func(address string, o fakeOptions) (fakeClient, error) {
	if o.Read == "b" && o.Nodes == 1 {
		return fakeClient{}, errors.New("one node has no mode b")
	}
	return fakeClient{address: address, options: o}, nil
}, servers.Read{Name: "a"}, servers.Read{Name: "b"})

const validClient = "client: {protocol: fake, port: 1}\n"

func load(t *testing.T, text string) (*Adapter, error) {
	path := filepath.Join(t.TempDir(), "ordeal.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return Load(path, fakeProtocol)
}

// TestMistakesHaveLines checks that the error for an invalid file names the line and the problem.
func TestMistakesHaveLines(t *testing.T) {
	t.Parallel()
	const start = "start: db\n"
	for text, want := range map[string]string{
		"":                            ":1: the file is empty",
		"start: a\n b: c\n":           ":2: mapping values",
		start + "---\nnodes: 5\n":     ":2: a second document",
		"- a\n":                       ":1: want keys and values",
		start:                         ":1: missing key client",
		validClient:                   ":1: missing start",
		start + "node: 3\n":           `:2: unknown key "node" (did you mean nodes?)`,
		start + "size: 3\n":           `:2: unknown key "size" (valid: bin, bootstrap, build, client,`,
		start + start:                 `:2: mapping key "start" already defined`,
		start + "nodes: x\n":          ":2: cannot unmarshal",
		start + "nodes: 0\n":          ":2: nodes: want 1 to 15",
		"\nstart: [a, b]\n":           ":2: want a string",
		start + "election: 5":         ":2: cannot unmarshal",
		start + "rollback: sometimes": ":2: rollback: want never, mixed",

		validClient + start + "non_voters: [n4]":                  `:3: non_voters: unknown node "n4"`,
		validClient + start + "non_voters: [n1, n2, n3]":          ":3: non_voters: n1 must vote",
		validClient + start + "non_voters: [n2, n2]":              ":3: non_voters: duplicate node n2",
		validClient + start + "non_voters: [n2]\nspares: 1":       ":3: non_voters cannot be combined with spares",
		validClient + start + "non_voters: [n2]\nfailover: false": ":3: non_voters cannot be combined with failover",
		validClient + start + "non_voters: [n2]\nshards: {get: 'http://$HOST:1'}": ":3: non_voters cannot be " +
			"combined with shards",

		start + "build:\n  tag: [a]\n":              `:3: unknown key "tag"`,
		start + "build: {}\n":                       ":1: start does not use $BIN",
		start + "build: {module: a.b/c}\n":          ":2: build: want a module with a version",
		start + "build: {package: ./gone}\n":        ":2: build: stat ",
		start + "files:\n  ../x: y\n":               `:3: file name "../x"`,
		start + "services:\n  s3: {start: x}\n":     ":3: service s3 needs faults",
		start + "services:\n  dir: {faults: all}\n": `:3: invalid service name "dir"`,
		validClient + "start: $BIN\n":               ":2: $BIN: the file needs build or bin",

		validClient + "start: >\n  a $DIR\n  $HOTS:1\n": ":4: $HOTS:1: unknown variable " +
			"(did you mean HOST?)",
		validClient + "start: a $WHERE\n": ":2: $WHERE: unknown variable (valid: ADDR, FIRST, HOST, PEER, BIN,",

		validClient + "start: a $HOST:70000\n":             ":2: $HOST:70000: want a port",
		validClient + "start: a ${every $ID}\n":            ":2: ${every: unknown function",
		validClient + "start: a ${each $ID\n":              ":2: ${each: missing }",
		validClient + "start: a ${if $ID b}\n":             ":2: ${if: want $IS_FIRST",
		validClient + "start: a ${if $IS_SINGLE $X}\n":     ":2: $X: unknown variable",
		validClient + "start: a && b\n":                    ":2: && needs a shell",
		validClient + "start: a 'b\n":                      ":2: unclosed quote",
		validClient + start + "leader: {contains: x}":      ":3: leader: want exactly one of the keys",
		validClient + start + "env: {A: $B}\n":             ":3: $B: unknown variable",
		validClient + start + "files:\n a: |\n  b\n  $C\n": ":6: $C: unknown variable",
		validClient + start + "ready: {get: 'http://$X'}":  ":3: $X: unknown variable",

		start + "client: {port: 1}\n":        ":2: the client needs either protocol",
		start + "client: {protocol: x}\n":    `:2: unknown protocol "x" (valid: fake)`,
		start + "client: {protocol: fake}\n": ":2: the client needs either port or address",
		start + "client:\n protocol: fake\n port: 1\n x: 1\n": `:5: unknown key "x" ` +
			`(valid: address, admin, nodes, peer, port,`,
		start + "client: {protocol: fake, port: 1, read: bad}\n":       `:2: unknown read mode "bad" (valid: a, b)`,
		start + "client: {protocol: fake, port: 1, nodes: 1, read: b}": ":2: client: one node has no mode b",
		start + "client: {protocol: fake, port: 1, peer: $X}\n":        ":2: $X: unknown variable",
		start + "client: {protocol: fake, port: 1, nodes: $DIR}\n":     ":2: cannot unmarshal",
		start + "client: {build: ./gone}\n":                            ":2: build: stat ",
		start + "client: {build: ., args: [$X]}\n":                     ":2: $X: unknown variable",
		start + "client: {run: a, isolation: high}\n":                  ":2: unknown isolation level",
		start + "client: {run: a, reached: {b: (}}\n":                  ":2: error parsing regexp",
		start + "client: {run: a $X}\n":                                ":2: $X: unknown variable",

		start + "client: {run: a, build: .}\n": ":2: the client needs either protocol, or one of",
	} {
		_, err := load(t, text)
		require.ErrorContains(t, err, "ordeal.yaml"+want, text)
	}
}

// proxiedNetwork changes both the host and the port, as a network of proxies does.
type proxiedNetwork struct{ network.Network }

func (proxiedNetwork) Listen(node, port int) string { return fmt.Sprintf("in%d:%d", node, port+node) }
func (proxiedNetwork) Addr(node, port int) string   { return fmt.Sprintf("out%d:%d", node, port+node) }

// proxiedNodes returns a's example nodes on a proxiedNetwork. Their directories contain spaces and
// quotes, which expansion must preserve.
func proxiedNodes(t *testing.T, a *Adapter, s servers.Settings) (all []*servers.Node) {
	for _, n := range a.exampleNodes() {
		n.Dir = filepath.Join(t.TempDir(), `it's "here"`)
		n.Settings = s
		all = append(all, servers.NodeFor(*n, proxiedNetwork{}))
	}
	for _, n := range all {
		n.All = all
	}
	return all
}

func TestClientsBelongToTheNodeThatTheyAsk(t *testing.T) {
	t.Parallel()
	for template, want := range map[string]struct{ address, gateway string }{
		"${each $HOST:10}":            {"out2:12,out1:11", "n2"},
		"$HOST:10,${others $HOST:10}": {"out2:12,out1:11", "n2"},
		"${others $HOST:10}":          {"out1:11", "n1"},
		"sql://me@$FIRST:10/db":       {"sql://me@out1:11/db", "n1"},
		"elsewhere:10":                {"elsewhere:10", "n2"},
	} {
		a, err := load(t, "start: db\nclient: {protocol: fake, address: '"+template+"'}\n")
		require.NoError(t, err)
		n := proxiedNodes(t, a, servers.Settings{})[1]
		c, err := a.Dial(t.Context(), n)
		require.NoError(t, err)
		require.Equal(t, want.address, c.(fakeClient).address)
		require.Equal(t, want.gateway, a.Gateway(n).Name, template)
	}
}

// TestCommand checks the expansion of variables and functions in a node's command line,
// environment, files and client options.
func TestCommand(t *testing.T) {
	t.Parallel()
	a, err := load(t, `
build: {module: example.com/db/v2@v2.0.0, tags: [x]}
start: >
  $BIN --dir=$DIR "$DIR/a b" $HOST:10 $ADDR:10 $HOST ${port 10} $FIRST:10 $S3:10 $$5 ${NAME}x ''
  ${each $NAME=$HOST:10} ${others --peer $ID }${if $IS_FIRST --new} ${unless $IS_FIRST --join ${first $NAME}}
env: {A: $ID of $NODES}
files:
  conf/a: "a { b: $HOST:10 }"
services:
  s3: {start: $BIN s3 $HOST:10, faults: network}
client: {protocol: fake, port: 10, peer: "$FIRST:20", nodes: $NODES, read: a}
`)
	require.NoError(t, err)
	nodes := proxiedNodes(t, a, servers.Settings{Bin: "/bin/db", Args: []string{"-v"}, Read: "b", Simulated: true})
	n := nodes[1]
	cmd, err := a.Command(n)
	require.NoError(t, err)
	require.Equal(t, []string{
		"/bin/db", "--dir=" + n.Dir, n.Dir + "/a b",
		"in2:12", "out2:12", "in2", "12", "out1:11", "out3:13", // addresses
		"$5", "n2x", "",
		"n1=out1:11,n2=out2:12", "--peer", "1", "--join", "n1", // functions
		"-v",
	}, cmd.Args)
	require.Equal(t, []string{"A=2 of 2"}, cmd.Env)

	conf := filepath.Join(n.Dir, "conf/a")
	text, err := os.ReadFile(conf)
	require.NoError(t, err)
	require.Equal(t, "a { b: in2:12 }", string(text))
	require.NoError(t, os.WriteFile(conf, []byte("changed"), 0o644))
	_, err = a.Command(n)
	require.NoError(t, err)
	text, _ = os.ReadFile(conf)
	require.Equal(t, "changed", string(text), "a restart must keep the server's changes")

	cmd, err = a.Command(nodes[2])
	require.NoError(t, err)
	require.Equal(t, []string{"/bin/db", "s3", "in3:13"}, cmd.Args)
	require.Equal(t, []servers.Helper{{Name: "s3", Service: "s3", Role: target.RoleClient, RunsServer: true}},
		a.Helpers(2))

	c, err := a.Dial(t.Context(), n)
	require.NoError(t, err)
	require.Equal(t, fakeClient{address: "out2:12", options: fakeOptions{Read: "b", Peer: "out1:21", Nodes: 2}}, c)

	programs, err := a.Programs("v2.1.0")
	require.NoError(t, err)
	require.Equal(t, map[string]servers.GoProgram{
		servers.Server: {Name: "db", Module: "example.com/db/v2", Version: "v2.1.0", Package: ".", Tags: []string{"x"}},
	}, programs)
	require.Equal(t, servers.Traits{
		Name:       "db",
		NoSettings: true,
		JoinDelay:  defaultJoinDelay,
		Reads:      []servers.Read{{Name: "a"}, {Name: "b"}},
		Tolerances: servers.Tolerances{Except: []string{"conf/a"}},
		Milestones: map[string]*regexp.Regexp{},
		Check:      true,
	}, a.Traits())
}

func TestLists(t *testing.T) {
	t.Parallel()
	const start = "start: db ${each $INDEX,$NAME;} ${each $ID|} ${each $ID,} ${others $ID;} ${each $ID/}\n"
	a, err := load(t, start+validClient)
	require.NoError(t, err)
	cmd, _, err := a.render(a.exampleNodes()[0])
	require.NoError(t, err)
	require.Equal(t, []string{"db", "0,n1;1,n2", "1|2", "1,2", "2", "1/,2/"}, cmd.Args)
}

// TestPackageIsBuiltInItsDirectory checks the choice that lets a package have its own go.mod.
func TestPackageIsBuiltInItsDirectory(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	dir := filepath.Join(root, "cmd", "db")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	a, err := load(t, fmt.Sprintf("build: {dir: %q, package: ./cmd/db}\nstart: $BIN\n%s", root, validClient))
	require.NoError(t, err)
	require.Equal(t, servers.GoProgram{Name: "db", NameIsDefault: true, Dir: dir, Package: "."}, a.programs[servers.Server])
}

func TestOptionalInterfaces(t *testing.T) {
	t.Parallel()
	a, err := load(t, "start: db\n"+validClient)
	require.NoError(t, err)
	require.Empty(t, a.Unwrap())
	require.Equal(t, "only Go servers can be simulated, and n1 is not built from Go source",
		a.Traits().RealTime)

	a, err = load(t, "start: db\nelection: 7s\nclient: {protocol: fake, port: 1, admin: true}\n")
	require.NoError(t, err)
	require.Equal(t, 7*time.Second, a.Traits().ElectionMax)
	reporter, _ := servers.As[servers.LeaderReporter](a)
	leads, err := reporter.Leads(t.Context(), a.exampleNodes()[0])
	require.True(t, leads, err)
	_, ok := servers.As[servers.Views](a)
	require.False(t, ok)
}

func TestReads(t *testing.T) {
	t.Parallel()
	for client, want := range map[string]int{
		validClient: 2,
		"client: {protocol: fake, port: 1, nodes: 1}": 1,
		"client: {run: a}": 0,
	} {
		a, err := load(t, "start: db\n"+client)
		require.NoError(t, err)
		require.Len(t, a.Traits().Reads, want, client)
	}
}

func TestLeaderProbeReportsTheTerm(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"term": 30000000, "raft": {"current_term": "7"}}`)
	}))
	defer server.Close()
	for key, want := range map[string]uint64{"": 30000000, ", term: raft.current_term": 7, ", term: epoch": 0} {
		a, err := load(t, "start: db\nleader: {get: "+server.URL+key+"}\n"+validClient)
		require.NoError(t, err)
		reporter, _ := servers.As[servers.LeaderReporter](a)
		var term uint64
		_, err = reporter.Leads(live.WithTerm(t.Context(), &term), a.exampleNodes()[0])
		require.Equal(t, want, term, key)
		require.Equal(t, want == 0, err != nil, key)
	}
}

func TestProbes(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/n2" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, "leader n2")
	}))
	defer server.Close()
	const text = "start: db\nready: {get: URL/$NAME}\nleader: {get: URL, contains: leader $NAME}\n"
	a, err := load(t, strings.ReplaceAll(text, "URL", server.URL)+validClient)
	require.NoError(t, err)
	reporter, _ := servers.As[servers.LeaderReporter](a)
	for i, n := range a.exampleNodes() {
		leads, err := reporter.Leads(t.Context(), n)
		require.Equal(t, i == 1, leads)
		if !leads {
			require.ErrorContains(t, err, `does not contain "leader n1"`)
			require.ErrorIs(t, err, servers.ErrNotLeader)
		}
		require.Equal(t, i == 0, a.Ready(t.Context(), n) == nil)
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = reporter.Leads(canceled, a.exampleNodes()[0])
	require.Error(t, err)
	require.NotErrorIs(t, err, servers.ErrNotLeader, "a node that does not respond may still lead")
}

// TestClientProgramExamples loads the examples of docs/guides/client-programs.md.
func TestClientProgramExamples(t *testing.T) {
	t.Parallel()
	for dir, want := range map[string][]string{
		"raftd/testclient": {"/built/testclient", "out1:8081"},
		"raftd/python":     {"python3", "client.py", "out1:8081"},
	} {
		a, err := Load(filepath.Join("../../../examples", dir, "ordeal.yaml"))
		require.NoError(t, err)
		nodes := proxiedNodes(t, a, servers.Settings{Programs: map[string]string{clientName: "/built/testclient"}})
		cmd, err := a.clientCommand(nodes[0])
		require.NoError(t, err)
		require.Equal(t, want, cmd.Args)
		require.Equal(t, dir == "raftd/testclient", a.Traits().RealTime == "", "only a Go build runs in simulated time")
	}
}
