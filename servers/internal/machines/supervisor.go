package machines

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/wait"
	"ordeal/world"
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
}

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
	loops := func(m *Machine) bool { return m.Exits().InCrashLoop() && !m.suspect.Load() }
	return slices.ContainsFunc(v.cluster.nodes, loops)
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
			text := phrase.Format("%s is not serving (%v)%s", node, err, m.QuoteCause())
			others = append(others, text)
			continue
		}

		text := phrase.Format("%s %s", node, e.String())
		exiting = append(exiting, text)
		// The events show the earliest failed start of any node.
		earliest := events == nil || e.failedAt < events[1].At
		if earliest && !e.hadServed {
			events = []checker.Event{
				{At: e.startedAt, Text: m.Name + " started"},
				{At: e.failedAt, Text: text.String()},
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
			quote := e.words.Quote(serverlog.LineBytesMax)
			all = append(all, fmt.Sprintf("%s keeps exiting, with %s%s", m.Title(), e.status, quote))
		}
	}
	return strings.Join(all, "; ")
}

// currentErrorAge bounds the age of a logged error that explains why a running node does not serve. An
// older one mostly stems from a fault that has ended.
const currentErrorAge = 2 * time.Second

// QuoteCause returns the suffix with which a message quotes the reason why the node does not serve, or "".
func (m *Machine) QuoteCause() string {
	if !m.IsUp() {
		if e := m.Exits(); e.consecutive > 0 {
			return e.words.Quote(serverlog.LineBytesMax)
		}
		return m.lastWords().Quote(serverlog.LineBytesMax)
	}
	return m.QuoteErrorDuring(time.Now().Add(-currentErrorAge), time.Now())
}

// QuoteErrorDuring is like QuoteCause for a call that has failed. It quotes only an error that the node has
// logged meanwhile.
func (m *Machine) QuoteErrorDuring(began, ended time.Time) string {
	now := m.log.Now()
	return serverlog.Quote(m.log.ErrorDuring(now.Add(-time.Since(began)), now.Add(-time.Since(ended))))
}

// recentOutput returns the last lines of the current or last process, without any usage text. The result of
// logFileTails precedes them.
func (m *Machine) recentOutput() []string {
	output := serverlog.WithoutUsage(serverlog.Texts(m.log.LastLines()))
	return append(m.logFileTails(), serverlog.LastN(output, serverlog.LastLinesMax)...)
}

// logFileTails returns the last lines of the server's own log files, or nil in simulated time.
func (m *Machine) logFileTails() (lines []string) {
	if _, local := m.backend.(*backend.Local); !local {
		return nil
	}
	logs := serverlog.Files(m.Dir, serverlog.TailBytes)
	for _, name := range slices.Sorted(maps.Keys(logs)) {
		tail := strings.Split(serverlog.StripEscapes(logs[name]), "\n")
		lines = append(lines, tail[1:]...) // the first line may be truncated
	}
	return lines
}
