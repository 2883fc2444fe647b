package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

func TestParseSelection(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"all":                            "all",
		"none":                           "none",
		"split, kill,split":              "kill,split",
		"split/batch,split/single":       "split",
		"conf-change/joint,kill/pd,kill": "kill,conf-change/joint",
	} {
		require.Equal(t, want, mustParseSelection(t, list).String())
	}
	for list, want := range map[string]string{
		"kill,fire":          `unknown nemesis "fire" (valid: all, none, partition, kill,`,
		"":                   `unknown nemesis "" (valid: all`,
		"leader-transfer":    "(did you mean transfer-leader?)",
		"rot":                "(did you mean corrupt/bit-rot?)",
		"kill,all":           `nemesis "all" cannot be combined with others in "kill,all"`,
		"split/fire":         "(valid: split/single, split/batch)",
		"joint":              "(did you mean conf-change/joint?)",
		fault.ConditionsName: "unknown nemesis",
	} {
		_, err := ParseSelection(list)
		require.ErrorContains(t, err, want)
		_, err = ParsePlan("then contention nemesis(" + list + ")")
		require.ErrorContains(t, err, want)
	}
}

func TestVariantsAreNamedAfterTheirFamilies(t *testing.T) {
	t.Parallel()
	var names []string
	for _, f := range catalog.Families {
		for _, v := range f.Variants {
			require.Equal(t, f.Name, fault.FamilyOf(v.Name))
			require.NotContains(t, names, v.Name)
			require.NotEmpty(t, v.About, v.Name)
			names = append(names, v.Name)
		}
	}
}

func TestCrashSelectsTheKillsOfNodes(t *testing.T) {
	t.Parallel()
	crash := mustParseSelection(t, "crash,kill/store")
	require.Equal(t, "crash", crash.String())
	require.True(t, crash.Includes("kill/store") && crash.Includes("kill/pd"))
	require.False(t, crash.Includes("kill/client"))
	require.Equal(t, "crash", crash.NameFor("kill/store"))
	require.Equal(t, "kill", All().NameFor("kill/store"))

	targeted := mustParseSelection(t, "crash/at,crash/on")
	require.Equal(t, "crash/at,crash/on", targeted.String())
	require.False(t, targeted.Includes("kill/store"))
}

// mustParseSelection is like ParseSelection, but fails the test on an error.
func mustParseSelection(t *testing.T, list string) Selection {
	t.Helper()
	families, err := ParseSelection(list)
	require.NoError(t, err)
	return families
}
