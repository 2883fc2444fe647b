package process

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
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

// watch follows a process until it serves or exits, so that a later exit is not mistaken for a
// failed start. Until the system is ready, Ready does the probing, and watch restarts the node if
// the process exits. After that, the nemesis and Supervise decide when to restart it.
func (s *System) watch(m *machine, run *incarnation) {
	for !s.ready.Load() || !m.served.Load() {
		select {
		case <-time.After(watchInterval):
			if s.ready.Load() {
				_ = s.checkServing(m) // success sets m.served
			}
		case <-run.exited:
			if !run.killed.Load() && !s.ready.Load() {
				time.Sleep(watchInterval)
				_ = m.start() // Ready reports a node that stays down
			}
			return
		}
	}
}

// Supervise implements harness.Supervised.
//
// Like an init system, it restarts each node whose process has exited by itself. It leaves a node
// that a fault has killed.
func (s *System) Supervise() (crashLoop bool) {
	for _, m := range s.nodes {
		if m.unexpectedExit() != "" && !m.exits().isBackingOff() {
			_ = m.start() // Diagnose reports a node that stays down
		}
	}
	return s.hasCrashLoop()
}

// hasCrashLoop reports whether any node is in a crash loop. A suspect node does not count, because
// it will be repaired.
func (s *System) hasCrashLoop() bool {
	return slices.ContainsFunc(s.nodes, func(m *machine) bool { return m.exits().inCrashLoop() && !m.suspect.Load() })
}

// checkStarts checks that each node has served since its last start. The clients need not notice one that
// has not, as long as the others form a quorum. A suspect node is excused by the fault that has damaged it.
func (s *System) checkStarts() error {
	return retry(s.recoveryLimit, watchInterval, func() error {
		for _, m := range present(s.nodes) {
			if (m.served.Load() && m.isUp()) || m.suspect.Load() {
				continue
			}
			if m.exits().inCrashLoop() {
				return harness.Permanent(harness.ErrNotStarted)
			}
			return harness.ErrNotStarted
		}
		return nil
	})
}

