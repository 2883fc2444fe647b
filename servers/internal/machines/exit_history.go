package machines

import (
	"fmt"
	"time"

	"ordeal/nemesis/target"
	"ordeal/servers/internal/serverlog"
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
	// hadServed is set if no start has failed yet. The details below are then those of the process
	// that exited after serving.
	hadServed bool
	// hadFileError is set if an injected error explains that exit, and so not the later ones.
	hadFileError bool
	// status is the process's exit status.
	status string
	// words holds the lines of its log that explain the exit.
	words serverlog.LastWords
	// errors holds all lines of its log that report an error.
	errors []string
	// startedAt is the time of the process's start.
	startedAt world.Time
	// failedAt is the time of words.Reason, or that of the exit if it is from one of the server's own log
	// files.
	failedAt world.Time
}

// Exits returns the history of the unexpected exits.
func (m *Machine) Exits() exitHistory {
	if e := m.lastExits.Load(); e != nil {
		return *e
	}
	return exitHistory{}
}

// recordExit records an unexpected exit of the process that was started at the given time.
func (m *Machine) recordExit(startedAt world.Time, status string, cause target.StopCause) {
	e := m.Exits()
	if !e.isRecent() {
		e.recent = 0
	}
	// The details are replaced until they are those of a failed start. A panic replaces those of an
	// orderly exit too, which may only have been a start before the peers were ready.
	isFailedStart := e.consecutive > 0 && !e.hadServed && !e.hadFileError
	isFirstPanic := status == goPanicStatus && e.status != goPanicStatus
	if !isFailedStart || isFirstPanic {
		e = exitHistory{
			recent:       e.recent,
			hadServed:    m.served.Load(),
			status:       status,
			words:        m.lastWords(),
			errors:       serverlog.ErrorLines(m.recentOutput()),
			startedAt:    startedAt,
			failedAt:     m.log.Now(),
			hadFileError: cause == target.StopAtFileError,
		}
		for _, l := range m.log.LastLines() {
			if l.Text == e.words.Reason {
				e.failedAt = l.At
			}
		}
	}
	e.consecutive++
	e.recent++
	e.last = time.Now()
	m.lastExits.Store(&e)
}

// lastWords returns the lines that explain the exit of the process, which has just occurred. The server's
// own log files have no times, so they count only if its output gives no reason.
func (m *Machine) lastWords() serverlog.LastWords {
	words := serverlog.FindLastWords(m.log.LastLines(), m.log.Now())
	hasError := len(serverlog.ErrorLines([]string{words.Reason})) > 0
	if words.Reason == "" || !(hasError || m.served.Load()) {
		if cause := serverlog.LikelyCause(serverlog.ErrorLines(m.logFileTails())); cause != "" {
			return serverlog.LastWords{Reason: cause}
		}
	}
	return words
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
	return fmt.Sprintf("exited%s with %s%s", times, e.status, e.words.Quote(serverlog.LineBytesMax))
}
