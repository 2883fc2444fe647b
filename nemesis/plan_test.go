package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const examplePlan = `+1.250s for 0.800s partition isolate(leader(3))
during generated-calls seed(17) nemesis(none)
then contention seed(4711) nemesis(split,merge) only(3,7-9)
then race seed(12)
  +0.000s merge region(3) left
then contention seed(18446744073709551615) only()
`

func TestPlanRoundTrip(t *testing.T) {
	t.Parallel()
	plan, err := ParsePlan(examplePlan)
	require.NoError(t, err)
	require.Equal(t, examplePlan, plan.String())
	require.Len(t, plan.Schedule, 1)
	require.Len(t, plan.Steps[2].Schedule, 1)
	require.Len(t, plan.Entries(), 2)

	calls, contention, race, nothing := plan.Steps[0], plan.Steps[1], plan.Steps[2], plan.Steps[3]
	require.Equal(t, []int{3, 7, 8, 9}, contention.Only)
	require.True(t, contention.Performs(8) && race.Performs(8))
	require.False(t, contention.Performs(4) || nothing.Performs(4))
	require.True(t, contention.Allows("merge") && race.Allows("merge"))
	require.False(t, contention.Allows("kill") || calls.Allows("kill"))
}

func TestPlanIsNormalized(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                              emptyPlan,
		"then a":                        "then a seed(0)\n",
		"then a only(9, 2-3,3) seed(5)": "then a seed(5) only(2-3,9)\n",
		"then a nemesis(all) # note":    "then a seed(0)\n",
		"during a\n+1s split region(0)": "+1.000s split region(0)\nduring a seed(0)\n",
	} {
		plan, err := ParsePlan(text)
		require.NoError(t, err, text)
		require.Equal(t, want, plan.String(), text)
	}
}

func TestPlanErrors(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"later a":                  `line 1, column 1: want a time such as +1.250s, during or then, found "later a"`,
		"then":                     "column 5: want the name of a step, found the end of the line",
		"then a sede(1)":           `column 8: want the end of the line, seed, nemesis or only, found "sede(1)"`,
		"then a seed(1) seed(2)":   `column 16: want the end of the line, nemesis or only, found "seed(2)"`,
		"then a seed(x)":           "column 13: want a number in 0..",
		"then a seed(1":            `column 14: want ")", found the end of the line`,
		"then a only(0)":           "column 13: want a number in 1..",
		"then a only(5-3)":         "column 13: the range 5-3 is empty",
		"then a only(1-999999999)": "more than 100000 actions",
		"then a nemesis(fire)":     `column 16: unknown nemesis "fire"`,
		"then a\nduring b":         `line 2, column 1: a "during" line must precede all "then" lines`,
		"then a\n  +1s dance":      "line 2, column 7: want ",
	} {
		_, err := ParsePlan(text)
		require.ErrorContains(t, err, want, text)
	}
	_, err := ParseSchedule("then a")
	require.ErrorContains(t, err, `unexpected step "then a seed(0)"`)
}

func TestPlansWithPairsStillRun(t *testing.T) {
	t.Parallel()
	plan, err := ParsePlan("then pairs seed(7)")
	require.NoError(t, err)
	require.Equal(t, "then interruptions seed(7)\n", plan.String())
}
