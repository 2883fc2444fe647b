package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// TestSteps checks the order of the steps: the latest faults, excluding those in other
// regions, then the violated invariant, then the requests.
func TestSteps(t *testing.T) {
	t.Parallel()
	fault := func(name string, at int, evidence string, effect bool, regions ...uint64) world.FaultRecord {
		return world.FaultRecord{
			Fault:      name,
			AtS:        float64(at),
			HealS:      9,
			Evidence:   evidence,
			TookEffect: effect,
			Regions:    regions,
		}
	}
	d := Data{
		Faults: []world.FaultRecord{
			fault("net", 1, "slow", true), fault("kill store(2)", 2, "s2 down", true),
			fault("split", 3, "region 8 was split", true, 8),
			fault("merge", 4, "region 7 became part of region 9", true, 7, 9), fault("pause", 4, "", false),
			fault("wipe", 8, "s1", true),
		},
		Violations: []checker.Violation{{
			Check:    "linearizability",
			Headline: "Stale read",
			Ops:      []checker.Op{{Kind: checker.Get, Key: "x", Region: 7, Invoke: 6 * second, Return: 7 * second}},
		}},
		Cause: &checker.Violation{Check: "two leaders", Message: "at 5.000 s: in region 7", At: 5 * second},
	}
	var got []string
	steps, omissions := listSteps(&d)
	for _, s := range steps {
		got = append(got, s.When()+" "+s.Kind+" "+s.Code+s.Text)
	}
	require.Equal(t, []string{
		"1.000–9.000 s fault net",
		"2.000–9.000 s fault kill store(2)",
		"4.000–9.000 s fault merge",
		"5.000 s invariant Two leaders: in region 7",
		"6.000–7.000 s request get x",
	}, got)
	require.Equal(t, "during steps 1, 2, 3", steps[4].During)
	require.Equal(t, []string{"2 faults without an effect on what failed", "1 fault after the failure"}, omissions)
}

// action returns the record of an action of the second step, at the given second.
func action(at float64, text string) world.FaultRecord {
	return world.FaultRecord{Step: 2, Description: text, AtS: at, HealS: at, TookEffect: true}
}

// contendedRun returns a run with the regions of regionHistory, in which region 9 fails at 6 s during
// a step that sends a request to region 5 every 10 ms.
func contendedRun() Data {
	region := func(id uint64, nodes ...world.NodeID) world.Objects {
		return world.Objects{Regions: []uint64{id}, Nodes: nodes}
	}
	node := func(id world.NodeID) world.Objects { return world.Objects{Nodes: []world.NodeID{id}} }
	d := Data{
		Verdict:    checker.FAIL,
		Nodes:      []Node{{ID: 1, Name: "s1"}, {ID: 5, Name: "s5"}},
		Ranges:     regionHistory(),
		Violations: []checker.Violation{{Check: "two leaders", Message: "in region 9", At: 6 * second, Concerns: region(9)}},
		Stages: []Stage{
			{Kind: WorkloadStage, Name: "workload", About: "the workload runs", To: second},
			{Kind: DuringStage, Name: "pd-calls", Step: 1, Line: "during pd-calls seed(1)", To: second},
			{Kind: AfterStage, Name: "contention", Step: 2, Line: "then contention seed(2)", About: "requests compete",
				From: second, To: 6 * second},
			{Kind: CheckStage, Name: "quiescence", From: 6 * second, To: 7 * second},
		},
		Faults: []world.FaultRecord{
			{Fault: "pause store(1)", Named: "pause s1", AtS: 0.1, HealS: 0.2, Nodes: []world.NodeID{1}, TookEffect: true},
			action(2, "merges region 2").Concerning(region(2)),
			action(3, "cuts the power of s1").Concerning(node(1)),
			action(3, "cuts the power of s5").Concerning(node(5)),
			action(4, "splits region 4").Concerning(region(4)),
			action(5, "splits region 4 again").Concerning(region(4)),
			action(7, "restarts s1").Concerning(node(1)),
		},
		Logs: []nodelog.Line{
			{At: 5 * second, Node: "s2", Region: 9, Event: "elected"},
			{At: 6 * second, Node: "s2", Region: 5, Event: "campaigns"},
			{At: 6 * second, Node: "s5", Event: "store-resumed"},
		},
	}
	d.Faults[1].Evidence = "ok"
	for i := range 500 {
		d.Faults = append(d.Faults, action(1+float64(i)/100, fmt.Sprint("request ", i)).Concerning(region(5, 1)))
	}
	return d
}

