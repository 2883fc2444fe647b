package machines

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/process/internal/backend"
	"ordeal/harness/process/internal/serverlog"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

// A node is in a crash loop if it has exited unexpectedly crashLoopExits times without serving in
// between, most recently within crashLoopWindow. A node that has run for longer may be recovering.
const (
	crashLoopExits  = 10
	crashLoopWindow = 15 * time.Second
)

// After backoffExits consecutive exits, each restart is delayed by crashLoopBackoff, because starts
// are costly and a run may wait minutes for the node. The count lets a node restart promptly for as
// long as the final reads tolerate a crash loop. The delay is well below crashLoopWindow.
const (
	backoffExits     = 3 * crashLoopExits
	crashLoopBackoff = 5 * time.Second
)

// watchInterval is the interval at which a new process is probed until it serves. It is also the
// delay before a node that exits during the system's startup is restarted.
const watchInterval = 250 * time.Millisecond

// Supervisor does for the nodes what an init system and its operator would do: it restarts those that
// exit, and finds out why they do.
type Supervisor struct {
	cluster *Cluster
	// watchers counts the goroutines that run watch.
	watchers sync.WaitGroup
	// keepsSurvivors postpones the restart of a process that has survived errors of its disk. In half of
	// the runs, it is set until the faults end.
	keepsSurvivors atomic.Bool
	// disturbedAt is the world.Time of the first call of NoteDisturbance, or 0.
	disturbedAt atomic.Int64
}

// NoteDisturbance records that nodes may be stopped from now on without a fault of the schedule, which
// explains some exits of others.
func (v *Supervisor) NoteDisturbance() { v.disturbedAt.CompareAndSwap(0, int64(v.cluster.run.Now())) }

// RestartSurvivors makes the next healing restart each process that has survived errors of its disk.
func (v *Supervisor) RestartSurvivors() { v.keepsSurvivors.Store(false) }

// watch follows a process until it serves or exits, so that a later exit is not mistaken for a
// failed start. Until the system is ready, Ready does the probing, and watch restarts the node if
// the process exits. After that, the nemesis and Supervise decide when to restart it.
func (v *Supervisor) watch(m *Machine, run *incarnation) {
	for !v.cluster.ready.Load() || !m.served.Load() {
		select {
		case <-time.After(watchInterval):
			if v.cluster.ready.Load() {
				_ = m.CheckServing() // success sets m.served
			}
		case <-run.exited:
			if !run.killed.Load() && !v.cluster.ready.Load() {
				time.Sleep(watchInterval)
				_ = m.Start() // Ready reports a node that stays down
			}
			return
		}
	}
}

// Supervise implements harness.Supervised.
//
// Like an init system, it restarts each node whose process has exited by itself. It leaves a node
// that a fault has killed.
func (v *Supervisor) Supervise() (crashLoop bool) {
	for _, m := range v.cluster.nodes {
		if m.UnexpectedExit() != "" && !m.Exits().isBackingOff() {
			_ = m.Start() // Diagnose reports a node that stays down
		}
	}
	return v.HasCrashLoop()
}

// HasCrashLoop reports whether any node is in a crash loop. A suspect node does not count, because
// it will be repaired.
func (v *Supervisor) HasCrashLoop() bool {
	return slices.ContainsFunc(v.cluster.nodes, func(m *Machine) bool { return m.Exits().InCrashLoop() && !m.suspect.Load() })
}

// CheckStarts checks that each node has served since its last start. The clients need not notice one that
// has not, as long as the others form a quorum. A suspect node is excused by the fault that has damaged it.
func (v *Supervisor) CheckStarts() error {
	return wait.Retry(v.cluster.params.RecoveryLimit, watchInterval, func() error {
		for _, m := range present(v.cluster.nodes) {
			if (m.served.Load() && m.IsUp()) || m.suspect.Load() {
				continue
			}
			if m.Exits().InCrashLoop() {
				return harness.Permanent(harness.ErrNotStarted)
			}
			return harness.ErrNotStarted
		}
		return nil
	})
}

// Diagnose implements harness.Supervised. If any nodes keep exiting, it lists only those, because
// the others may merely lack a quorum.
func (v *Supervisor) Diagnose() harness.Diagnosis {
	var exiting, others []phrase.Text
	var events []checker.Event
	for _, m := range v.cluster.nodes {
		err := m.CheckServing()
		if err == nil {
			continue
		}
		node := phrase.Node(world.NodeID(m.ID), m.Title())
		e := m.Exits()
		keepsExiting := e.consecutive > 0 && (e.isRecent() || !m.IsUp())
		if !keepsExiting {
			text := phrase.Format("%s is not serving (%v)%s", node, err, serverlog.Quote(m.LikelyCause()))
			others = append(others, text)
			continue
		}

		text := phrase.Format("%s %s", node, e.String())
		exiting = append(exiting, text)
		// The events show the earliest failed start of any node.
		earliest := events == nil || e.failed < events[1].At
		if earliest && !e.crashed {
			events = []checker.Event{
				{At: e.started, Text: m.Name + " started"},
				{At: e.failed, Text: text.String()},
			}
		}
	}

	if len(exiting) == 0 {
		exiting = others
	}
	if services := v.failingServices(); services != "" && len(exiting) > 0 {
		exiting = slices.Insert(exiting, 0, phrase.Format("%s", services))
	}
	cause := phrase.Join(exiting, "; ")
	return harness.Diagnosis{Cause: cause.String(), Nodes: cause.Objects().Nodes, Events: events}
}

