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

// takeFunc receives a value with its text and line. The value and the text are valid only until it
// returns.
type takeFunc func(v *value, source string, line int) error

// enter advances past the next bracket if it is one of the given ones, and reports whether it is.
func (e *ednReader) enter(brackets string) bool {
	if !e.skipBlanks() || strings.IndexByte(brackets, e.window[e.pos]) < 0 {
		return false
	}
	e.pos++
	return true
}

// each calls the take function for every top-level value. The whole sequence of values may be enclosed
// in one list. The result is nil if the input was read completely.
func (e *ednReader) each(take takeFunc) *Broken { return e.eachItem(0, take) }

// eachItem is like each for the rest of a list, which the bracket end closes. An end of 0 stands for the
// top level.
func (e *ednReader) eachItem(end byte, take takeFunc) *Broken {
	taken := false
	for {
		more := e.skipLines()
		if more && end == 0 && !taken && e.enter("[(") {
			if broken := e.eachItem(closingBracket(e.window[e.pos-1]), take); broken != nil {
				return broken
			}
			taken = true
			take = func(*value, string, int) error { return errors.New("unexpected data after the list of events") }
			continue
		}
		if more && !taken && e.readEnvelope != nil {
			if isEnvelope, broken := e.readEnvelope(); broken != nil {
				return broken
			} else if isEnvelope {
				continue
			}
		}
		v, closing, err := e.next()
		switch {
		case end == 0 && errors.Is(err, io.EOF), end != 0 && closing == end:
			return nil
		case v == nil:
			return e.broken(closing, err)
		case e.skipValue != nil && e.skipValue(v, e.source, e.start):
		default:
			taken = true
			if err := take(v, e.source, e.start); err != nil {
				return &Broken{Line: e.start, Err: err}
			}
		}
	}
}

// broken returns the error for results of next where a value had to follow.
func (e *ednReader) broken(closing byte, err error) *Broken {
	switch {
	case errors.Is(err, io.EOF):
		return &Broken{
			Line:      e.last,
			Truncated: true,
			Err:       errors.New("the file is truncated: the list of events is not closed"),
		}
	case errors.Is(err, errTruncated):
		// A value that contains a whole map may have swallowed complete events.
		containsMap := strings.Count(e.source, "{") > 1 && strings.Contains(e.source, "}")
		return &Broken{Line: e.start, Truncated: !containsMap, Err: err}
	case err != nil:
		return &Broken{Line: e.line, Err: err}
	}
	return &Broken{Line: e.line, Err: fmt.Errorf("unmatched %q", closing)}
}
