package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// TestChain checks the order of the causal chain: the latest faults, excluding those in other
// regions, then the violated invariant, then the events that clients observed.
func TestChain(t *testing.T) {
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
			Ops:      []checker.Op{{Region: 7, Invoke: 6 * second, Return: 7 * second}},
			Events: []checker.Event{
				{At: 6 * second, Text: "store 1 acknowledged a put"},
				{At: 7 * second, Text: "store 2 answered"},
			},
		}},
		Cause: &checker.Violation{Check: "two leaders", Message: "at 5.000 s: in region 7", At: 5 * second},
	}
	var got []string
	for _, l := range causalChain(&d) {
		got = append(got, l.At+" "+l.Kind+" "+l.Text)
	}
	require.Equal(t, []string{
		"2.000 s fault kill store(2): s2 down",
		"4.000 s fault merge: region 7 became part of region 9",
		"5.000 s invariant Two leaders: in region 7", "6.000 s event store 1 acknowledged a put",
		"7.000 s failure store 2 answered",
	},
		got)
}
