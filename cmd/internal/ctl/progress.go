package ctl

import (
	"fmt"
	"io"
	"time"

	"ordeal/harness/search"
)

const (
	// logInterval is the minimum interval between two updates in a log.
	logInterval = time.Second
	// repeatInterval is the interval at which a log repeats a line that has not changed.
	repeatInterval = 30 * time.Second
	// updateColumnsMax limits an update on a terminal, because a wrapped line cannot be
	// overwritten.
	updateColumnsMax = 79
	// eraseLine moves a terminal's cursor to the start of the line and erases the line.
	eraseLine = "\r\x1b[K"
)

// progress shows the progress of a long-running command. Each line starts with the elapsed time. On
// a terminal, an update replaces the previous one; in a log, updates are separate lines.
type progress struct {
	// w receives the output. It is not the command's standard output, which scripts may parse.
	w io.Writer
	// terminal is true if w can overwrite a line.
	terminal bool
	// began is when the command started.
	began time.Time
	// lastLine is when the last complete line was written.
	lastLine time.Time
	// lastText is the text of the last complete line.
	lastText string
}

// newProgress returns a progress that writes to w, with times that count from now.
func newProgress(w io.Writer) *progress {
	return &progress{w: w, terminal: search.IsTerminal(w), began: time.Now()}
}

// note writes a line that stays visible, unless it has just been written.
func (p *progress) note(text string) {
	if text == p.lastText && time.Since(p.lastLine) < repeatInterval {
		return
	}
	p.erase()
	fmt.Fprintln(p.w, p.withTime(text))
	p.lastLine = time.Now()
	p.lastText = text
}

// update shows the current state.
func (p *progress) update(text string) {
	switch {
	case p.terminal:
		fmt.Fprintf(p.w, "%s%.*s", eraseLine, updateColumnsMax, p.withTime(text))
	case time.Since(p.lastLine) >= logInterval:
		p.note(text)
	}
}

// erase removes the last update from a terminal. It must be called before other output.
func (p *progress) erase() {
	if p.terminal {
		fmt.Fprint(p.w, eraseLine)
	}
}

// withTime prefixes text with the elapsed time, as in "[1m5s] text".
func (p *progress) withTime(text string) string {
	return fmt.Sprintf("[%v] %s", time.Since(p.began).Round(time.Second), text)
}
