package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	trunkText    = "+1.000s for 0.500s kill all\nthen race seed(12)\n  +0.000s split region(3)\n"
	branchesText = "branch at 12.345678s seed(7)\n  +0.100s split region(0)\nbranch at 13.000s seed(8)\n"
)

func TestBranchesKeepTheirText(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		trunkText + branchesText,
		emptyPlan + branchesText,
		trunkText + "branch +0.250s seed(1)\n",
	} {
		plan, err := ParsePlan(text)
		require.NoError(t, err)
		require.Equal(t, text, plan.String())
		require.Equal(t, text, plan.Trunk().String()+FormatBranches(plan.Branches()...))
	}
}

func TestCutBranches(t *testing.T) {
	t.Parallel()
	for before, wantTrunk := range map[string]string{
		trunkText:            trunkText,
		emptyPlan:            emptyPlan,
		"":                   "",
		"# branch later\n\n": "",
	} {
		trunk, branches := CutBranches(before + branchesText)
		require.Equal(t, wantTrunk, trunk)
		require.Equal(t, branchesText, branches)
	}
	trunk, branches := CutBranches("# only a comment\n")
	require.NotEmpty(t, trunk, "without a branch, such a plan is an empty one")
	require.Empty(t, branches)
}

func TestInvalidBranches(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"branch 3s":                       `want a time such as "at 12.345s" or +1.250s`,
		"branch at soon":                  "a time such as 1.250s",
		"branch at 3s only(1)":            "seed",
		"branch at 3s\nthen race":         "only faults and further branches can follow a branch",
		"branch at 3s\nbranch at 2s":      `later than "at 3.000s"`,
		"branch at 3s\nbranch +4s":        "of the same form",
		"branch at 3s\n+0s kill store(1)": "needs a duration",
	} {
		_, err := ParsePlan(text)
		require.ErrorContains(t, err, want, text)
	}
}
