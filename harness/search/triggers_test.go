package search

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

const (
	merge    = report.AfterMerge
	snapshot = report.AfterSnapshot
	split    = report.AfterSplit
	leader   = report.AfterLeaderChange
	nothing  = report.AfterNothing
)

// staleRead returns a run that has failed after some precursors.
func staleRead(after ...report.Precursor) *runs.Summary {
	return &runs.Summary{Verdict: checker.FAIL, Kind: "stale read", Precursors: after}
}

// titlesOf describes the findings as they are shown.
func titlesOf(all Findings) []string {
	return xslices.Map(all.Grouped(), func(f *Finding) string { return fmt.Sprint(f.Runs, " ", f.Title()) })
}

func TestFindingsAreCausesInAnyOrderOfRuns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		runs [][]report.Precursor
		want []string
	}{
		"two bugs with a common coincidence": {
			[][]report.Precursor{{merge, leader}, {merge, snapshot}, {snapshot, leader}, {snapshot, split}, {snapshot}},
			[]string{"3 stale read after a snapshot on the responding node", "2 stale read after a merge"},
		},
		"one bug with several coincidences": {
			[][]report.Precursor{{merge, split, leader}, {split, leader}, {snapshot, leader}, {leader}},
			[]string{"4 stale read after a change of the leader"},
		},
		"a bug that needs nothing": {
			[][]report.Precursor{{nothing}, {nothing}, {split}, {leader}, {leader}},
			[]string{"5 stale read"},
		},
		"one run without precursors explains little": {
			[][]report.Precursor{{nothing}, {split}, {split}},
			[]string{"2 stale read after a split", "1 stale read"},
		},
	} {
		for seed := range uint64(20) {
			var all Findings
			for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(c.runs)) {
				all.Add(staleRead(c.runs[i]...))
			}
			require.Equal(t, c.want, titlesOf(all), name)
			require.Equal(t, c.want, titlesOf(all), "grouping must change no finding")
		}
	}
}

func TestSentenceNamesWhatAllRunsShare(t *testing.T) {
	t.Parallel()
	var all Findings
	require.Empty(t, all.Add(staleRead(merge, split, leader)).describeTrigger())
	require.Equal(t, "2 runs, each after a merge and a change of the leader.",
		all.Add(staleRead(merge, leader)).describeTrigger())
}

func TestUndecidedNameJoinsTheDecidedOne(t *testing.T) {
	t.Parallel()
	var all Findings
	undecided := staleRead(merge)
	undecided.Kind = "lost write or stale read"
	all.Add(undecided)
	all.Add(staleRead(merge))
	require.Equal(t, []string{"2 stale read after a merge"}, titlesOf(all))
}

func TestSymptomThatNeverOccursAloneJoinsTheOther(t *testing.T) {
	t.Parallel()
	var all Findings
	for _, names := range [][]string{{"lost vote"}, {"lost vote", "panic"}, {"two leaders", "lost vote"}, {"panic"}} {
		s := &runs.Summary{Verdict: checker.FAIL}
		for _, name := range names {
			s.Failures = append(s.Failures, known.Failure{Name: name, Status: known.StatusNew})
		}
		all.Add(s)
	}
	require.Equal(t, []string{"3 lost vote", "1 panic"}, titlesOf(all))
	require.Equal(t, []string{"two leaders"}, all.Grouped()[0].Joined)
}

func TestStoredFindingKeepsItsSymptom(t *testing.T) {
	t.Parallel()
	var all Findings
	stored := all.Add(staleRead())
	require.Same(t, stored, all.Add(staleRead(merge)))
}

func TestFixedFindingExplainsNoOpenOne(t *testing.T) {
	t.Parallel()
	var all Findings
	all.Add(staleRead(leader)).History.Fixed = "its case passes"
	all.Add(staleRead(merge, leader))
	require.Equal(t, []string{"1 stale read after a merge", "1 stale read after a change of the leader"}, titlesOf(all))
}

func TestRunsWithOtherTriggersAreNotAlike(t *testing.T) {
	t.Parallel()
	original := staleRead(merge, leader)
	require.True(t, staleRead(snapshot, leader).HasOtherTrigger(original))
	for _, alike := range []*runs.Summary{staleRead(merge), staleRead(leader), staleRead(nothing), staleRead()} {
		require.False(t, alike.HasOtherTrigger(original), alike.Precursors)
	}
}
