package formats

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// This file iterates over the top-level values of a file. edn.go parses each value.

// skipLines advances past blanks, comments and the whole lines that e.skipText accepts. It reports
// whether more input follows.
func (e *ednReader) skipLines() bool {
	for {
		rest := e.window[e.pos:]
		switch {
		case rest == "":
		case rest[0] == '{':
			return true
		case strings.IndexByte("\n ,\t\r\f\v", rest[0]) >= 0:
			if rest[0] == '\n' {
				e.line++
			}
			e.pos++
			continue
		}
		// A longer line is data, such as a whole history in one list.
		text, _, complete := strings.Cut(rest[:min(len(rest), peekBytes)], "\n")
		switch {
		case !complete && len(text) < peekBytes && e.err == nil:
			e.fill()
		case text == "" || len(text) == peekBytes:
			return text != ""
		case e.line > e.last && e.skipText != nil && e.skipText(text, e.line), text[0] == ';':
			e.pos += len(text)
		default:
			return true
		}
	}
}

// each calls the take function for every top-level value, with its text and line. The whole
// sequence of values may be enclosed in one list. The result is nil if the input was read
// completely.
//
// The value and the text are valid only until take returns.
func (e *ednReader) each(take func(v *value, source string, line int) error) *Broken {
	var end byte // the bracket that closes the list, if there is one
	listed := false
	closed := false
	taken := false
	for {
		more := e.skipLines()
		if more && !listed && !taken && (e.window[e.pos] == '[' || e.window[e.pos] == '(') {
			listed = true
			end = closingBracket(e.window[e.pos])
			e.last = e.line
			e.pos++
			continue
		}
		v, closing, err := e.next()
		switch {
		case errors.Is(err, io.EOF) && listed && !closed:
			return &Broken{
				Line:      e.last,
				Truncated: true,
				Err:       errors.New("the file is truncated: the list of events is not closed"),
			}
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, errTruncated):
			// A value that contains a whole map may have swallowed complete events.
			containsMap := strings.Count(e.source, "{") > 1 && strings.Contains(e.source, "}")
			return &Broken{Line: e.start, Truncated: !containsMap, Err: err}
		case err != nil:
			return &Broken{Line: e.line, Err: err}
		case listed && !closed && closing == end:
			closed = true
		case closing != 0:
			return &Broken{Line: e.line, Err: fmt.Errorf("unmatched %q", closing)}
		case e.skipValue != nil && e.skipValue(v, e.source, e.start):
		case closed:
			return &Broken{Line: e.line, Err: errors.New("unexpected data after the list of events")}
		default:
			taken = true
			if err := take(v, e.source, e.start); err != nil {
				return &Broken{Line: e.start, Err: err}
			}
		}
	}
}
