package report

import (
	"strconv"
	"strings"
	"unicode"
)

// textMax bounds any caller-supplied text, in bytes.
const textMax = 600

// formatBoundary formats a region boundary, or returns none if it is empty.
func formatBoundary(key []byte, none string) string {
	if len(key) == 0 {
		return none
	}
	return clip(strconv.Quote(string(key[:min(len(key), textMax)])))
}

// clip truncates s to textMax bytes at a rune boundary.
func clip(s string) string { return clipTo(s, textMax) }

// clipTo truncates s to limit bytes at a rune boundary, and marks the cut with an ellipsis.
func clipTo(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

// formatCount formats n with thousands separators.
func formatCount[N int | uint64](n N) string {
	s := strconv.FormatInt(int64(n), 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

// keyRange formats the key range of a region.
func keyRange(start, end []byte) string {
	return "[" + formatBoundary(start, "start") + ", " + formatBoundary(end, "end") + ")"
}

// oneLine replaces each run of white space with one space.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// escapeControls replaces control characters by their escape sequences. A server may put any bytes into an
// error, and tools such as grep would take the output for a binary file.
func escapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) && r != '\t' {
			escaped.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

// plural formats a count with a regular noun.
func plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return strconv.Itoa(n) + " " + thing + "s"
}
