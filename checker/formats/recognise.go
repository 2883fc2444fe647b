package formats

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/klauspost/compress/zstd"
)

// byteOrderMark begins files that some editors write.
const byteOrderMark = "\ufeff"

const (
	// peekBytes is how much of a file is looked at to recognise it.
	peekBytes = 1 << 16
	// headShown is how much of it a message shows.
	headShown = 40
)

// open decompresses the input if it is compressed, and skips a byte order mark.
func open(r io.Reader) (*bufio.Reader, error) {
	buf := bufio.NewReaderSize(r, peekBytes)
	head, err := buf.Peek(4)
	switch r = buf; {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		r, err = gzip.NewReader(buf)
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		r, err = zstd.NewReader(buf, zstd.WithDecoderConcurrency(1))
	case errors.Is(err, io.EOF):
		err = nil
	}
	if err != nil {
		return nil, fmt.Errorf("read history: %w", err)
	}
	buf = bufio.NewReaderSize(r, peekBytes)
	if head, _ := buf.Peek(len(byteOrderMark)); string(head) == byteOrderMark {
		_, _ = buf.Discard(len(byteOrderMark)) // they are there
	}
	return buf, nil
}

// signatures identifies a format by the beginning of a file, after blanks. The first match decides. A file
// that matches none is read as a log.
var signatures = []struct {
	begins *regexp.Regexp
	format Format
}{
	{regexp.MustCompile(`^[rw]\((-?\d+,){3}-?\d+\)`), Sessions},
	{regexp.MustCompile(`^\{\s*"(params|info)"\s*:(?s:.*)"data"\s*:\s*\[|^\{\s*"data"\s*:\s*\[\s*\[(?s:.*)"events"`), Sessions},
	{regexp.MustCompile(`^\[?\s*\{[^}]*("kind"\s*:[^}]*"invoke_ns"|"invoke_ns"\s*:[^}]*"kind")\s*:`), JSONL},
	{regexp.MustCompile(`^[\[(]?[\s,]*\{[\s,]*"`), JSON},
	{regexp.MustCompile(`^(;|[\[(]?[\s,]*($|[\]){]|#\S))`), EDN},
}

// recognise returns the format of the first signature that a file matches.
func recognise(buf *bufio.Reader) (Format, error) {
	head, err := buf.Peek(peekBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read history: %w", err)
	}
	for _, s := range signatures {
		if s.begins.Match(bytes.TrimLeft(head, " \t\r\n,")) {
			return s.format, nil
		}
	}
	return Log, nil
}

func unrecognised(head []byte) error {
	return fmt.Errorf("its format can't be told: it begins with %q; want JSON lines of Ordeal, events as edn or JSON, operations with Call and Return, or lines with :invoke or :ok as in a Jepsen log; -format= names it",
		head[:min(len(head), headShown)])
}
