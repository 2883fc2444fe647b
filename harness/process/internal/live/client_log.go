package live

import (
	"bytes"
	"regexp"
)

// stderrMax is the number of bytes that are kept of a client process's standard error.
const stderrMax = 8 << 10

// clientLog receives the standard error of a client process. The zero value is ready to use.
type clientLog struct {
	// milestones holds the patterns whose matches are counted, by name.
	milestones map[string]*regexp.Regexp
	// matches counts the complete lines that have matched each pattern. Of a longer line, only the
	// last stderrMax bytes are examined.
	matches map[string]uint64
	// tail holds the last stderrMax bytes.
	tail []byte
}

// Write implements io.Writer.
func (l *clientLog) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		l.tail = append(l.tail, part...)
		l.tail = l.tail[max(0, len(l.tail)-stderrMax):]
		if text, isComplete := bytes.CutSuffix(l.tail, []byte("\n")); isComplete {
			l.count(text[bytes.LastIndexByte(text, '\n')+1:])
		}
	}
	return len(b), nil
}

// count adds a line to the matches.
func (l *clientLog) count(line []byte) {
	if l.matches == nil {
		l.matches = map[string]uint64{}
	}
	for name, pattern := range l.milestones {
		if pattern.Match(line) {
			l.matches[name]++
		}
	}
}

// Close implements io.Closer.
func (*clientLog) Close() error { return nil }
