package simproc

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// HungStatus is the exit status of a process that did not end its turn within Config.TurnMax.
const HungStatus = "hung without ending its turn; see the goroutine dump in its output"

// Window is the length of the consecutive periods of simulated time to which Command.WindowMax applies.
const Window = 5 * time.Second

// windowMaxDefault is the default of Command.WindowMax. A process that needs more is 60 times slower
// than real time.
const windowMaxDefault = 5 * time.Minute

// watchdogInterval is the watchdog's polling interval.
const watchdogInterval = time.Second

// watchdog detects a process that does not end its turn, because it blocks on something that is not
// simulated or spins waiting for time to pass. It polls the process, so that a turn reads no clock.
type watchdog struct {
	// phase counts the starts and the ends of turns, so it is odd during a turn.
	phase atomic.Uint64
	// stopped ends the polling once the process is gone.
	stopped atomic.Bool
}

// beginTurn records that the world waits for the process. endTurn must follow.
func (d *watchdog) beginTurn() { d.phase.Add(1) }

// endTurn records that the world no longer waits for the process.
func (d *watchdog) endTurn() { d.phase.Add(1) }

// poll calls done at each interval, until it returns true or the watchdog is stopped.
func (d *watchdog) poll(done func() bool) {
	time.AfterFunc(watchdogInterval, func() {
		if !d.stopped.Load() && !done() {
			d.poll(done)
		}
	})
}

// activity is the state of a process at one poll.
type activity struct {
	// processorTime is the total that the process has used since its start.
	processorTime time.Duration
	// asleep is set if no thread is runnable, stopped, or waiting for the disk or for the world.
	asleep bool
}

// turnMeter measures a turn from its first poll. It ignores the time that the process waits for a
// processor or the disk, which depends on the load of the machine.
type turnMeter struct {
	// phase identifies the turn; see watchdog.phase.
	phase uint64
	// previous is the result of the latest poll.
	previous activity
	// used is the processor time of the turn.
	used time.Duration
	// blocked is the total of the intervals through which the process has slept.
	blocked time.Duration
}

// add records a poll, and returns the greater of the turn's processor time and its blocked time.
func (m *turnMeter) add(phase uint64, now activity) time.Duration {
	if phase != m.phase || phase%2 == 0 {
		*m = turnMeter{phase: phase, previous: now}
		return 0
	}
	m.used += now.processorTime - m.previous.processorTime
	if now.asleep && now == m.previous {
		m.blocked += watchdogInterval
	}
	m.previous = now
	return max(m.used, m.blocked)
}

// HangDump returns the goroutine dump of the node's latest hung process, or "" if there is none.
// Empty lines separate the goroutines. The first is the one that was running or, if the process was
// blocked, in a system call. The dump is already available in Command.OnExit.
func (n *Node) HangDump() string { return n.hangDump }

// extractDump returns the dump at the end of a process's output, in the format of HangDump.
func extractDump(output string) string {
	_, dump, found := strings.Cut(output, "SIGQUIT: quit\n")
	if !found {
		return ""
	}
	sections := strings.Split(strings.TrimSpace(dump), "\n\n")
	slices.SortStableFunc(sections, func(a, b string) int { return dumpRank(a) - dumpRank(b) })
	return strings.Join(sections, "\n\n") + "\n"
}

// dumpRank returns the sort key of a section of a dump. Sections such as the registers come last.
func dumpRank(section string) int {
	header, _, _ := strings.Cut(section, "\n")
	header, _, _ = strings.Cut(header, "] {") // pprof labels may contain any text
	if strings.Contains(section, "\nruntime.simDelay(") {
		header += "[runnable" // only the simulation has paused it
	}
	markers := []string{"[running", "[syscall", "[runnable", "goroutine "}
	for rank, marker := range markers {
		if strings.Contains(header, marker) {
			return rank
		}
	}
	return len(markers)
}
