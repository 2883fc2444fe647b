package nodelog

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"slices"
	"strings"
)

const (
	// FileMax is the size, in bytes, beyond which a log file is shortened.
	FileMax = 32 << 20
	// fileEndBytes is how much of its beginning and of its end the file then keeps.
	fileEndBytes = 8 << 20
)

// omission is the line that takes the place of the middle of a log.
const omission = "[ordeal: the log was too long, so its lines between here and the next line are omitted]\n"

// Shorten returns a log with only its first and its last n bytes, and a line that marks the omission. It
// omits whole lines, unless that would leave nothing of one end. A log of at most 2n bytes is unchanged.
func Shorten(log []byte, n int) []byte {
	if len(log) <= 2*n {
		return log
	}
	head, tail := log[:n], log[len(log)-n:]
	// A log that has been shortened before keeps the same beginning.
	head, _, _ = bytes.Cut(head, []byte(omission))
	if i := bytes.LastIndexByte(head, '\n'); i >= 0 {
		head = head[:i]
	}
	if _, rest, _ := bytes.Cut(tail, []byte("\n")); len(rest) > 0 {
		tail = rest
	}
	return slices.Concat(head, []byte("\n"+omission), tail)
}

// Trim shortens a log file that is larger than FileMax. Another process may append to the file, but loses
// the lines that it writes during a call that shortens it.
func Trim(path string) error {
	if info, err := os.Stat(path); err != nil || info.Size() <= FileMax {
		return err
	}
	log, err := readFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, Shorten(log, fileEndBytes), 0o644)
}

// readFile returns the text of a log file, which may be compressed.
func readFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil || !strings.HasSuffix(path, CompressedSuffix) {
		return data, err
	}
	zip, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(zip)
}

// boundedFile is a log file that shortens itself whenever its text exceeds FileMax. The file is always up to
// date, so it has the end of the log even if the process is killed.
type boundedFile struct {
	io.WriteCloser
	path string
	// size is the length of the text, before any compression.
	size int
}

// create creates or empties the file.
func (b *boundedFile) create() error {
	f, err := os.Create(b.path)
	if err != nil {
		return err
	}
	b.WriteCloser, b.size = f, 0
	if strings.HasSuffix(b.path, CompressedSuffix) {
		zip, _ := gzip.NewWriterLevel(f, gzip.BestSpeed) // the level is valid
		b.WriteCloser = compressedFile{zip: zip, file: f}
	}
	return nil
}

// Write implements io.Writer.
func (b *boundedFile) Write(text []byte) (int, error) {
	if b.size += len(text); b.size <= FileMax {
		return b.WriteCloser.Write(text)
	}
	if err := b.Close(); err != nil {
		return 0, err
	}
	log, err := readFile(b.path)
	if err == nil {
		err = b.create()
	}
	if err == nil {
		_, err = b.Write(Shorten(append(log, text...), fileEndBytes))
	}
	return len(text), err
}
