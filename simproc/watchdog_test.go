package simproc

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestTurnMeter checks the time that is charged to a process for ten polling intervals.
func TestTurnMeter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		phase     uint64        // the phase at the first poll
		phaseStep uint64        // its increase per interval
		used      time.Duration // the processor time per interval
		asleep    bool
		want      time.Duration
	}{
		{name: "spinning", phase: 1, used: time.Second, want: 10 * time.Second},
		{name: "busy machine", phase: 1, used: time.Millisecond, want: 10 * time.Millisecond},
		{name: "starved", phase: 1},
		{name: "blocked", phase: 1, asleep: true, want: 10 * watchdogInterval},
		{name: "awake between polls", phase: 1, used: time.Millisecond, asleep: true, want: 10 * time.Millisecond},
		{name: "between turns", phase: 2, asleep: true},
		{name: "many turns", phase: 1, phaseStep: 2, used: time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var meter turnMeter
			var got time.Duration
			now := activity{processorTime: time.Hour, asleep: c.asleep}
			for i := range uint64(11) {
				now.processorTime += c.used
				got = meter.add(c.phase+i*c.phaseStep, now)
			}
			require.Equal(t, c.want, got)
		})
	}
}

// TestDumpStartsWithRunningGoroutine checks the order of the sections of a dump.
func TestDumpStartsWithRunningGoroutine(t *testing.T) {
	t.Parallel()
	const idle = "goroutine 0 [idle]:\nruntime.futex()\n\n"
	const running = "goroutine 7 [running]:\nmain.spin()\n\n"
	require.Equal(t, running+idle+"PC=0x1\n", extractDump("log\nSIGQUIT: quit\nPC=0x1\n\n"+idle+running))
	const labeled = "goroutine 8 [select] {job: \"[running\"}:\nmain.wait()\n"
	require.Equal(t, running+labeled, extractDump("SIGQUIT: quit\n"+labeled+"\n"+running))
	require.Empty(t, extractDump("log\n"))
}
