package report

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// In a line of text, wrongMark follows the wrong response, and neededMark a step that shrinking could not remove.
const (
	wrongMark  = "  ← WRONG"
	neededMark = "  (needed)"
)

// shortAnnotationMax is the length up to which an annotation, such as a line number, is never
// omitted.
const shortAnnotationMax = 24

// StepLines returns the steps of the first violation for a terminal, with the numbers that they
// have in the page. Each is one line of at most width characters, except for a long fault or
// failure, and a request with hidden attempts. It returns nil if there is no violation.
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
		indent := utf8.RuneCountInString(prefix)
		for _, line := range s.lines(width - indent) {
			lines = append(lines, prefix+line)
			prefix = strings.Repeat(" ", indent)
		}
	}
	return lines
}

// UnlistedSteps returns the number of steps of the first violation's counterexample that StepLines
// omits.
func (d *Data) UnlistedSteps() int {
	if len(d.Violations) == 0 || len(d.Violations[0].Ops) == 0 {
		return 0
	}
	l := &stepList{d: d, v: &d.Violations[0]}
	return max(0, len(l.operationSteps())-citedStepsMax)
}

// Bounds on the lines of one step. The end of a fault often matters most, as does the caller of a
// function in which a goroutine is held. The failure matters most.
const (
	faultLinesMax   = 2
	failureLinesMax = 6
)

// lines is like line, but continues a long fault, failure or wrong call of a check on further lines, and adds the
// hidden attempts of a request.
func (s reportStep) lines(width int) []string {
	switch s.Kind {
	case stepRequest:
		indent := func(attempt string) string { return phrase.Clip("  "+printable(attempt), width) }
		lines := []string{s.line(width)}
		if s.Wrong && len(s.ops) == 0 && s.line(math.MaxInt) != lines[0] {
			response := phrase.Clip("→ "+printable(s.Result), width-len(wrongMark)) + wrongMark
			lines = append(breakLines(printable(s.Actor+": "+s.Code), width, faultLinesMax), response)
		}
		return append(lines, xslices.Map(s.hidden, indent)...)
	case stepFault:
		return breakLines(s.line(math.MaxInt), width, faultLinesMax)
	case stepFailure, stepInvariant:
		return breakLines(s.line(math.MaxInt), width, failureLinesMax)
	}
	return []string{s.line(width)}
}

// breakLines breaks text at spaces into at most n lines of at most width characters, and clips the
// last.
func breakLines(text string, width, n int) []string {
	line := phrase.Clip(text, width)
	space := strings.LastIndexByte(line, ' ')
	if n == 1 || line == text || space < 0 {
		return []string{line}
	}
	return append([]string{line[:space]}, breakLines(text[space+1:], width, n-1)...)
}

// line describes a step in at most width characters.
func (s reportStep) line(width int) string {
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
	return phrase.Clip(printable(text), width-len(s.mark())) + s.mark()
}

// mark returns the text that ends the line of a step.
func (s reportStep) mark() string {
	switch {
	case s.Wrong:
		return wrongMark
	case s.isNeeded:
		return neededMark
	}
	return ""
}

// unknownResponseMin is the width that a long call leaves to an unknown outcome. The value that such a call
// may have written matters more than its error.
const unknownResponseMin = 20

// requestLine is like line, for a request. A long call leaves half of the width to a known response.
// An annotation that is longer than shortAnnotationMax appears only if it displaces neither of
// them.
func (s reportStep) requestLine(width int) string {
	mark := s.mark()
	width -= utf8.RuneCountInString(mark)
	call := printable(s.Actor + ": " + s.Code)
	response := " → " + printable(cmp.Or(s.excerpt, s.Result))
	annotation := " (" + printable(s.annotation) + ")"
	hasRoom := len(s.annotation) <= shortAnnotationMax || utf8.RuneCountInString(call+response+annotation) <= width
	if hasRoom && !strings.Contains(s.Result, s.annotation) {
		mark = annotation + mark
		width -= utf8.RuneCountInString(annotation)
	}
	if s.essence != "" && utf8.RuneCountInString(call+response) > width {
		return phrase.Clip(printable(s.Actor+": … "+s.essence), width) + mark
	}
	callMax := max(width/2, width-utf8.RuneCountInString(response))
	if s.isUnknown && utf8.RuneCountInString(call) > callMax {
		call = phrase.Clip(call, max(callMax, width-unknownResponseMin))
		return call + phrase.Clip(response, width-utf8.RuneCountInString(call)) + mark
	}
	call = phrase.Clip(call, callMax)
	return call + clipMiddle(response, width-utf8.RuneCountInString(call)) + mark
}

// clipMiddle shortens a response to width characters. It keeps more of the end than of the start,
// because an error ends with its cause, and a list with its latest elements.
func clipMiddle(response string, width int) string {
	letters := []rune(response)
	if len(letters) <= width {
		return response
	}
	start := width / 4
	return string(letters[:start]) + "…" + string(tail(letters, width-start-1))
}

// printable returns text as one line that cannot control a terminal.
func printable(text string) string {
	return phrase.Printable(oneLine(strings.ToValidUTF8(text, "�")))
}
