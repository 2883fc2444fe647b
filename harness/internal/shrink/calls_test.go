package shrink

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// findingsOf returns the findings of a run with one new anomaly.
func findingsOf(anomaly string) []known.Failure {
	return []known.Failure{{Status: known.StatusNew, Symptom: anomaly}}
}

// shrinkPuts shrinks a run of two faults and 1,000 puts, one to each of the keys "0" to "999". anomaly
// returns the anomaly of a scripted run with the given keys, or "" if it passes.
func shrinkPuts(t *testing.T, anomaly func(c fakeRun, keys []string) string) (best fakeRun, runs int) {
	t.Helper()
	first := fakeFailure("+1.000s for 1.000s kill all\n+5.000s for 1.000s kill store(2)", 10*time.Second)
	first.Failures = findingsOf("lost write")
	first.Script = &workloads.Script{Version: workloads.ScriptVersion}
	for i := range 1000 {
		first.Script.Lines = append(first.Script.Lines, workloads.Line{
			Workload: first.Config.Workload,
			At:       time.Duration(i) * 10 * time.Millisecond,
			Call:     workloads.Call{Kind: "put", Key: fmt.Sprint(i)},
			Result:   workloads.CallResult{Involved: i == 500},
		})
	}

	d := fakeOptions(nil)
	d.Runner.Executor = fakeRuns(func(c fakeRun, sum *harness.Summary) (bool, error) {
		runs++
		if c.Script == nil {
			return false, nil
		}
		sum.Script = c.Script
		sum.Ops.OK = len(c.Script.Lines)
		found := anomaly(c, keysOf(c))
		sum.Failures = findingsOf(found)
		return found != "", nil
	})
	small, _, err := Run(t.Context(), first, d)
	require.NoError(t, err)
	return parseFakeRun(small.Config), runs
}

func keysOf(c fakeRun) []string {
	return xslices.Map(c.Script.Lines, func(l workloads.Line) string { return l.Key })
}

func TestShrinkKeepsNeededCalls(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"499", "450", "3"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			best, runs := shrinkPuts(t, func(c fakeRun, keys []string) string {
				if slices.Contains(keys, cause) && slices.Contains(keys, "500") && c.has("kill all") {
					return "lost write"
				}
				return "stale read"
			})
			require.NotNil(t, best.Script)
			require.Equal(t, []string{cause, "500"}, keysOf(best), "another anomaly does not count")
			require.Len(t, best.faults, 1)
			require.Less(t, best.Duration, time.Second)
			require.Less(t, runs, 200)
		})
	}
}

func TestShrinkKeepsNeededPause(t *testing.T) {
	t.Parallel()
	best, _ := shrinkPuts(t, func(c fakeRun, _ []string) string {
		if len(c.faults) > 0 && c.faults[0].For >= time.Second {
			return "lost write"
		}
		return ""
	})
	require.Empty(t, best.Script.Lines)
	require.Len(t, best.faults, 1)
}

func TestRemovedFaults(t *testing.T) {
	t.Parallel()
	original := []harness.Fault{
		{Fault: "kill all", AtS: 1},
		{Fault: "kill all", AtS: 2},
		{Fault: "pause leader", AtS: 3},
		{Fault: "kill all", AtS: 5},
	}
	kept := []harness.Fault{{Fault: "kill all"}}
	require.ElementsMatch(t, []int{0, 2, 3}, removedFaults(original, kept, 4 /* failedS */))
}
