package runs

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/nodelog"
)

// CompressedSuffix follows the name of a run's file that is compressed with gzip; see
// Config.Compact.
const CompressedSuffix = nodelog.CompressedSuffix

// historyCompression is the gzip level of a history. A higher one would slow down every run.
const historyCompression = 2

// IsCompact reports whether a run with the given verdict leaves a compact directory.
func (c Config) IsCompact(v checker.Verdict) bool { return c.Compact && !c.Wall && v == checker.OK }

// EventsPath returns the path to which a run writes its EventsFile, or "". The verdict is still
// unknown, so a Runner may have to undo the compression.
func (c Config) EventsPath() string {
	switch {
	case c.Out == "":
		return ""
	case c.IsCompact(checker.OK):
		return filepath.Join(c.Out, EventsFile+CompressedSuffix)
	}
	return filepath.Join(c.Out, EventsFile)
}

// WriteHistory writes the HistoryFile of a run with the given verdict, without secrets.
func (c Config) WriteHistory(v checker.Verdict, ops checker.Operations) error {
	ops = maskedOperations{ops}
	name := filepath.Join(c.Out, HistoryFile)
	if !c.IsCompact(v) {
		return ReplaceFile(name, func(w io.Writer) error { return checker.WriteJSONL(w, ops) })
	}
	return ReplaceFile(name+CompressedSuffix, func(w io.Writer) error {
		zip, _ := gzip.NewWriterLevel(w, historyCompression) // the level is valid
		return errors.Join(checker.WriteJSONL(zip, ops), zip.Close())
	})
}

// OpenRunFile opens a file of a run's directory or, if that is missing, decompresses the one with
// CompressedSuffix.
func OpenRunFile(dir fs.FS, name string) (io.ReadCloser, error) {
	f, err := dir.Open(name)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	compressed, err := fs.ReadFile(dir, name+CompressedSuffix)
	if err != nil {
		return nil, err
	}
	zip, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, fmt.Errorf("decompress %s: %w", name, err)
	}
	return zip, nil
}

// readLog returns the text of a log. A compressed log lacks its end if its process has died, which
// is no error.
func readLog(dir fs.FS, name string) (text []byte, err error) {
	f, err := OpenRunFile(dir, name)
	if err == nil {
		defer f.Close()
		text, err = io.ReadAll(f)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return text, nil
	}
	return text, err
}

// expandEvents replaces the compressed EventsFile in dir, if there is one, with its text.
func expandEvents(dir string) error {
	name := filepath.Join(dir, EventsFile)
	if _, err := os.Stat(name + CompressedSuffix); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	text, err := readLog(os.DirFS(dir), EventsFile)
	if err != nil {
		return err
	}
	if err := os.WriteFile(name, text, 0o644); err != nil {
		return err
	}
	return os.Remove(name + CompressedSuffix)
}

// ReadLogs returns the lines of all logs in a run's directory, ordered by time. A line of NAME.log
// belongs to the node NAME, while the lines of EventsFile name their own nodes.
func ReadLogs(dir fs.FS) (all []nodelog.Line, err error) {
	files, _ := fs.Glob(dir, "*.log") // the pattern is valid
	if _, err := fs.Stat(dir, EventsFile+CompressedSuffix); err == nil && !slices.Contains(files, EventsFile) {
		files = append(files, EventsFile)
	}
	for _, name := range files {
		log, err := readLog(dir, name)
		if err != nil {
			return nil, err
		}
		node := strings.TrimSuffix(name, ".log")
		if name == EventsFile {
			node = ""
		}
		all = append(all, nodelog.Parse(node, string(log))...)
	}
	slices.SortStableFunc(all, func(a, b nodelog.Line) int { return cmp.Compare(a.At, b.At) })
	return all, nil
}
