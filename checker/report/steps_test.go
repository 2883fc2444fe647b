package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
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
