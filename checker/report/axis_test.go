package report

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// waitingRun returns a passing run whose last operation follows its 20 seconds of load after a long wait.
func waitingRun() Data {
	d := sampleRun(checker.OK)
	d.Virtual = 200 * time.Second
	d.Order = d.History.Ops[:30]
	d.Stages = []Stage{{Kind: WorkloadStage, Name: "workload", To: 20 * second}}
	last := &d.History.Ops[len(d.History.Ops)-1]
	last.Invoke, last.Return = 199*second, 200*second
	for _, kind := range drawnChanges[:4] {
		d.Changes = append(d.Changes, Change{Kind: kind, Region: 1001, At: 10 * second, Text: string(kind)})
	}
	return d
}

func TestOnlyLongWaitsAreFolded(t *testing.T) {
	t.Parallel()
	require.Empty(t, packAndDecode(t, sampleRun(checker.OK), opsDrawnMax).Folds)

	d := waitingRun()
	d.Faults = append(d.Faults, world.FaultRecord{Kind: "kill", AtS: 100, HealS: 101}) // not under load
	require.Equal(t, []fold{{From: 20e6, To: 200e6, Width: 20e6 / foldWidthDivisor}}, packAndDecode(t, d, opsDrawnMax).Folds)

	d.Stages[0].To = 200 * second
	require.Empty(t, packAndDecode(t, d, opsDrawnMax).Folds, "an outage of the workload keeps its scale")
}

func TestRequestsAreNotShaded(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.OK)
	d.Faults[1].Impairments = []world.Impairment{{Kind: world.NodeDown, Node: 1}}
	d.Changes = []Change{{Kind: world.Election}, {Kind: world.RegionSplit, Region: 1001, At: second}}
	p := packAndDecode(t, d, opsDrawnMax)
	require.Len(t, p.Faults, 1)
	require.Equal(t, d.Faults[1].Fault, p.Faults[0].Name)
	require.Equal(t, []packedChange{{Kind: world.RegionSplit, At: 1e6}}, p.Changes)
}

func TestLeaderMapWithoutShards(t *testing.T) {
	t.Parallel()
	d := Data{
		Virtual:       2 * time.Second,
		RegionHistory: RegionHistory{Leaders: []Leader{{Region: 1, Store: 2}, {Region: 1, Store: 3, From: second}}},
	}
	require.Equal(t, []int{2, 3}, packAndDecode(t, d, opsDrawnMax).LeaderMap.Store)
}

func TestBriefPageOmitsActions(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.OK)
	d.Faults = slices.Repeat([]world.FaultRecord{{Description: "pokes s1"}}, 2*briefLimits.actions)
	require.Equal(t, len(d.Faults), strings.Count(render(t, d), "pokes s1"))
	d.Brief = true
	page := render(t, d)
	require.Equal(t, briefLimits.actions, strings.Count(page, "pokes s1"))
	require.Contains(t, page, "This report is abridged")
}
