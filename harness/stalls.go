package harness

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"sync" //tidy:sync the meter has a goroutine of its own, and exists only in real time
	"time"

	"ordeal/world"
)

// A machine that withholds the processor makes a correct system miss its time limits. A run in real time
// measures two signs of that. Its own process may not run for a while, as in a throttled container. Or
// the queue of runnable threads may be long. The kernel then still wakes a thread that mostly sleeps on
// time, but lets those that compute wait for seconds.
//
// The time for which the nodes wait for a CPU would be a more direct measure, but nodes that spin
// could then excuse their own outage.

const (
	// stallTick is the interval at which a stallMeter reads the clock.
	stallTick = 20 * time.Millisecond
	// stallMin is the gap between two ticks from which on the machine counts as having stalled.
	stallMin = stallTick + 100*time.Millisecond
	// loadInterval is the minimum time between two samples of the machine's load.
	loadInterval = 500 * time.Millisecond
	// overloadMin is the number of runnable threads per processor from which on the machine is overloaded.
	// A system must not excuse itself, so this is more than a few spinning nodes can cause.
	overloadMin = 10
)

// stallMeter measures stalls: the periods in which the machine did not run the harness, or was overloaded.
// Its goroutine calls no tested code, and does not take the scheduler's lock, which such code may hold.
// It is safe for concurrent use.
type stallMeter struct {
	now func() world.Time
	// load returns the number of runnable threads per processor.
	load func() int

	// mu guards the fields below.
	mu sync.Mutex
	// last is the time of the latest tick.
	last world.Time
	// sampledAt is the time of the latest sample of the load, and wasOverloaded its result.
	sampledAt     world.Time
	wasOverloaded bool
	// stalls is ordered by the ends of the stalls, which may overlap.
	stalls []period
}

// measureStalls starts the environment's stallMeter, which runs until the environment is closed.
func (e *environment) measureStalls() {
	meter := &stallMeter{now: e.Now, load: func() int { return 0 }, last: e.Now()}
	if e.testbed.RunsProcesses {
		meter.load = machineLoad
	}
	e.stallMeter = meter
	e.GoBlocking(e.nodes.Helper, "stalls", func(p world.Proc) {
		for {
			p.Sleep(stallTick)
			meter.tick()
		}
	})
}

// tick records that the process runs now, and samples the load if that is due. A single high sample is no
// stall, since many threads may merely have woken together.
func (m *stallMeter) tick() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	if now.Sub(m.last) >= stallMin {
		m.stalls = append(m.stalls, period{from: m.last, to: now})
	}
	m.last = now

	if now.Sub(m.sampledAt) < loadInterval {
		return
	}
	isOverloaded := m.load() >= overloadMin
	if isOverloaded && m.wasOverloaded {
		m.stalls = append(m.stalls, period{from: m.sampledAt, to: now})
	}
	m.sampledAt, m.wasOverloaded = now, isOverloaded
}

// list returns the stalls so far. m may be nil.
func (m *stallMeter) list() []period {
	if m == nil {
		return nil
	}
	m.tick() // after a stall, the caller may run before the meter's goroutine
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clip(m.stalls)
}

// machineLoad returns the number of runnable threads per processor, or 0 on systems other than Linux. Both
// counts are those of the whole machine, also in a container.
func machineLoad() int {
	stat, _ := os.ReadFile("/proc/stat") // without the file, there are no lines
	processors, runnable := 0, 0
	for line := range strings.Lines(string(stat)) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case name == "procs_running":
			runnable, _ = strconv.Atoi(value) // 0 if it is malformed
		case name != "cpu" && strings.HasPrefix(name, "cpu"):
			processors++
		}
	}
	return runnable / max(1, processors)
}
