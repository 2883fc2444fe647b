package known

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/world"
)

// anomalyAt returns a violation of a history that becomes observable at the given time.
func anomalyAt(name string, at world.Time) checker.Violation {
	return checker.Violation{
		Check:    "linearizability",
		Anomaly:  name,
		Headline: name + ": a get found " + name,
		Workload: "register",
		Ops:      []checker.Op{{Return: at}},
	}
}

func TestCausePrefersNamedAnomaly(t *testing.T) {
	t.Parallel()
	unnamed, named := anomalyAt(anomaly.Contradiction, second), anomalyAt(anomaly.StaleRead, 2*second)
	causeOf := func(rules []Rule, violations ...checker.Violation) string {
		tr := Triage{Rules: rules}
		tr.Sort(violations)
		return tr.Failures().Cause().Name
	}
	require.Equal(t, anomaly.StaleRead, causeOf(nil, unnamed, named))
	require.Equal(t, anomaly.Contradiction, causeOf(nil, unnamed))
	require.Equal(t, anomaly.Contradiction, causeOf([]Rule{{Check: List{anomaly.StaleRead}}}, unnamed, named),
		"a known failure must not hide a new one")
}

func TestAnomaliesOfAHistoryAreOneFinding(t *testing.T) {
	t.Parallel()
	violations := []checker.Violation{
		anomalyAt(anomaly.StaleRead, second),
		anomalyAt(anomaly.LostOrStale, 2*second),
		anomalyAt(anomaly.LostWrite, 4*second),
		{Check: KindDiverged, At: 3 * second},
	}
	var tr Triage
	tr.Sort(violations)
	failures := tr.Failures()
	require.Equal(t, anomaly.LostWrite, failures.Cause().Name)
	require.Equal(t, anomaly.LostWrite, tr.Violations()[0].Anomaly, "the headline")

	var suggested []Rule
	for _, f := range failures {
		suggested = append(suggested, f.Suggested...)
	}
	require.Len(t, suggested, 2, "one for the history, and one for the replicas")
	tr.Rules = suggested[:1]
	for _, v := range violations[:3] {
		v.Workload = "set"
		require.False(t, tr.IsNew(v), "%s against %s", suggested[0], v.Anomaly)
	}
	require.True(t, tr.IsNew(anomalyAt(anomaly.AbortedRead, second)))
}

func TestRulesBlameTheFaultsThatTheyName(t *testing.T) {
	t.Parallel()
	down := []world.Impairment{{Kind: world.NodeDown, Node: 1}}
	faults := []world.FaultRecord{
		{Fault: "hold 1", Evidence: "held in lead", TookEffect: true, AtS: 1, HealS: 2},
		{Fault: "hold 2", Evidence: "held in follow", TookEffect: true, AtS: 1, HealS: 2},
		{Fault: "kill", Impairments: down, AtS: 3, HealS: 4},
		{Lost: world.UnsyncedWrites, Nodes: []world.NodeID{1}, AtS: 3, HealS: 3},
		{Fault: "partition", AtS: 4, HealS: 9},
		{Fault: "hold 3", Evidence: "held in lead", TookEffect: true, AtS: 8, HealS: 9},
	}
	v := checker.Violation{Check: "loss", At: 5 * second}
	for blamed, rule := range map[string]Rule{
		"hold 1":    {EarlierFault: "in lead"},
		"partition": {Fault: "."},
		"kill":      {MajorityLostPower: true},
	} {
		tr := Triage{Rules: []Rule{rule}, Faults: faults}
		f := tr.classify(v)
		require.Equal(t, []string{blamed}, f.Condition().Faults)
		require.Equal(t, StatusNew, Failures{f}.Refute([]string{"loss"})[0].Status)

		tr.Refuted = []string{"loss"}
		require.True(t, tr.IsNew(v), blamed)
		tr.Rules = append(tr.Rules, Rule{Check: List{"loss"}})
		require.False(t, tr.IsNew(v), "a rule that names no fault cannot be refuted")
	}
}
