package process

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// logName matches the names of files into which servers log. Write-ahead logs have such names too, but aren't text.
var logName = regexp.MustCompile(`\.(log|err|out)$|^LOG$`)

const (
	// ownLogsMax is how many of a node's log files are kept, ownLogBytesMax how much of the end of each.
	ownLogsMax     = 16
	ownLogBytesMax = 4 << 20
)

// ownLogs returns the last n bytes of the logs that a server has written into its folder, by their paths in it.
func ownLogs(dir string, n int64) map[string][]byte {
	logs := map[string][]byte{}
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // an unreadable file is left out
		if err != nil || !e.Type().IsRegular() || !logName.MatchString(e.Name()) || len(logs) == ownLogsMax {
			return nil
		}
		if text := fileEnd(path, n); len(text) > 0 && bytes.IndexByte(text, 0) < 0 {
			logs[strings.TrimPrefix(path, dir+"/")] = text
		}
		return nil
	})
	return logs
}

// fileEnd returns the last n bytes of a file, or what can be read of them.
func fileEnd(path string, n int64) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	_, _ = f.Seek(-n, io.SeekEnd) // it fails for a shorter file, which is then read whole
	text, _ := io.ReadAll(io.LimitReader(f, n))
	return text
}

// keepOwnLogs copies a node's own logs to a folder, in place of those of an earlier trial.
func keepOwnLogs(dir, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	for name, text := range ownLogs(dir, ownLogBytesMax) {
		path := filepath.Join(to, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}