// failingServices names the services that have exited repeatedly and recently, or returns "". It
// precedes any other cause, because stores fail without their services. Unlike a crash loop, it
// includes a service that seemed to serve in between, as one without a readiness probe always does.
func (v *Supervisor) failingServices() string {
	var all []string
	for _, m := range v.cluster.services() {
		if e := m.Exits(); e.recent > 1 && e.isRecent() {
			all = append(all, fmt.Sprintf("%s keeps exiting, with %s%s", m.Title(), e.status, serverlog.Quote(e.line)))
		}
	}
	return strings.Join(all, "; ")
}

// Title returns the node's name and, during an upgrade, its version. It marks a node that stores no
// data as a service.
func (m *Machine) Title() string {
	name := m.Name + m.cluster.rollout.describe(m)
	if m.Role != nemesis.RoleStore {
		return "service " + name
	}
	return name
}

// exitHistory describes the unexpected exits of a node's process. It has the details of the first
// failed start, because later starts often fail only as a consequence.
type exitHistory struct {
	// consecutive counts the exits since the node last served.
	consecutive int
	// recent counts the exits since the last gap of crashLoopWindow, even if the node has served in
	// between.
	recent int
	// last is the time of the latest exit.
	last time.Time
	// crashed is set if no start has failed yet. The details below are then those of the process
	// that exited after serving.
	crashed bool
	// status is the process's exit status.
	status string
	// line is the line of its log that most likely explains the exit.
	line string
	// errors holds all lines of its log that report an error.
	errors []string
	// started is the time of the process's start.
	started world.Time
	// failed is the time of line, or that of the exit if line is from one of the server's own log
	// files.
	failed world.Time
}

// recordExit records an unexpected exit of the process that was started at the given time.
func (m *Machine) recordExit(started world.Time, status string) {
	e := m.Exits()
	if !e.isRecent() {
		e.recent = 0
	}
	// The details are replaced until they are those of a failed start. A panic replaces those of an
	// orderly exit too, which may only have been a start before the peers were ready.
	if e.consecutive == 0 || e.crashed || (status == goPanicStatus && e.status != goPanicStatus) {
		output := m.recentOutput()
		e = exitHistory{
			recent:  e.recent,
			crashed: m.served.Load(),
			status:  status,
			line:    serverlog.LikelyCause(output),
			errors:  serverlog.ErrorLines(output),
			started: started,
			failed:  m.log.Now(),
		}
		for _, l := range m.log.LastLines() {
			if l.Text == e.line {
				e.failed = l.At
			}
		}
	}
	e.consecutive++
	e.recent++
	e.last = time.Now()
	m.lastExits.Store(&e)
}

// isRecent reports whether the latest exit was within crashLoopWindow.
func (e exitHistory) isRecent() bool { return time.Since(e.last) < crashLoopWindow }

// InCrashLoop reports whether further restarts are unlikely to help; see crashLoopExits.
func (e exitHistory) InCrashLoop() bool {
	return e.consecutive >= crashLoopExits && e.isRecent()
}

// isBackingOff reports whether it is too early for another restart; see crashLoopBackoff.
func (e exitHistory) isBackingOff() bool {
	return e.consecutive >= backoffExits && time.Since(e.last) < crashLoopBackoff
}

// String returns a phrase to follow the node's name, such as
//
//	exited 3 times in a row, first with exit status 1, log: "bad magic number"
func (e exitHistory) String() string {
	times := ""
	if e.consecutive > 1 {
		times = fmt.Sprintf(" %d times in a row, first", e.consecutive)
	}
	return fmt.Sprintf("exited%s with %s%s", times, e.status, serverlog.Quote(e.line))
}

// explainNotServing describes a failed readiness probe. It quotes the log only if the node is down,
// because a running node may have logged errors from which it has long recovered.
func explainNotServing(m *Machine, err error) error {
	if !m.IsUp() {
		return fmt.Errorf("%s: %w%s", m.Title(), err, serverlog.Quote(m.LikelyCause()))
	}
	return fmt.Errorf("%s is running, but is not ready: %w", m.Title(), err)
}

// LikelyCause returns the node's log line that most likely explains a failure.
func (m *Machine) LikelyCause() string { return serverlog.LikelyCause(m.recentOutput()) }

// recentOutput returns the last lines of the current or last process, without any usage text. In
// real time, the ends of the server's own log files precede them.
func (m *Machine) recentOutput() []string {
	var lines []string
	if _, local := m.backend.(*backend.Local); local {
		logs := serverlog.Files(m.Dir, serverlog.TailBytes)
		for _, name := range slices.Sorted(maps.Keys(logs)) {
			tail := strings.Split(serverlog.StripEscapes(logs[name]), "\n")
			lines = append(lines, tail[1:]...) // the first line may be truncated
		}
	}

	var output []string
	for _, l := range m.log.LastLines() {
		output = append(output, l.Text)
	}
	output = serverlog.WithoutUsage(output)
	return append(lines, serverlog.LastN(output, serverlog.LastLinesMax)...)
}
