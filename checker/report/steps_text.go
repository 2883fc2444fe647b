package report

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"ordeal/internal/phrase"
)

// wrongMark follows the wrong response in a line of text.
const wrongMark = "  ← WRONG"

// StepLines returns the steps of the first violation for a terminal, with the numbers that they have in
// the page. Each is one line of at most width characters. It returns nil if there is no violation.
func (d *Data) StepLines(width int) (lines []string) {
	if len(d.Violations) == 0 {
		return nil
	}
	steps, _ := listSteps(d)
	timeWidth := 0
	for _, s := range steps {
		timeWidth = max(timeWidth, utf8.RuneCountInString(s.When()))
	}
	for _, s := range steps {
		prefix := fmt.Sprintf("%2d. %-*s  ", s.Number, timeWidth, s.When())
		lines = append(lines, prefix+s.line(width-utf8.RuneCountInString(prefix)))
	}
	return lines
}

// line describes a step in at most width characters.
func (s step) line(width int) string {
	text := s.Text
	switch s.Kind {
	case stepRequest:
		return s.requestLine(width)
	case stepFault:
		text = "fault: " + cmp.Or(s.Text, s.Code)
	case stepAction:
		text = s.Actor + " " + s.Text
	case stepPlan:
		text = "the test begins its step " + s.Label + ": " + s.Text
	case stepInvariant:
		text = "invariant violated: " + s.Text
	case stepFailure:
		text = "FAILURE: " + s.Text
	}
	return phrase.Clip(printable(text), width)
}

// requestLine is like line, for a request. A long call leaves half of the width to the response.
func (s step) requestLine(width int) string {
	mark := ""
	if !strings.Contains(s.Result, s.remark) {
		mark = " (" + phrase.Clip(printable(s.remark), width/3) + ")"
	}
	if s.Wrong {
		mark += wrongMark
	}
	width -= utf8.RuneCountInString(mark)
	call := printable(s.Actor + ": " + s.Code)
	response := " → " + printable(cmp.Or(s.excerpt, s.Result))
	if s.essence != "" && utf8.RuneCountInString(call+response) > width {
		return phrase.Clip(printable(s.Actor+": … "+s.essence), width) + mark
	}
	call = phrase.Clip(call, max(width/2, width-utf8.RuneCountInString(response)))
	return phrase.Clip(call+response, width) + mark
}

// printable returns text as one line that cannot control a terminal.
func printable(text string) string { return escapeControls(oneLine(strings.ToValidUTF8(text, "�"))) }
