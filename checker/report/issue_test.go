package report

import (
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
		Shrinking: &Shrinking{Attempts: 7, TimedOut: true, RemovedFaults: []int{0}},
		Known:     []Known{{Name: "aborted read", Status: "listed", Link: "https://example.com/1"}},
	}
}

func TestIssue(t *testing.T) {
	t.Parallel()
	issue := strings.ReplaceAll(Issue(abortedRead()), "`", "'")
	require.Contains(t, issue, `
1. (1.000–2.000 s) **Fault** 'kill n2': the nodes lose power
   - effect: n2 down
2. (1.000 s, during step 1) n2: lost wal/1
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
	require.Contains(t, Issue(d), "100 requests outside the counterexample")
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
