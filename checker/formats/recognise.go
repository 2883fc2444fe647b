package formats

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"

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

// open unpacks what is packed, once.
func open(r io.Reader) (*bufio.Reader, error) {
	buf := bufio.NewReaderSize(r, peekBytes)
	head, err := buf.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read history: %w", err)
	}
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		unpacked, err := gzip.NewReader(buf)
		if err != nil {
			return nil, fmt.Errorf("read history: %w", err)
		}
		buf = bufio.NewReaderSize(unpacked, peekBytes)
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		unpacked, err := zstd.NewReader(buf, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, fmt.Errorf("read history: %w", err)
		}
		buf = bufio.NewReaderSize(unpacked, peekBytes)
	}
	if head, _ := buf.Peek(len(byteOrderMark)); string(head) == byteOrderMark {
		_, _ = buf.Discard(len(byteOrderMark)) // they are there
	}
	return buf, nil
}

// recognise tells a format by how a file begins. What is text of another kind may be a log, of which only later lines
// are events.
func recognise(buf *bufio.Reader) (Format, error) {
	head, err := buf.Peek(peekBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read history: %w", err)
	}
	text := bytes.TrimLeft(head, " \t\r\n,")
	if len(text) == 0 {
		return EDN, nil // an empty history
	}
	inner := text
	firstLine, _, _ := bytes.Cut(text, []byte{'\n'})
	if text[0] == '[' || text[0] == '(' {
		inner = bytes.TrimLeft(text[1:], " \t\r\n,")
	}
	switch {
	case callLine.Match(bytes.TrimSpace(firstLine)):
		return Sessions, nil
	case len(inner) == 0, len(inner) < len(text) && (inner[0] == ']' || inner[0] == ')'):
		return EDN, nil
	case inner[0] == '{' && bytes.HasPrefix(bytes.TrimLeft(inner[1:], " \t\r\n,"), []byte{'"'}):
		return ofJSON(inner), nil
	case inner[0] == '{', text[0] == ';', inner[0] == '#' && !bytes.HasPrefix(inner, []byte("# ")):
		return EDN, nil
	case text[0] == '<', bytes.IndexByte(head, 0) >= 0:
		return "", unrecognised(text)
	}
	return Log, nil
}

// ofJSON tells by the names in the first object whether it is a line of ours.
func ofJSON(head []byte) Format {
	edn := ednOfText(string(head), true)
	_, _, _ = edn.next() // the map may be longer than head: its first fields remain in edn.open
	has := func(name string) bool {
		return slices.ContainsFunc(edn.open, func(v value) bool { return v.text == name })
	}
	switch {
	case has("params") && has("data") || has("params") && has("info"):
		return Sessions
	case has("kind") && has("invoke_ns"):
		return JSONL
	}
	return JSON
}

func unrecognised(head []byte) error {
	return fmt.Errorf("its format can't be told: it begins with %q; want JSON lines of Ordeal, events as edn or JSON, operations with Call and Return, or lines with :invoke or :ok as in a Jepsen log; -format= names it",
		head[:min(len(head), headShown)])
}
