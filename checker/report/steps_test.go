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
	require.Equal(t, []string{"3 faults"}, omissions)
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
		Verdict:       checker.FAIL,
		Nodes:         []Node{{ID: 1, Name: "s1"}, {ID: 5, Name: "s5"}},
		RegionHistory: RegionHistory{Ranges: regionHistory()},
		Violations:    []checker.Violation{{Check: "two leaders", Message: "in region 9", At: 6 * second, Concerns: region(9)}},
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
   - earlier, concerned the keys of the failure
3. (3.000 s) contention: cuts the power of s1
   - earlier, hit s1, a replica
4. (4.000 s) contention: splits region 4
   - earlier, concerned the keys of the failure
5. (6.000 s) **FAILURE:** Two leaders
`)
	for _, want := range []string{
		"Not listed: 1 fault; 503 actions.",
		"**Concerns:** region 9; the keys were in regions 4, 2\n",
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

func TestFewSurvivorsOfShrinkingAreListed(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	d.Faults = d.Faults[:8]
	d.Shrinking = &Shrinking{}
	for _, want := range []string{"pause s1", "cuts the power of s5", "request 0\n"} {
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
	require.Equal(t, 1, strings.Count(Issue(d), "tries again"))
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

// staleAfterSplit returns a busy run in which s1 serves a stale read of key k, whose region has split.
func staleAfterSplit() Data {
	put := checker.Op{ID: 1, Client: 1, Kind: checker.Put, Key: "k", Value: "new", Store: 2,
		Invoke: at(4100), Return: at(4110), Outcome: checker.Ok}
	get := checker.Op{ID: 2, Client: 2, Kind: checker.Get, Key: "k", Found: true, Read: "old", Store: 1,
		Invoke: at(4200), Return: at(4210), Outcome: checker.Ok}
	d := Data{
		Verdict: checker.FAIL,
		RegionHistory: RegionHistory{
			Ranges: regionHistory(),
			Changes: []Change{
				{
					Kind: world.RegionSplit, At: at(4000), Region: 4, Others: []uint64{9},
					Keys: world.KeyRange{End: "p"}, Text: "region 4 splits",
				},
				{Kind: world.SnapshotInstall, At: at(4150), Region: 5, Keys: world.KeyRange{Start: "p"}, Nodes: []world.NodeID{1}},
			},
		},
		Violations: []checker.Violation{{Check: "linearizability", Key: "k", Ops: []checker.Op{put, get}, Wrong: get.ID}},
		Faults: []world.FaultRecord{
			{Kind: "kill", Fault: "kill s1", AtS: 0.5, HealS: 0.6, Nodes: []world.NodeID{1}, TookEffect: true},
			{Kind: "split", Fault: "split", AtS: 3.9, HealS: 4.1, Regions: []uint64{4}, TookEffect: true},
			{Kind: "partition", Fault: "isolate s1", AtS: 3.95, HealS: 5, Nodes: []world.NodeID{1}, TookEffect: true},
		},
	}
	armed := world.Impairment{Kind: world.NodeDisturbed, Node: 1, FromS: 4, ToS: 5}
	bystander := world.Impairment{Kind: world.ClientImpaired, Client: 7, FromS: 4, ToS: 5}
	d.Faults = append(d.Faults,
		world.FaultRecord{Fault: "crash-on", AtS: 4, HealS: 5, Nodes: []world.NodeID{1}, Impairments: []world.Impairment{armed}},
		world.FaultRecord{Fault: "pause c7", AtS: 4, HealS: 5, Impairments: []world.Impairment{bystander}, TookEffect: true})
	for i := range 100 {
		rejected := action(4.15, fmt.Sprint("is rejected ", i)).Concerning(world.Objects{Keys: []string{"k"}})
		rejected.TookEffect = false
		d.Faults = append(d.Faults, rejected, action(4.15, fmt.Sprint("calls PD ", i)))
	}
	return d
}

func TestStepsAreChosenByCause(t *testing.T) {
	t.Parallel()
	d := staleAfterSplit()
	require.Equal(t, []string{
		` 1. 3.950–5.000 s  fault: isolate s1`,
		` 2. 4.000 s        region 4 splits`,
		` 3. 4.100–4.110 s  c1 to s2: put k = "new" → ok`,
		` 4. 4.200–4.210 s  c2 to s1: get k → "old"  ← WRONG`,
	}, d.StepLines(100))

	d.Shrinking = &Shrinking{TimedOut: true}
	require.NotRegexp(t, "calls PD|is rejected", Issue(d), "surviving among many is no evidence")
}

func TestLongCounterexampleKeepsTheWrongResponse(t *testing.T) {
	t.Parallel()
	d := staleAfterSplit()
	v := &d.Violations[0]
	for i := range 100 {
		v.Ops = append(v.Ops, checker.Op{Kind: checker.Put, Key: "k", Value: strings.Repeat("v", 200), Invoke: at(4150 + i)})
		d.Faults = append(d.Faults, world.FaultRecord{Fault: fmt.Sprint(i), AtS: 4, HealS: 5, Keys: []string{"k"}, TookEffect: true})
	}
	lines := d.StepLines(80)
	require.Len(t, lines, stepsMax)
	require.Contains(t, strings.Join(lines, "\n"), wrongMark)
	for _, line := range lines {
		require.LessOrEqual(t, len([]rune(line)), 80, line)
	}
}

func TestWrongCallOfACheckStaysReadable(t *testing.T) {
	t.Parallel()
	call := &checker.Call{
		Client: "check", Sent: at(1000), Returned: at(1000),
		Text:     "calls RawScan(limit:1 reverse:true) for region 7 on s2",
		Response: "got {}, want the rejection of a key outside the region",
	}
	d := &Data{Violations: []checker.Violation{{Check: "model", At: at(1000), Call: call}}}
	require.Equal(t, []string{
		" 1. 1.000 s  check: " + call.Text,
		"             → " + call.Response + wrongMark,
		" 2. 1.000 s  FAILURE: Model",
	}, d.StepLines(80))
}

func TestRequestOfAWitnessIsOneStep(t *testing.T) {
	t.Parallel()
	scan := checker.Op{Kind: checker.Scan, Invoke: at(1001), Return: at(1010), Outcome: checker.Ok}
	d := &Data{Violations: []checker.Violation{{Check: "torn", At: at(1010), Witnesses: []checker.Op{scan}}}}
	d.Requests = []Request{{Client: scan.ClientName(), Sent: at(1000), Returned: at(1010), Text: "scan"}}
	d.Shrinking = &Shrinking{}
	require.True(t, d.isShrunk())
	require.Len(t, d.StepLines(100), 2, "the scan and the failure")
}

func TestOldFailureOfADiskExplainsItsNode(t *testing.T) {
	t.Parallel()
	fault := func(text string, atS float64, i world.Impairment) world.FaultRecord {
		i.FromS, i.ToS = atS, atS+0.1
		return world.FaultRecord{Kind: text, Fault: text, AtS: atS, HealS: i.ToS, TookEffect: true, Impairments: []world.Impairment{i}}
	}
	d := &Data{Violations: []checker.Violation{{Check: "start", At: at(60_000), Concerns: world.Objects{Nodes: []world.NodeID{2}}}}}
	d.Faults = []world.FaultRecord{
		fault("fails", 1, world.Impairment{Kind: world.DiskImpaired, Node: 2}),
		fault("slow", 2, world.Impairment{Kind: world.DiskImpaired, Node: 2, Bounded: true}),
		fault("elsewhere", 3, world.Impairment{Kind: world.DiskImpaired, Node: 1}),
	}
	for i := range causesMin {
		d.Faults = append(d.Faults, fault(fmt.Sprint("kill ", i), 59.5, world.Impairment{Kind: world.NodeDown, Node: 2}))
	}
	steps := strings.Join(d.StepLines(100), "\n")
	require.Contains(t, steps, "fault: fails")
	require.NotRegexp(t, "slow|elsewhere", steps)
}

func TestOperatorIsAStepUnlessItHasFinished(t *testing.T) {
	t.Parallel()
	d := contendedRun()
	d.Operators = []Operator{
		{Region: 9, Steps: "transfer s1 to s2", From: at(5000), To: at(5100), Outcome: Finished},
		{Region: 9, Steps: "transfer s2 to s3", From: at(5200), To: Open},
		{Region: 5, Steps: "transfer s1 to s5", From: at(5200), To: Open},
	}
	require.Contains(t, Issue(d), "transfer s2 to s3")
	require.NotContains(t, Issue(d), "transfer s1")
}

func TestOldChangeIsNoPadding(t *testing.T) {
	t.Parallel()
	d := staleAfterSplit()
	d.Faults = nil
	d.Changes[0].At = at(100)
	require.Len(t, d.StepLines(100), len(d.Violations[0].Ops))
}

func TestLongFaultGetsASecondLine(t *testing.T) {
	t.Parallel()
	s := reportStep{Kind: stepFault, Text: "holds n1 in db.lastIndex under db.lead"}
	require.Equal(t, []string{"fault: " + s.Text}, s.lines(45))
	require.Equal(t, []string{"fault: holds n1 in db.lastIndex under", "db.lead"}, s.lines(44))
	require.Equal(t, []string{"fault: holds n1 in", "db.lastIndex under db…"}, s.lines(22))
}

func TestLongRequestLineKeepsWhatMatters(t *testing.T) {
	t.Parallel()
	s := reportStep{Kind: stepRequest, Actor: "c1", Code: `cas k from "old" to "new"`, Result: "swapped"}
	s.annotation = "its condition is irrelevant to the violation"
	require.Equal(t, `c1: cas k from "old" to "new" → swapped`, s.line(60))
	require.Contains(t, s.line(100), s.annotation)

	s.annotation = "line 7"
	s.Result = "failed: " + strings.Repeat("retried; ", 20) + "no leader"
	require.Regexp(t, `"new" → failed.*….*no leader \(line 7\)$`, s.line(80))
	require.Len(t, []rune(s.line(80)), 80)

	s = reportStep{Kind: stepRequest, Actor: "c1 to n2", Code: `cas kb0/r/11/0 from absent to "c1-17"`, isUnknown: true}
	s.Result = "unknown: context deadline exceeded"
	require.Equal(t, `c1 to n2: cas kb0/r/11/0 from absent to "c1-17" → unknown: context de…`, s.line(70))
}

func TestSwapIsInertUnlessItMayHaveHappened(t *testing.T) {
	t.Parallel()
	isInert := func(o checker.Op) bool {
		d := Data{History: &checker.History{Ops: []checker.Op{o}}}
		return d.inertRequests()(requestOf(&o))
	}
	require.True(t, isInert(checker.Op{Kind: checker.CAS, Outcome: checker.Ok}))
	require.False(t, isInert(checker.Op{Kind: checker.CAS, Outcome: checker.Ok, Swapped: true}))
	require.False(t, isInert(checker.Op{Kind: checker.CAS, Outcome: checker.Unknown}))
}

func TestLastingRequestHasTheTimeOfItsResponse(t *testing.T) {
	t.Parallel()
	acquire := checker.Op{Client: 1, Kind: checker.Acquire, Key: "x", Invoke: 5 * second, Return: 6 * second, Outcome: checker.Ok}
	steps, _ := listSteps(&Data{
		Requests:   []Request{{Client: "c1", Text: "campaign", Sent: second, Returned: Open, Involved: true}},
		Violations: []checker.Violation{{Check: "linearizability", Ops: []checker.Op{acquire}}},
	})
	require.Equal(t, "5.000–6.000 s", steps[0].When())
	require.Equal(t, "ok", steps[0].Result)
}

func TestOnlyFinishedShrinkingProvesANeed(t *testing.T) {
	t.Parallel()
	d := staleAfterSplit()
	d.Faults = d.Faults[:3]
	d.Shrinking = &Shrinking{TimedOut: true}
	require.NotContains(t, Issue(d), neededReason)
	require.Contains(t, Issue(d), "isolate s1`\n   - hit s1, which gave the wrong response")
	d.Shrinking.TimedOut = false
	require.Equal(t, " 1. 0.500–0.600 s  fault: kill s1"+neededMark, d.StepLines(100)[0])
	require.Equal(t, len(d.Faults), strings.Count(Issue(d), neededReason))
}

func TestPrecursorsLieBetweenTheWriteAndTheWrongResponse(t *testing.T) {
	t.Parallel()
	d := staleAfterSplit()
	require.Equal(t, []Precursor{AfterNothing}, d.Precursors(), "the split is earlier, and the snapshot has other keys")
	d.Changes[1].Keys = world.KeyRange{End: "p"}
	require.Equal(t, []Precursor{AfterSnapshot}, d.Precursors())
	require.Contains(t, render(t, d), "s1 gave the wrong response after step 4 (snapshot).")
	d.Changes[1].Nodes = []world.NodeID{2}
	require.Equal(t, []Precursor{AfterNothing}, d.Precursors(), "another node has installed it")

	cut := world.Impairment{Kind: world.LinksCut, Node: 2, Peers: []world.NodeID{1}, FromS: 3.95, ToS: 5}
	d.Faults[2].Impairments = []world.Impairment{cut}
	d.Changes[0].At = at(4120)
	require.Equal(t, []Precursor{AfterSplit, AfterDisturbance}, d.Precursors())
}
