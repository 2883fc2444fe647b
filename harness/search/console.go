package search

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/secret"
)

const (
	// statusWidth keeps a status on one line of any terminal, where it can be overwritten.
	statusWidth = 78
	// LineWidth is the width to which results and help are wrapped.
	LineWidth = 100
	// statusInterval is the first interval between status lines if the output is not a terminal.
	statusInterval = 10 * time.Second
	// statusIntervalMax bounds that interval, which doubles with each line.
	statusIntervalMax = 2 * time.Minute
)

// Escape sequences that change the style of text on a terminal.
const (
	ansiBoldRed = "\x1b[31;1m"
	ansiReset   = "\x1b[0m"
)

// Console displays progress. On a terminal it overwrites one status line; otherwise it prints a new
// line periodically. It is safe for concurrent use.
type Console struct {
	// mu guards the writes to w, and shown, last and interval.
	mu sync.Mutex
	// w receives the output.
	w io.Writer
	// terminal is set if w can overwrite a line.
	terminal bool
	// shown is the number of characters in the visible status line, or 0 if there is none.
	shown int
	// last is when the last status was printed, if w is not a terminal.
	last time.Time
	// interval is the time from last until the next status may be printed.
	interval time.Duration
}

// NewConsole returns a console that prints to w, with secrets masked.
func NewConsole(w io.Writer) *Console {
	return &Console{w: secret.Writer(w), terminal: IsTerminal(w), last: time.Now(), interval: statusInterval}
}

// IsTerminal reports whether w is a terminal that supports overwriting a line.
func IsTerminal(w io.Writer) bool {
	f, isFile := w.(*os.File)
	if !isFile || os.Getenv("TERM") == "dumb" {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// Colored returns the verdict as text, in bold red if it is FAIL and w is a terminal. Setting
// NO_COLOR disables the color.
func Colored(w io.Writer, v checker.Verdict) string {
	if v != checker.FAIL || !IsTerminal(w) || os.Getenv("NO_COLOR") != "" {
		return string(v)
	}
	return ansiBoldRed + string(v) + ansiReset
}

// Line prints a permanent line. It first erases the status line. Unlike Status and Done, it must
// not be called on a nil Console.
func (c *Console) Line(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
	fmt.Fprintln(c.w, printable(fmt.Sprintf(format, args...)))
}

// printable applies phrase.Printable, after masking the secrets that it could make unrecognizable.
func printable(text string) string { return phrase.Printable(secret.Text(text)) }

// Status displays the current status. It does nothing if c is nil.
//
// On a terminal, the text is clipped to statusWidth. Elsewhere, it is dropped unless a growing
// interval has passed since the last one, which keeps logs short.
func (c *Console) Status(text string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	text = printable(text)
	if !c.terminal {
		if now := time.Now(); now.Sub(c.last) >= c.interval {
			c.last = now
			c.interval = min(2*c.interval, statusIntervalMax)
			fmt.Fprintln(c.w, text)
		}
		return
	}
	text = phrase.Clip(text, statusWidth)
	c.clear()
	fmt.Fprint(c.w, text)
	c.shown = len([]rune(text))
}

// Done removes the status line. It does nothing if c is nil. Call it before writing to the same
// terminal by other means.
func (c *Console) Done() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
}

// clear erases the status line. The caller holds c.mu.
func (c *Console) clear() {
	if c.shown > 0 {
		fmt.Fprintf(c.w, "\r%s\r", strings.Repeat(" ", c.shown))
		c.shown = 0
	}
}

// Wrap breaks text between words into lines of at most width characters, and indents all lines but
// the first. The indentation does not count toward the width, and a longer word is not broken.
//
// All white space in text, including line breaks, counts as a single space. The result is
// [phrase.Printable].
func Wrap(text string, width, indent int) string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len([]rune(lines[last]+word)) < width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return phrase.Printable(strings.Join(lines, "\n"+strings.Repeat(" ", indent)))
}

// paragraph wraps text to LineWidth, with a hanging indent.
func paragraph(text string) string { return Wrap(text, LineWidth, 2 /* indent */) }
