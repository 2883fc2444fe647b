package report

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// abortedRead returns a run in which a client reads a write of a failed transaction.
func abortedRead() Data {
	put := checker.Op{ID: 1, Client: 1, Kind: checker.Put, Key: "x", Value: "store 2", Store: 1,
		Invoke: 2 * second, Return: 4 * second, Outcome: checker.Failed, Err: "too large"}
	get := checker.Op{ID: 2, Client: 2, Kind: checker.Get, Key: "x", Found: true, Read: put.Value, Store: 2,
		Invoke: 3 * second, Return: 5 * second, Outcome: checker.Ok}
	transaction := requestOf(&put)
	transaction.Text = "transaction {put x; put y}"
	return Data{
		System:     "db v1",
		Verdict:    checker.FAIL,
		Settings:   []string{"cache=default", "batch=4"},
		Nodes:      []Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}},
		Violations: []checker.Violation{*checker.NewUnwrittenValue(&get, get.Read, &put)},
		Requests:   []Request{transaction, requestOf(&get)},
		Faults: []world.FaultRecord{
			{Fault: "pause store(1)", AtS: 0.1, HealS: 0.2, Nodes: []world.NodeID{1}, TookEffect: true},
			{Fault: "kill store(2)", Named: "kill n2", Description: "the nodes lose power", AtS: 1, HealS: 2,
				Evidence: "n2 down", Nodes: []world.NodeID{2}, TookEffect: true},
			{Description: "n2: lost wal/1", AtS: 1, HealS: 1, Nodes: []world.NodeID{2}, TookEffect: true},
			{Description: "too late", AtS: 9, HealS: 9, TookEffect: true},
		},
		FollowUp: FollowUp{
			Shrinking: &Shrinking{Attempts: 7, TimedOut: true, RemovedFaults: []int{0}},
		},
		Known: []Known{{Name: "aborted read", Status: "listed", Link: "https://example.com/1"}},
	}
}

func TestIssue(t *testing.T) {
	t.Parallel()
	issue := strings.ReplaceAll(Issue(abortedRead()), "`", "'")
	require.Contains(t, issue, `
1. (1.000–2.000 s) **Fault** 'kill n2': the nodes lose power
   - effect: n2 down
   - hit n2, which gave the wrong response
2. (1.000 s, during step 1) n2: lost wal/1
   - earlier, hit n2, which gave the wrong response
3. (2.000–4.000 s) c1 to n1: 'transaction {put x; put y}'
   - response: 'failed: too large'
   - the part that matters: put x = "store 2" → failed
4. (3.000–5.000 s, during step 3) c2 to n2: 'get x'
   - **WRONG response:** '"store 2"'

Shrinking ran out of time after 7 attempts`)
	for _, want := range []string{
		"# db v1: Aborted read\n", `"store 2" was returned`, "**Expected:**", "**Guarantee:**", ": 'batch=4'\n",
		"https://example.com/1",
	} {
		require.Contains(t, issue, want)
	}
	require.Empty(t, Issue(Data{Verdict: checker.OK}))
}

func TestIssueOfALargeRun(t *testing.T) {
	t.Parallel()
	d := abortedRead()
	d.Requests = append(slices.Repeat([]Request{{Text: "unrelated"}}, 100), d.Requests...)
	require.NotContains(t, Issue(d), "unrelated")
	require.Contains(t, Issue(d), "100 requests")
}

func TestStackStartsAtThePanic(t *testing.T) {
	t.Parallel()
	const cause = "\npanic({0x1})\nmain.apply()"
	stack := "goroutine 1:\nruntime/debug.Stack()\nmain.recover()\npanic({0x1})\nmain.rethrow()" + cause
	require.Equal(t, "goroutine 1:"+cause, withoutRecovery(stack))
	require.Equal(t, "out of memory"+cause, withoutRecovery("out of memory"+cause))
}

func TestMarkdownEscapes(t *testing.T) {
	t.Parallel()
	require.Equal(t, "`` a`b c ``", code("a`b\nc"))
	require.Equal(t, `\<b> \* snake_case`, prose("<b> *\nsnake_case"))
	require.Equal(t, "`@bob`, `#1`, `a/b#2`: \\&amp; etcd@v3 & a#b", prose("@bob, #1, a/b#2: &amp; etcd@v3 & a#b"))
}

func TestNodeLanes(t *testing.T) {
	t.Parallel()
	d := abortedRead()
	d.Leaders = []Leader{{Region: 1, Store: 1}}
	styles := map[string][]string{}
	for _, lane := range newTimeline(&d, pageLimits{operations: 1, actions: 2}).Lanes {
		for _, item := range lane.Items {
			styles[lane.Name] = append(styles[lane.Name], item.Style)
		}
	}
	require.Equal(t, map[string][]string{
		"n1":        {"leader", "removed", "request"},
		"n2":        {"fault", "action", "wrong"},
		clusterLane: {"action"},
	}, styles)
}

func TestParseLogLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]logEntry{
		`{"level":"warn","ts":1,"msg":"m","a":2,"error":"x y"}`: {Level: "warn", Text: "m", Fields: `error="x y" a=2`},
		`{"msg":"m","a":"cut`:                {Text: "m", Fields: `rest="a":"cut`},
		`time=1 level=ERROR msg="a b" n=1`:   {Level: "error", Text: "a b", Fields: "n=1"},
		`[1] 2027/01/15 08:00:44.2 [INF] up`: {Level: "info", Text: "up"},
		`ERROR:root:failed tick`:             {Level: "error", Text: "root:failed tick"},
		`E0115 08:00:44.2 7 a.go:1] down`:    {Level: "error", Text: "E0115 08:00:44.2 7 a.go:1] down"},
		`W[2027-01-15|08:00] slow`:           {Level: "warn", Text: "W[2027-01-15|08:00] slow"},
		`a=1 is plain`:                       {Text: "a=1 is plain"},
	} {
		require.Equal(t, want, parseLogLine(&nodelog.Line{Text: text}))
	}
}

func TestLanesShowWhenEachNodeWasImpaired(t *testing.T) {
	t.Parallel()
	d := abortedRead()
	d.Violations = nil
	d.Faults = []world.FaultRecord{
		{Kind: "restart", AtS: 1, HealS: 4, Nodes: []world.NodeID{1, 2}, Impairments: []world.Impairment{
			{Kind: world.NodeDown, Node: 1, FromS: 1, ToS: 2},
			{Kind: world.NodeDown, Node: 2, FromS: 3, ToS: 4},
		}},
		{Kind: "pause", AtS: 5, HealS: 6, Nodes: []world.NodeID{1001}}, // of a client
	}
	got := map[string][]int64{}
	for _, lane := range newTimeline(&d, pageLimits{operations: 1}).Lanes {
		for _, item := range lane.Items {
			got[lane.Name] = append(got[lane.Name], item.From, item.To)
		}
	}
	require.Equal(t, map[string][]int64{"n1": {1e6, 2e6}, "n2": {3e6, 4e6}, clusterLane: {5e6, 6e6}}, got)
}

func TestHidePaths(t *testing.T) {
	t.Parallel()
	h := newPathHider([]string{"/home/ann/out/run-1", "/home/ann/My Servers"})
	for text, want := range map[string]string{
		"open /home/ann/out/run-1/n1.log: denied":                       "open …/n1.log: denied",
		`{"dir":"/home/ann/out/run-1/n1/data/member/wal"}`:              `{"dir":"…/wal"}`,
		"in /home/ann/My Servers/db":                                    "in …/db",
		"\t/ci/job/go/src/runtime/panic.go:860 +0x13a":                  "\t…/runtime/panic.go:860 +0x13a",
		`"stack":"main.f\n\t/home/bob/main.go:7"`:                       `"stack":"main.f\n\t…/main.go:7"`,
		"\t/home/bob/go/pkg/mod/go.etcd.io/raft/v3@v3.6.0/log.go:3":     "\tgo.etcd.io/raft/v3@v3.6.0/log.go:3",
		"dial unix://" + filepath.Join(os.TempDir(), "gone/n1/db.sock"): "dial unix://…/db.sock",
	} {
		require.Equal(t, want, h.hide(text))
	}
	for _, text := range []string{
		`get "/registry/pods/default/web-1"`, "POST /v3/kv/put", "https://example.com/tmp/a/main.go",
		"read /dev/urandom", "system/store/apply.go:32", "3 MiB/s", "</details>", "./ordeal.yaml",
	} {
		require.Equal(t, text, h.hide(text))
	}
}

func TestIssueHasNoLocalPaths(t *testing.T) {
	t.Parallel()
	server := filepath.Join(t.TempDir(), "my server")
	checkout, err := filepath.Abs("../..")
	require.NoError(t, err)
	issue := Issue(Data{
		System:  "db",
		Verdict: checker.FAIL,
		Violations: []checker.Violation{{
			Check:   "panic",
			At:      second,
			Message: "cannot open " + server + "/data",
			Stack:   "main.main()\n\t" + server + "/main.go:7\nharness.Run()\n\t" + checkout + "/harness/run.go:1",
		}},
		Logs:     []nodelog.Line{{At: second, Node: "n1", Text: "loaded " + checkout + "/NOTICE"}},
		Warnings: []string{"see /gone/out/run-1/crash.txt"},
		Reproduction: Reproduction{
			Seed:    "ordeal test '" + server + "/ordeal.yaml' -seed=1 -src=" + checkout + "/system",
			Options: []string{"src=" + checkout + "/system"},
			Dir:     "/gone/out/run-1",
		},
	})
	for _, dir := range []string{filepath.Dir(server), "my server", checkout, "/gone"} {
		require.NotContains(t, issue, dir)
	}
	for _, want := range []string{
		"ordeal test './ordeal.yaml' -seed=1 -src=./system\n", "`src=./system`", "reporter's `ordeal.yaml`, `system`",
		"\t…/main.go:7\n", "loaded …/NOTICE",
	} {
		require.Contains(t, issue, want)
	}
}
