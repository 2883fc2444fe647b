package journal

import (
	"time"

	"ordeal/internal/nodelog"
	"ordeal/world"
)

// A node logs at most eventLinesMax lines of each event in an eventInterval. One cause, such as a
// starved store, can make thousands of regions campaign over and over.
const (
	eventLinesMax = 600
	eventInterval = world.Time(time.Minute)
)

// Limiter bounds the log of one long-running node. Its zero value is ready to use.
type Limiter struct {
	// began is the start of the current interval.
	began world.Time
	// lines counts the lines of each event since then.
	lines map[string]int
}

// Admit reports whether a line may be logged. It adds a notice to the last line that it admits.
func (lim *Limiter) Admit(l *nodelog.Line) bool {
	if lim.lines == nil || l.At >= lim.began+eventInterval {
		*lim = Limiter{began: l.At, lines: map[string]int{}}
	}
	lim.lines[l.Event]++
	if lim.lines[l.Event] == eventLinesMax {
		l.Text += "; further lines of this event are omitted for up to a minute"
	}
	return lim.lines[l.Event] <= eventLinesMax
}
