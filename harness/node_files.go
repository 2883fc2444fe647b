package harness

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"ordeal/harness/runs"
	"ordeal/internal/secret"
)

const (
	// nodeFilesBytesMax bounds the data in the runs.NodesDir of a run. Blocks of zeros take no space,
	// and do not count.
	nodeFilesBytesMax = 64 << 20
	// nodeFileBytesMax bounds the size of a file that is read at all, including its zeros.
	nodeFileBytesMax = 256 << 20
	// nodeFileBlockBytes is the unit in which zeros are skipped.
	nodeFileBlockBytes = 64 << 10
	// omittedFile, in runs.NodesDir, lists the files that were not kept.
	omittedFile = "omitted.txt"
	// maskedSuffix marks a file in runs.NodesDir whose secrets have been masked.
	maskedSuffix = ".masked"
)

// NodeFiles yields the files of all nodes. A path begins with the name of its node, as in
// "n1/wal/0.log". The reader is valid until the next file, and is nil for a file that cannot be
// kept.
type NodeFiles = iter.Seq2[string, io.Reader]

// FileOwner is implemented by a System whose nodes have their files elsewhere than in Testbed.Dir.
type FileOwner interface {
	// NodeFiles is called after a run has failed, and after Stop.
	NodeFiles() NodeFiles
}

// FilesBelow returns the regular files below a directory that has a subdirectory for each node.
func FilesBelow(dir string) NodeFiles {
	return func(yield func(string, io.Reader) bool) {
		// An entry that cannot be read is reported as one that cannot be kept.
		_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.Type().IsRegular() {
				return nil
			}
			var content io.Reader
			if f, err := os.Open(filepath.Join(dir, path)); err == nil {
				defer f.Close()
				if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() <= nodeFileBytesMax {
					content = f
				}
			}
			if !yield(path, content) {
				return fs.SkipAll
			}
			return nil
		})
	}
}

// KeepNodeFiles copies the files of the nodes to the runs.NodesDir of the run in dir, if that run has a
// failure that is neither known nor documented. A file that would exceed nodeFilesBytesMax is only
// listed.
func KeepNodeFiles(dir string, s *runs.Summary, files NodeFiles) error {
	if !s.HasNewFailure() {
		return nil
	}
	left := nodeFilesBytesMax
	var omitted []string
	for name, content := range files {
		used, err := 0, errTooLarge
		path := filepath.Join(dir, runs.NodesDir, name)
		if content != nil {
			path, content = maskTextFile(path, content)
			used, err = copySparsely(path, content, left)
		}
		if errors.Is(err, errTooLarge) {
			omitted = append(omitted, name)
			err = os.RemoveAll(path)
		}
		if err != nil {
			return fmt.Errorf("keep the file %s: %w", name, err)
		}
		left -= used
	}
	if omitted == nil {
		return nil
	}
	text := fmt.Sprintf("A run keeps at most %d MiB of its nodes' files. It has omitted:\n%s\n",
		nodeFilesBytesMax>>20, strings.Join(omitted, "\n"))
	_, err := copySparsely(filepath.Join(dir, runs.NodesDir, omittedFile), strings.NewReader(text), len(text))
	return err
}

// maskTextFile returns the path and the content with which a node's file is kept. A text of less
// than one block that has secrets, such as a configuration, is masked and gets maskedSuffix. Other
// files are evidence, and stay as they are.
func maskTextFile(path string, content io.Reader) (string, io.Reader) {
	buffered := bufio.NewReaderSize(content, nodeFileBlockBytes)
	text, err := buffered.Peek(nodeFileBlockBytes)
	if errors.Is(err, io.EOF) && utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 {
		if masked := secret.Bytes(text); !bytes.Equal(masked, text) {
			return path + maskedSuffix, bytes.NewReader(masked)
		}
	}
	return path, buffered
}

// errTooLarge means that a file has more data than may be kept.
var errTooLarge = errors.New("file too large to keep")

// copySparsely writes a file with holes in the place of blocks of zeros, and returns the size of
// its other blocks. If that would exceed limit, it returns 0 and errTooLarge.
func copySparsely(path string, content io.Reader, limit int) (used int, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil { // files may hold secrets
		return 0, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	block := make([]byte, nodeFileBlockBytes)
	for size := int64(0); ; {
		n, err := io.ReadFull(content, block)
		if errors.Is(err, io.EOF) {
			return used, f.Truncate(size)
		} else if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, err
		}
		if bytes.Count(block[:n], []byte{0}) < n {
			if used += n; used > limit {
				return 0, errTooLarge
			}
			if _, err := f.WriteAt(block[:n], size); err != nil {
				return 0, err
			}
		}
		size += int64(n)
	}
}

// keepNodeFiles calls KeepNodeFiles with the files of the run's system, unless the caller of the
// run owns them.
func (res *results) keepNodeFiles(sum *runs.Summary) error {
	if res.cfg.OnlyInspects() {
		return nil
	}
	if owner, ok := res.cfg.System.(FileOwner); ok {
		return KeepNodeFiles(res.cfg.Out, sum, owner.NodeFiles())
	}
	if dir := res.env.testbed.Dir; dir != "" && res.cfg.DataDir == "" {
		return KeepNodeFiles(res.cfg.Out, sum, FilesBelow(dir))
	}
	return nil
}
