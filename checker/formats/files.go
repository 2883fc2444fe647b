package formats

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// stdinName is the name of standard input in messages.
const stdinName = "standard input"

// ReadFiles reads one history like ReadAll. Each name is a file, a run or test directory that
// contains history files, or "-" for stdin. The other files of a directory count as unchecked.
func ReadFiles(names []string, stdin io.Reader, opts Options) (*File, error) {
	open := opts.Open
	if open == nil {
		open = func(name string) (io.ReadCloser, error) {
			if name == "-" {
				return io.NopCloser(stdin), nil
			}
			return os.Open(name)
		}
	}
	var sources []Source
	for _, name := range names {
		found, err := findHistoryFiles(name)
		if err != nil {
			return nil, fmt.Errorf(
				"%w; want the files of one history, the directory of a run or test, or - for standard input", err)
		}
		for _, path := range found {
			file, err := open(path)
			if err != nil {
				return nil, err
			}
			defer file.Close() //nolint:revive // the files stay open until all have been read
			if path == "-" {
				path = stdinName
			}
			sources = append(sources, Source{Name: path, Reader: file})
		}
	}
	f, err := ReadAll(sources, opts)
	if err != nil {
		return f, err
	}
	for _, name := range names {
		f.skipOtherFiles(name)
	}
	return f, nil
}

// byteOrderMark is the prefix that some editors add to UTF-8 files.
const byteOrderMark = "\ufeff"

const (
	// peekBytes is the number of bytes inspected to detect a file's format.
	peekBytes = 1 << 16
	// quotedBytesMax is the number of leading bytes that an error quotes.
	quotedBytesMax = 40
)

// The magic numbers of gzip (RFC 1952) and Zstandard (RFC 8878).
var (
	gzipMagic = []byte{0x1f, 0x8b}
	zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
)

// openAndDetect decompresses the input if it is compressed, and skips a byte order mark. If format
// is Auto, it detects the format by matching the start of the input against the known signatures.
//
// Compression is recognized by content, not by file name, so it also works for standard input.
// Empty input is not an error.
func openAndDetect(r io.Reader, format Format) (*bufio.Reader, Format, error) {
	buf := bufio.NewReaderSize(r, peekBytes)
	head, err := buf.Peek(len(zstdMagic))
	r = buf
	switch {
	case bytes.HasPrefix(head, gzipMagic):
		r, err = gzip.NewReader(buf)
	case bytes.HasPrefix(head, zstdMagic):
		r, err = zstd.NewReader(buf, zstd.WithDecoderConcurrency(1))
	case errors.Is(err, io.EOF):
		err = nil
	}

	if err != nil {
		return nil, format, err
	}
	buf = bufio.NewReaderSize(r, peekBytes)
	if head, _ := buf.Peek(len(byteOrderMark)); string(head) == byteOrderMark {
		_, _ = buf.Discard(len(byteOrderMark)) // cannot fail after Peek
	}
	if format != Auto && format != "" {
		return buf, format, nil
	}

	head, err = buf.Peek(peekBytes)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return buf, detect(string(head)), err
}

// detect returns the format of a file that begins with head. Headers may have any form, so the
// first line that is clearly an operation decides, or else the text after the leading comments.
func detect(head string) Format {
	if format := formatOfFirstOperation(head); format != "" {
		return format
	}
	for commentPattern.MatchString(head) && !dataPattern.MatchString(head) {
		_, head, _ = strings.Cut(head, "\n")
	}
	return matchSignature(head)
}

// formatOfFirstOperation returns the format of the first line that is clearly an operation, or "".
func formatOfFirstOperation(head string) Format {
	for line := range strings.Lines(head) {
		line = strings.TrimSpace(line)
		format := matchSignature(line)
		switch {
		case microOpLine.MatchString(line):
			return Sessions
		case format == Log && logLine.MatchString(line) && !strings.ContainsAny(line[:1], ":/"):
			return Log
		case format != Log && isOperationLine(line, format != EDN):
			return format
		}
	}
	return ""
}

// isOperationLine reports whether a line starts with a map that has a request, and either a call
// time or a client and a type.
func isOperationLine(line string, json bool) bool {
	v, _, _ := newEDNFromString(strings.TrimLeft(line, "[("), json).next() // v is nil after an error
	if v == nil || v.kind != kindMap {
		return false
	}
	var has [fieldCount]bool
	for i := 0; i < len(v.items); i += 2 {
		if name := v.items[i].text; !slices.Contains(titleFields, name) {
			has[fieldOf(name).field] = true
		}
	}
	hasRequest := has[fieldKind] || has[fieldInput] || has[fieldValue]
	isWhole := has[fieldCall] && (has[fieldClient] || has[fieldKey] || has[fieldReturn])
	return hasRequest && (isWhole || (has[fieldClient] && has[fieldOutcome]))
}

// matchSignature returns the format of the first signature that matches text.
func matchSignature(text string) Format {
	text = strings.TrimLeft(text, " \t\r\n,")
	at := slices.IndexFunc(signatures, func(s signature) bool { return s.pattern.MatchString(text) })
	return signatures[at].format
}

// signature identifies a format by the beginning of a file, after blanks.
type signature struct {
	// pattern is matched against at most peekBytes of the decompressed input.
	pattern *regexp.Regexp
	format  Format
}

// signatures are tried in order, from the most specific to the most general.
var signatures = []signature{
	// PolySI's lines, such as r(1,2,0,7).
	{pattern: regexp.MustCompile(`^[rw]\((-?\d+,){3}-?\d+\)`), format: Sessions},
	// dbcop's JSON.
	{
		pattern: regexp.MustCompile(`^\{\s*"(params|info)"\s*:(?s:.*)"data"\s*:\s*\[\s*([^{\s]|$)|` +
			`^\{\s*"data"\s*:\s*\[\s*\[(?s:.*)"events"`),
		format: Sessions,
	},
	// A JSON object with both "kind" and "invoke_ns".
	{
		pattern: regexp.MustCompile(`^\[?\s*\{[^}]*("kind"\s*:[^}]*"invoke_ns"|"invoke_ns"\s*:[^}]*"kind")\s*:`),
		format:  JSONL,
	},
	// Any other map whose first key is a string.
	{pattern: regexp.MustCompile(`^[\[(]?[\s,]*\{[\s,]*"`), format: JSON},
	// A comment, a map, a tag, or an empty history.
	{pattern: regexp.MustCompile(`^(;|[\[(]?[\s,]*($|[\]){]|#\S))`), format: EDN},
	// The last signature matches every file.
	{pattern: regexp.MustCompile(``), format: Log},
}
