package phrase

import (
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// EscapeControls replaces control characters other than tabs and line feeds by their escape sequences.
// A server may put any bytes into a message. A terminal would obey them, and tools such as grep would
// take the output for a binary file. The controls of bidirectional text, which reorder a line, count too.
func EscapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control) && r != '\t' && r != '\n' {
			escaped.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

// commandStart matches the start of a command to a CI system in two parts: "::" at the start of a line,
// and forms such as "##[" and "##vso[" anywhere.
var commandStart = regexp.MustCompile(`(?m)(^\s*:)(:)|(##\w*)(\[)`)

// Printable returns text that neither a terminal nor a CI system takes for a command.
func Printable(text string) string {
	return commandStart.ReplaceAllString(EscapeControls(text), `${1}${3}\${2}${4}`)
}

// PrintableWriter returns a writer that applies Printable to each write.
func PrintableWriter(w io.Writer) io.Writer { return printableWriter{w} }

// printableWriter is the result of PrintableWriter.
type printableWriter struct{ w io.Writer }

// Write implements io.Writer.
func (w printableWriter) Write(text []byte) (int, error) {
	_, err := io.WriteString(w.w, Printable(string(text)))
	return len(text), err
}
