package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// sampleFutures returns futures that never fail before 2 s, sometimes until 5 s, and always from then on.
func sampleFutures() *Futures {
	at := func(milliseconds time.Duration) world.Time { return world.Time(milliseconds * time.Millisecond) }
	return &Futures{FailedAt: at(9000), Tried: []Future{
		{At: at(8990), Fails: true}, {At: at(5010), Fails: true}, {At: at(5010), Fails: true},
		{At: at(5000)}, {At: at(5000), Fails: true}, {At: at(3000)}, {At: at(2100), Fails: true},
		{At: at(2000)}, {At: at(1000)},
	}}
}

func TestChartMarksJumps(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.FAIL)
	d.Futures = sampleFutures()
	d.Faults = []world.FaultRecord{{Kind: "kill", Fault: "kill all", AtS: 5.004, HealS: 6}}
	jumps := newFuturesChart(&d).Jumps
	require.Len(t, jumps, 2)
	require.Equal(t, []string{"0 of 2", "2 of 4"}, []string{jumps[0].Before, jumps[0].After})
	require.Equal(t, []string{"2 of 4", "3 of 3"}, []string{jumps[1].Before, jumps[1].After})
	require.Equal(t, []string{"kill all"}, jumps[1].Causes)
	require.Contains(t, render(t, d), "3.990 s before the failure; all 3 other futures from then on failed")
}

func TestDebuggerStartsAtThePointOfNoReturn(t *testing.T) {
	t.Parallel()
	d := Data{Violations: []checker.Violation{{At: sampleFutures().FailedAt}}}
	require.Equal(t, d.FailureMoment(), d.NoReturnMoment())
	d.Futures = sampleFutures()
	require.Equal(t, world.Time(5*time.Second), d.NoReturnMoment().At)
	d.Futures.Tried = []Future{{At: d.Futures.FailedAt.Add(-10 * time.Millisecond)}}
	require.Equal(t, d.FailureMoment(), d.NoReturnMoment(), "that is the more precise one")
}
