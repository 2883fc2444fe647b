package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newMergingFake returns a cluster in which region 1002 is observed merging with 1003 on store 2 after
// the given time.
func newMergingFake(after time.Duration) *fakeTarget {
	f := newFake(5)
	f.states = []string{"merging", "split"}
	f.points = []string{"crashAfterApply", "errorRead"}
	f.p.observations = []stateObservation{{at: at(after), state: "merging", seen: Match{Store: 2, Region: 1002, Other: 1003}}}
	return f
}

func TestWhenInjectsOnMatch(t *testing.T) {
	t.Parallel()
	f := newMergingFake(1700 * time.Millisecond)
	records := run(t, f, "+1s for 1s when merging within 2s: kill other-leader\n+1.2s transfer-leader region(0) to(0)\n")
	require.Equal(t, []string{"await merging of 0", "transfer 1001 to 2", "crash 3", "restart 3"}, f.calls, "waiting does not block other faults")
	require.True(t, records[0].TookEffect)
	require.Equal(t, at(1700*time.Millisecond), records[0].From())
	require.Equal(t, at(2700*time.Millisecond), records[0].To())
	require.Equal(t, "merging of region 1002 with region 1003 on s2 after 0.700s; s3 down, 3 commits lost; s3 restarted", records[0].Evidence)
}

// TestWhenInjectsDuringAnotherFault checks that a conditional fault is injected even while a
// slow command is in progress.
func TestWhenInjectsDuringAnotherFault(t *testing.T) {
	t.Parallel()
	f := newMergingFake(3 * time.Second)
	f.adminTime = 5 * time.Second
	records := run(t, f, "+1s when merging within 9s: split region(0)\n+2s transfer-leader region(0) to(0)\n")
	require.Equal(t, []string{"await merging of 0", "transfer 1001 to 2", "split at bm"}, f.calls)
	require.Equal(t, at(3*time.Second), records[0].From())
	require.Contains(t, records[0].Evidence, "region 1002", "ordinals count from the matched region")
}

func TestWhenMatchSelectors(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{
		"kill matched-store": "crash 2", "kill its-leader": "crash 2", "kill other-leader": "crash 3", "kill leader(0)": "crash 2",
		"kill leader(2)": "crash 1", "crash-at crashAfterApply matched-store": "arm crashAfterApply on 2",
		"delay-at crashAfterApply matched-store by 0.100s": "arm crashAfterApply on 2 by 100ms", "error-at errorRead all": "arm errorRead on 0 to fail",
	} {
		f := newMergingFake(2 * time.Second)
		run(t, f, "+1s for 1s when merging region(1) within 2s: "+fault)
		require.Equal(t, []string{"await merging of 1002", want}, f.calls[:2])
	}
}

func TestWhenTimesOut(t *testing.T) {
	t.Parallel()
	f := newMergingFake(4 * time.Second)
	records := run(t, f, "+1s for 1s when merging within 2s: kill matched-store\n+1s for 1s when at crashAfterApply within 1s: kill matched-store")
	require.Equal(t, []string{"await merging of 0", "await at crashAfterApply of 0", "forget at crashAfterApply", "forget merging"}, f.calls)
	require.Equal(t, "waited 2.000s for merging, which did not occur", records[0].Skipped)
	require.Equal(t, "waited 1.000s for at crashAfterApply, which did not occur", records[1].Skipped)
	require.False(t, records[0].TookEffect)
	require.Equal(t, at(3*time.Second), records[0].To())
}

// TestWhenEndsWithTheRun checks that no wait extends beyond the run's limit.
func TestWhenEndsWithTheRun(t *testing.T) {
	t.Parallel()
	f := newMergingFake(time.Hour)
	s, err := ParseSchedule("+1s for 1s when merging within 30m: kill matched-store")
	require.NoError(t, err)
	records := Run(f.p, f, s, 5*time.Second, nil)
	require.Equal(t, at(5*time.Second), f.p.now)
	require.Contains(t, records[0].Skipped, "waited 4.000s")
}

func TestWhenSkipReasons(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"+1s when frozen within 2s: split region(0)":          "unknown state frozen (valid: merging, split)",
		"+1s when at crashX within 2s: split region(0)":       "unknown failpoint crashX (valid: crashAfterApply, errorRead)",
		"+1s for 1s error-at crashAfterApply all":             "failpoint crashAfterApply cannot inject errors (valid: errorRead)",
		"+1s for 1s when split within 2s: kill its-leader":    "the triggering event has no its-leader",
		"+1s for 1s when split within 2s: kill matched-store": "the triggering event has no store",
	} {
		f := newMergingFake(time.Hour)
		f.p.observations = []stateObservation{{at: at(2 * time.Second), state: "split"}}
		records := run(t, f, text)
		require.Equal(t, want, records[0].Skipped, text)
		require.False(t, records[0].TookEffect)
	}
	f := newFake(3)
	require.Equal(t, "states can only be observed in simulation", run(t, f, "+1s when merging within 2s: split region(0)")[0].Skipped)
	require.PanicsWithValue(t, skipReason("matched-store is only valid in a fault with a \"when\" condition"),
		func() { Selector{Kind: SelectMatchedStore}.resolve(f) })
}
