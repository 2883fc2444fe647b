package process

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A node is in a crash loop if it has exited unexpectedly crashLoopExits times without serving in
// between, most recently within crashLoopWindow. A node that has run for longer may be recovering.
const crashLoopExits, crashLoopWindow = 10, 15 * time.Second

// Supervise implements harness.Supervised.
func (s *System) Supervise() (crashLoop bool) {
	for _, m := range s.nodes {
		if m.unexpectedExit() != "" {
			_ = m.start() // Diagnose reports a node that stays down
		} else if m.exits().consecutive > 0 {
			_ = s.checkServing(m) // success resets the count
		}
		e := m.exits()
		crashLoop = crashLoop || e.consecutive >= crashLoopExits && time.Since(e.at) < crashLoopWindow
	}
	return crashLoop
}

// Diagnose implements harness.Supervised. If any nodes keep exiting, it lists only those, because
// the others may merely lack a quorum.
func (s *System) Diagnose() string {
	var exiting, others []string
	for _, m := range s.nodes {
		err := s.checkServing(m)
		switch e := m.exits(); {
		case err == nil:
		case e.consecutive > 0:
			exiting = append(exiting, m.Name+" "+e.String())
		default:
			others = append(others, fmt.Sprintf("%s is not serving (%v)%s", m.Name, err, logSuffix(m.likelyCause())))
		}
	}
	if len(exiting) == 0 {
		exiting = others
	}
	return strings.Join(exiting, "; ")
}

// exitHistory describes the unexpected exits of a node's process.
type exitHistory struct {
	// consecutive counts the exits since the node last served.
	consecutive int
	// at, status and line are the time, exit status and most relevant log line of the last exit.
	at           time.Time
	status, line string
}

func (e exitHistory) String() string {
	times := ""
	if e.consecutive > 1 {
		times = fmt.Sprintf(" %d times in a row, last", e.consecutive)
	}
	return fmt.Sprintf("exited%s with %s%s", times, e.status, logSuffix(e.line))
}

func logSuffix(line string) string {
	if line == "" {
		return ""
	}
	return fmt.Sprintf(", log: %q", line)
}

// likelyCause returns the node's log line that most likely explains a failure. In real time, it
// also searches the server's own log files.
func (m *machine) likelyCause() string {
	var lines []string
	if _, local := m.backend.(*localBackend); local {
		logs := serverLogs(m.Dir, serverLogTailBytes)
		for _, name := range slices.Sorted(maps.Keys(logs)) {
			// the first line may be truncated
			lines = append(lines, strings.Split(string(logs[name]), "\n")[1:]...)
		}
	}
	return likelyCause(append(lines, m.log.lastLines()...))
}

// serverLogTailBytes is the number of bytes searched at the end of each log file.
const serverLogTailBytes = 4 << 10

// lineScores scores log lines by how likely they are to explain a server's exit.
var lineScores = []struct {
	pattern *regexp.Regexp
	points  int
}{
	{regexp.MustCompile(`(?i)\b(panic|fatal|ftl|assertion)\b`), 3},
	{regexp.MustCompile(`(?i)\b(error|err|severe)\b|(Exception|Error): `), 2},
	{regexp.MustCompile(`(?i)corrupt|\bbad\b|invalid|mismatch|missing|no space|in use|denied|no such|not found|\bno \w+ found`), 2},
	{regexp.MustCompile(`(?i)fail|unable|cannot|can't|could not|refus`), 1},
	{regexp.MustCompile(`^Caused by: `), 2},
	// Warnings, shutdown messages and stack frames do not name a cause.
	{regexp.MustCompile(`(?i)\b(warn|warning|info|note|debug)\b|aborting|exiting|shutting down`), -3},
	{regexp.MustCompile(`^at \S+\(|^goroutine \d|\.go:\d+ \+0x|^[\w./*()-]+\(.*\)$`), -10},
}

// likelyCause returns the first line with the highest score, since later errors are usually
// consequences. If no line has a positive score, it returns the last line.
func likelyCause(lines []string) (best string) {
	most := 0
	for _, line := range lines {
		points := 0
		for _, t := range lineScores {
			if t.pattern.MatchString(line) {
				points += t.points
			}
		}
		if points > most || most == 0 && points > -10 && line != "" {
			best, most = line, max(points, 0)
		}
	}
	return best
}
