package harness_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// requireTracesPartAt requires that two runs have the events of a run that is cut at a time, and then differ.
func requireTracesPartAt(t *testing.T, at world.Time, a, b harness.Config) {
	t.Helper()
	_, traceA := runWithTrace(t, a)
	_, traceB := runWithTrace(t, b)
	a.CutAt = at
	_, common := runWithTrace(t, a)
	require.NotEmpty(t, common)
	require.True(t, strings.HasPrefix(traceB, common))
	require.NotEqual(t, traceA[len(common):][:len(common)/2], traceB[len(common):][:len(common)/2])
}

func TestBranchHasAnotherFuture(t *testing.T) {
	t.Parallel()
	parent, err := harness.Run(harness.Config{System: toy{}, Nemesis: "partition", Duration: 3 * time.Second})
	require.NoError(t, err)
	at := parent.Times.FaultsStart.Add(time.Second)
	requireTracesPartAt(t, at, parent.Config, parent.BranchAt(at, 1))
	requireTracesPartAt(t, at, parent.BranchAt(at, 1), parent.BranchAt(at, 2))

	child, err := harness.Run(parent.BranchAt(at, 1))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(child.Schedule, parent.Schedule+"branch at "))
	require.Less(t, child.Attempted(), parent.Attempted())
	for _, f := range child.Faults {
		require.True(t, f.From() <= child.Times.Branches[0] || f.Skipped != "", f.Title())
	}
	later := at.Add(time.Second / 2)
	requireTracesPartAt(t, later, child.Config, child.BranchAt(later, 1))
}

// TestFaultsOfBranch has branches in the fault phase, and one that prolongs it.
func TestFaultsOfBranch(t *testing.T) {
	t.Parallel()
	const trunk = "+0.100s for 0.100s partition isolate(store(2))\n"
	for when, seconds := range map[string]float64{"at 1.000s": 1, "+1.500s": 1.5, "+4.000s": 4} {
		c := harness.Config{System: toy{}, Duration: 2 * time.Second, Out: t.TempDir()}
		c.Schedule = trunk + "branch " + when + " seed(5)\n  +0.010s for 0.100s kill all\n"
		s, err := harness.Run(c)
		require.NoError(t, err)
		require.Len(t, s.Faults, 2)
		require.True(t, s.Faults[1].TookEffect)
		require.InDelta(t, seconds, s.Faults[1].AtS, 0.1, when)
		require.Equal(t, c.Schedule, s.Schedule)

		recorded, err := harness.ReadSummary(c.Out)
		require.NoError(t, err)
		require.False(t, recorded.Edited)
		page, err := os.ReadFile(filepath.Join(c.Out, harness.ReportFile))
		require.NoError(t, err)
		require.Contains(t, string(page), "(in branch)")
	}
}

func TestBranchIsNeverIgnored(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Nemesis: "none", Duration: time.Second, Schedule: "branch at 500s\n"}
	s, err := harness.Run(c)
	require.NoError(t, err)
	require.Contains(t, strings.Join(s.Warnings, "\n"), "before its branch at 500.000s")

	c.Schedule = fmt.Sprintf("branch at %.6fs\n+0s for 1s kill all\n", s.VirtualS-0.0001)
	_, err = harness.Run(c)
	require.ErrorContains(t, err, "whose checks allow no further faults")
}

// TestBranchOfHandwrittenPlan has plans whose texts a branch cannot simply follow.
func TestBranchOfHandwrittenPlan(t *testing.T) {
	t.Parallel()
	for _, plan := range []string{"+0.1s for 0.1s pause store(1) # no newline", "# no faults\n"} {
		parent, err := harness.Run(harness.Config{System: toy{}, Duration: 2 * time.Second, Schedule: plan})
		require.NoError(t, err)
		at := world.Time(time.Second)
		requireTracesPartAt(t, at, parent.Config, parent.BranchAt(at, 1))
	}
}

func TestBranchReplacesMessageFaults(t *testing.T) {
	t.Parallel()
	const plan = `+0.5s for 1s net unreliable loss(5) duplicate(0) reorder(0) late(0s)
branch at 0.3s
  +0s for 60s pause store(2)
  +0s for 1s pause store(9)
`
	s, err := harness.Run(harness.Config{System: toy{}, Duration: 2 * time.Second, Schedule: plan})
	require.NoError(t, err)
	require.Equal(t, 1, s.Attempted(), "%v", s.Faults)
	require.Greater(t, s.Times.FaultsEnd, world.Time(time.Minute), "the pause lasts for its whole duration")
	require.Contains(t, strings.Join(s.Warnings, "\n"), "a fault of a branch was skipped: pause store(9)")
}

// TestBranchInIdleWorld has no event between the branch and the fault that it must prevent.
func TestBranchInIdleWorld(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Duration: time.Second, Script: &workloads.Script{Version: workloads.ScriptVersion}}
	c.Schedule = "+0.050s for 0.1s pause store(1)\nbranch at 0.010s\n"
	s, err := harness.Run(c)
	require.NoError(t, err)
	require.Equal(t, []world.Time{world.Time(10 * time.Millisecond)}, s.Times.Branches)
	require.Zero(t, s.Attempted())
}
