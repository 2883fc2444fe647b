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

// Limiter bounds the log of a long-running node. Its zero value is ready to use.
type Limiter struct{ counts lineCounts }

// Admit reports whether a line may be logged. It adds a notice to the last line that it admits.
func (lim *Limiter) Admit(l *nodelog.Line) bool {
	lines := lim.counts.add(l.Node, l.Event, l.At, eventInterval)
	if lines == eventLinesMax {
		l.Text += "; further lines of this event are omitted for up to a minute"
	}
	return lines <= eventLinesMax
}

// lineCounts counts the lines of each node and event in consecutive intervals.
type lineCounts struct {
	// began is the start of the current interval.
	began world.Time
	// lines has keys without regions.
	lines map[stateKey]int
}

// add counts a line, and returns the number of such lines in the current interval.
func (c *lineCounts) add(node, event string, now, interval world.Time) int {
	if c.lines == nil || now >= c.began+interval {
		*c = lineCounts{began: now, lines: map[stateKey]int{}}
	}
	key := stateKey{node: node, event: event}
	c.lines[key]++
	return c.lines[key]
}
