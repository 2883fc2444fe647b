// Package nodelog writes and reads the logs of a run: the events of Ordeal's store, and the output
// of server processes. Each line of a log file starts with its time in seconds.
package nodelog

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync" //tidy:sync real processes print at any time
	"time"
	"unicode/utf8"

	"ordeal/internal/secret"
	"ordeal/world"
)

// Line is one line of a log.
type Line struct {
	At world.Time
	// Node is the name of the node that logged the line, such as "s2". It is empty if Text names
	// it.
	Node string
	// Region is the region that the line is about, or 0.
	Region uint64
	// Event is the name of the event. It is empty for unstructured output.
	Event string
	// Text has the details of the event, or the whole of unstructured output.
	Text string
}

// Message returns the event and the text.
func (l Line) Message() string { return strings.TrimSpace(l.Event + " " + l.Text) }

// String formats the line in columns: time, node, region (only for an event) and message.
func (l Line) String() string { return string(l.appendTo(nil)) }

// The widths of the columns of a line, in characters.
const (
	timeWidth   = 11
	nodeWidth   = 4
	regionWidth = 12
)

// appendTo appends the result of String to b. It avoids package fmt, because every run formats
// thousands of lines.
func (l Line) appendTo(b []byte) []byte {
	seconds := strconv.FormatFloat(l.At.Seconds(), 'f', 6, 64)
	b = appendSpaces(b, timeWidth-len(seconds))
	b = appendColumn(b, seconds, 0)
	b = appendColumn(b, l.Node, nodeWidth)
	if l.Region != 0 {
		b = appendColumn(b, "region "+strconv.FormatUint(l.Region, 10), regionWidth)
	} else if l.Event != "" {
		b = appendColumn(b, "-", regionWidth)
	}
	return append(b, l.Message()...)
}

// appendColumn appends text, which it pads to the given width, and a separating space.
func appendColumn(b []byte, text string, width int) []byte {
	padding := max(0, width-utf8.RuneCountInString(text))
	return appendSpaces(append(b, text...), padding+1)
}

// appendSpaces appends n spaces, or none if n is negative.
func appendSpaces(b []byte, n int) []byte {
	for range n {
		b = append(b, ' ')
	}
	return b
}

// textMax is the number of bytes of a line's text that are kept in memory.
const textMax = 500

// clip trims a text and limits it to textMax bytes. It copies a shortened text, so that the
// original can be freed.
func clip(text string) string {
	text = strings.TrimSpace(text)
	if len(text) > textMax {
		return strings.Clone(text[:textMax])
	}
	return text
}

// Parse returns the lines of a node's log file. Everything after a line's time becomes its Text.
// Lines without a time are skipped.
func Parse(node, log string) (lines []Line) {
	for line := range strings.Lines(log) {
		clock, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		if seconds, err := strconv.ParseFloat(clock, 64); err == nil {
			at := world.Time(seconds * float64(time.Second))
			lines = append(lines, Line{At: at, Node: node, Text: clip(text)})
		}
	}
	return lines
}

// Writer writes lines to a file of at most FileMax bytes, and keeps the newest ones in memory. It is
// safe for concurrent use.
type Writer struct {
	// Retain, if not nil, reports whether a line must stay in memory although it is no longer among the
	// newest. It gets such lines in order, and is never called concurrently. Set it before the first Add.
	Retain func(Line) bool

	// mu guards the fields below, except for keep.
	mu sync.Mutex
	// file is nil if there is no file, or after Close.
	file io.WriteCloser
	out  *bufio.Writer
	// ring is a ring buffer of the newest lines. Line number i is stored at index i % keep.
	ring []Line
	// retained holds the first lines that Retain has selected.
	retained []Line
	// keep is the capacity of ring, and of retained.
	keep int
	// count is the number of lines added so far.
	count int
}

// Create returns a Writer that keeps the newest keep lines in memory; keep must be positive. If
// path is empty, it writes no file. If path ends in CompressedSuffix, it compresses the file.
func Create(path string, keep int) (*Writer, error) {
	if path == "" {
		return &Writer{keep: keep}, nil
	}
	file := &boundedFile{path: path}
	if err := file.create(); err != nil {
		return nil, err
	}
	return &Writer{file: file, out: bufio.NewWriter(file), keep: keep}, nil
}

// CompressedSuffix ends the name of a file that is compressed with gzip.
const CompressedSuffix = ".gz"

// compressedFile compresses a log. Each write reaches the file, so that it survives the process.
type compressedFile struct {
	zip  *gzip.Writer
	file *os.File
}

// Write implements io.Writer.
func (f compressedFile) Write(text []byte) (int, error) {
	n, err := f.zip.Write(text)
	if err != nil {
		return n, err
	}
	return n, f.zip.Flush()
}

// Close implements io.Closer.
func (f compressedFile) Close() error { return errors.Join(f.zip.Close(), f.file.Close()) }

// Add logs a line. An event is buffered and written in the format of Line.String. Unstructured
// output is written immediately as time and text, so that it survives if the run is killed. Close
// reports write errors. The secrets in such output are masked in the file, but not in memory, where checks
// read it.
func (w *Writer) Add(l Line) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.file == nil:
	case l.Event != "":
		line := append(l.appendTo(w.out.AvailableBuffer()), '\n')
		_, _ = w.out.Write(line) // the buffer keeps the error for Close
	default:
		fmt.Fprintf(w.out, "%10.3f %s\n", l.At.Seconds(), secret.Text(l.Text))
		_ = w.out.Flush() // the buffer keeps the error for Close
	}
	l.Text = clip(l.Text)
	if w.count < w.keep {
		w.ring = append(w.ring, l)
	} else {
		if old := w.ring[w.count%w.keep]; w.Retain != nil && len(w.retained) < w.keep && w.Retain(old) {
			w.retained = append(w.retained, old)
		}
		w.ring[w.count%w.keep] = l
	}
	w.count++
}

// Count returns the number of lines added so far.
func (w *Writer) Count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count
}

// Since returns the lines in memory that were added after the first n, oldest first. Only
// Since(0) includes those that Retain has selected.
func (w *Writer) Since(n int) (lines []Line) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n == 0 {
		lines = append(lines, w.retained...)
	}
	for i := max(n, w.count-len(w.ring)); i < w.count; i++ {
		lines = append(lines, w.ring[i%w.keep])
	}
	return lines
}

// Close flushes and closes the file. Lines that are added later are kept only in memory. Closing a
// nil Writer does nothing.
func (w *Writer) Close() error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.file
	w.file = nil
	if f == nil {
		return nil
	}
	return errors.Join(w.out.Flush(), f.Close())
}