// Diagnose implements harness.Supervised. If any nodes keep exiting, it lists only those, because
// the others may merely lack a quorum.
func (s *System) Diagnose() harness.Diagnosis {
	var exiting, others []phrase.Text
	var events []checker.Event
	for _, m := range s.nodes {
		err := s.checkServing(m)
		if err == nil {
			continue
		}
		node := phrase.Node(world.NodeID(m.ID), m.title())
		e := m.exits()
		keepsExiting := e.consecutive > 0 && (e.isRecent() || !m.isUp())
		if !keepsExiting {
			text := phrase.Format("%s is not serving (%v)%s", node, err, logSuffix(m.likelyCause()))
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
	if services := s.failingServices(); services != "" && len(exiting) > 0 {
		exiting = slices.Insert(exiting, 0, phrase.Format("%s", services))
	}
	cause := phrase.Join(exiting, "; ")
	return harness.Diagnosis{Cause: cause.String(), Nodes: cause.Objects().Nodes, Events: events}
}

// failingServices names the services that have exited repeatedly and recently, or returns "". It
// precedes any other cause, because stores fail without their services. Unlike a crash loop, it
// includes a service that seemed to serve in between, as one without a readiness probe always does.
func (s *System) failingServices() string {
	var all []string
	for _, m := range s.services() {
		if e := m.exits(); e.recent > 1 && e.isRecent() {
			all = append(all, fmt.Sprintf("%s keeps exiting, with %s%s", m.title(), e.status, logSuffix(e.line)))
		}
	}
	return strings.Join(all, "; ")
}

// title returns the node's name and, during an upgrade, its version. It marks a node that stores no
// data as a service.
func (m *machine) title() string {
	name := m.Name + m.sys.rollout.describe(m)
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
func (m *machine) recordExit(started world.Time, status string) {
	e := m.exits()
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
			line:    likelyCause(output),
			errors:  errorLines(output),
			started: started,
			failed:  m.log.now(),
		}
		for _, l := range m.log.lastLines() {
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

// inCrashLoop reports whether further restarts are unlikely to help; see crashLoopExits.
func (e exitHistory) inCrashLoop() bool {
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
	return fmt.Sprintf("exited%s with %s%s", times, e.status, logSuffix(e.line))
}

// explainNotServing describes a failed readiness probe. It quotes the log only if the node is down,
// because a running node may have logged errors from which it has long recovered.
func (m *machine) explainNotServing(err error) error {
	if !m.isUp() {
		return fmt.Errorf("%s: %w%s", m.title(), err, logSuffix(m.likelyCause()))
	}
	return fmt.Errorf("%s is running, but is not ready: %w", m.title(), err)
}

// logSuffix returns the suffix with which a message quotes a log line, or "" if there is no line.
func logSuffix(line string) string {
	if line == "" {
		return ""
	}
	return fmt.Sprintf(", log: %q", line)
}

// likelyCause returns the node's log line that most likely explains a failure.
func (m *machine) likelyCause() string { return likelyCause(m.recentOutput()) }

// recentOutput returns the last lines of the current or last process, without any usage text. In
// real time, the ends of the server's own log files precede them.
func (m *machine) recentOutput() []string {
	var lines []string
	if _, local := m.backend.(*localBackend); local {
		logs := serverLogs(m.Dir, serverLogTailBytes)
		for _, name := range slices.Sorted(maps.Keys(logs)) {
			tail := strings.Split(stripEscapes(logs[name]), "\n")
			lines = append(lines, tail[1:]...) // the first line may be truncated
		}
	}

	var output []string
	for _, l := range m.log.lastLines() {
		output = append(output, l.Text)
	}
	output = withoutUsage(output)
	return append(lines, lastN(output, lastLinesMax)...)
}

// lastN returns the last n lines, or all of them if there are fewer.
func lastN(lines []string, n int) []string { return lines[max(0, len(lines)-n):] }

// usagePattern matches the first line of a program's usage text.
var usagePattern = regexp.MustCompile(`(?i)^usage( of \S+)?:`)

// withoutUsage removes the usage text that many programs print after an error. If the output begins
// with that text, the error follows it, and nothing is removed.
func withoutUsage(output []string) []string {
	if i := slices.IndexFunc(output, usagePattern.MatchString); i > 0 {
		return output[:i]
	}
	return output
}

// serverLogTailBytes is the number of bytes searched at the end of each log file.
const serverLogTailBytes = 4 << 10

// stackFramePoints is the score of a stack frame. A line with no higher score is never quoted.
const stackFramePoints = -10

// lineScores scores log lines by how likely they are to explain a server's exit. A line gets the
// sum of the points of all patterns that match it.
var lineScores = []struct {
	pattern *regexp.Regexp
	points  int
}{
	// Log levels and exceptions.
	{points: 3, pattern: regexp.MustCompile(`(?i)\b(panic|fatal?|ftl|assertion)\b`)},
	{points: 2, pattern: regexp.MustCompile(`(?i)\b(error|erro?|severe)\b|(Exception|Error): `)},
	// A specific cause is worth more than a general failure.
	{points: 2, pattern: regexp.MustCompile(`(?i)corrupt|\bbad\b|invalid|mismatch|missing|no space|in use|denied|` +
		`no such|not found|\bno \w+ found`)},
	{points: 1, pattern: regexp.MustCompile(`(?i)fail|unable|cannot|can't|could not|refus`)},
	// Java prints the underlying exception after the one that wraps it.
	{points: 2, pattern: regexp.MustCompile(`^Caused by: `)},
	// Warnings, shutdown messages and stack frames do not name a cause.
	{points: -3, pattern: regexp.MustCompile(`(?i)\b(warn|warning|info|note|debug)\b|aborting|exiting|shutting down`)},
	{
		points:  stackFramePoints,
		pattern: regexp.MustCompile(`^at \S+\(|^goroutine \d|\.go:\d+ \+0x|^[\w./*()-]+\(.*\)$`),
	},
}

// scoreLine returns the score of a log line; see lineScores.
func scoreLine(line string) (points int) {
	for _, t := range lineScores {
		if t.pattern.MatchString(line) {
			points += t.points
		}
	}
	return points
}

// likelyCause returns the first line with the highest score, since later errors are usually
// consequences. If no line has a positive score, it returns the last line.
func likelyCause(lines []string) (best string) {
	bestPoints := 0
	for _, line := range lines {
		points := scoreLine(line)
		fallback := bestPoints == 0 && points > stackFramePoints && line != ""
		if points > bestPoints || fallback {
			best = line
			bestPoints = max(points, 0)
		}
	}
	return best
}