func TestIssueFollowsTheFailedRegion(t *testing.T) {
	t.Parallel()
	issue := strings.ReplaceAll(Issue(contendedRun()), "`", "'")
	require.Contains(t, issue, `
1. (1.000–6.000 s) **Plan** 'then contention seed(2)': requests compete
2. (2.000 s) contention: merges region 2
   - result: ok
3. (3.000 s) contention: cuts the power of s1
4. (4.000 s) contention: splits region 4
5. (6.000 s) **FAILURE:** Two leaders
`)
	for _, want := range []string{
		"502 actions without an effect on what failed",
		"1 action after the failure",
		"1 fault further from the failure",
		"1 other step of the plan",
		"**Concerns:** region 9; the keys were in regions 4, 2\n",
		`- 2.000 s: region 4 absorbs region 2, and now has the keys [start, "p"), on s1, s2, s3`,
		`- 4.000 s: region 9 is created from region 4, with the keys ["j", "p")`,
		"s2 region 9 elected",
	} {
		require.Contains(t, issue, want)
	}
	require.NotContains(t, issue, "campaigns")
	require.NotContains(t, issue, "store-resumed")
}

func TestPageKeepsAllActions(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	html := render(t, d)
	for _, want := range []string{"during pd-calls seed(1)", "request 0<", "request 499<", "cuts the power of s5"} {
		require.Contains(t, html, want)
	}
	items := map[string]int{}
	for _, lane := range newTimeline(&d, pageLimits{operations: 1, actions: actionRowsMax}).Lanes {
		items[lane.Name] = len(lane.Items)
	}
	require.Equal(t, map[string]int{planLane: 4, "s1": 3, "s5": 1, clusterLane: 503}, items)
}

func TestShrunkRunIsListedCompletely(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	d.Faults = d.Faults[:9]
	d.Shrinking = &Shrinking{}
	for _, want := range []string{"pause s1", "during pd-calls", "cuts the power of s5", "request 1\n"} {
		require.Contains(t, Issue(d), want)
	}
}

func TestFailureIsNeverTheOnlyStep(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	d.Faults = nil
	for at, want := range map[world.Time]string{
		second / 2: "the workload runs",
		3 * second: "then contention seed(2)",
		7 * second: "quiescence",
		0:          "then contention seed(2)", // the time is unknown
	} {
		d.Violations[0].At = at
		require.Contains(t, Issue(d), want)
	}
}

func TestRequestsDoNotCrowdOutACrash(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	d.Violations[0].Concerns = world.Objects{}
	d.Faults[2].Kind = "kill"
	for range 5 {
		d.Faults = append(d.Faults, action(6, "tries again"))
	}
	require.Contains(t, Issue(d), "cuts the power of s1")
	require.Equal(t, equalStepsMax, strings.Count(Issue(d), "tries again"))
}

func TestFailingReadIsListed(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	d.Violations[0].Concerns = world.Objects{}
	d.Faults = append(d.Faults,
		world.FaultRecord{AtS: 4, HealS: 5, Step: 2, Description: "reads a"},
		world.FaultRecord{AtS: 5, HealS: 6, Step: 2, Description: "reads b"})
	require.NotContains(t, Issue(d), "reads a")
	require.Contains(t, Issue(d), "reads b")
}

func TestOutageShowsTheFaultsAtItsStart(t *testing.T) {
	t.Parallel()
	d := Data{Verdict: checker.FAIL, Violations: []checker.Violation{{Check: "outage", Since: 3 * second, At: 90 * second}}}
	for i := range 50 {
		at := float64(i)
		d.Faults = append(d.Faults, world.FaultRecord{Fault: fmt.Sprintf("fault-%d.", i), AtS: at, HealS: at, TookEffect: true})
	}
	require.Contains(t, Issue(d), "fault-3.")
	require.NotContains(t, Issue(d), "fault-49.")
}
