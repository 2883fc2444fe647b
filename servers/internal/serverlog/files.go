package serverlog

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"ordeal/internal/nodelog"
	"ordeal/internal/secret"
)

// logName matches the names of server log files. It also matches write-ahead logs, which are
// excluded for being binary.
var logName = regexp.MustCompile(`\.(log|err|out)$|^LOG$`)

const (
	// serverLogsMax is the number of log files kept per node.
	serverLogsMax = 16
	// serverLogBytesMax is the number of bytes kept of each: half from its beginning, and half from its end.
	serverLogBytesMax = 4 << 20
	// TailBytes is the number of bytes searched at the end of each log file.
	TailBytes = 4 << 10
)

// Files returns the last n bytes of each log file in a server's directory, by relative path.
//
// Many servers, such as those in Java, log to files rather than to their standard error. A file
// counts as binary if its end contains a zero byte.
func Files(dir string, n int64) map[string][]byte {
	logs := map[string][]byte{}
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // skip unreadable files
		}
		isLog := e.Type().IsRegular() && logName.MatchString(e.Name())
		if !isLog || len(logs) == serverLogsMax {
			return nil
		}
		text := ReadPart(path, -n, io.SeekEnd, n)
		binary := bytes.IndexByte(text, 0) >= 0
		if len(text) > 0 && !binary {
			logs[strings.TrimPrefix(path, dir+"/")] = text
		}
		return nil
	})
	return logs
}

// ReadPart returns up to n bytes of a file from the position that offset and whence select, as for
// Seek. It ignores errors.
func ReadPart(path string, offset int64, whence int, n int64) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	_, _ = f.Seek(offset, whence) // a position before the start fails, and the read begins at the start
	text, _ := io.ReadAll(io.LimitReader(f, n))
	return text
}

// CopyFiles copies a server's log files to a directory, with secrets masked.
func CopyFiles(dir, to string) error {
	for name, text := range Files(dir, serverLogBytesMax) {
		path := filepath.Join(to, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if len(text) == serverLogBytesMax { // the file may be longer
			text = append(ReadPart(filepath.Join(dir, name), 0, io.SeekStart, serverLogBytesMax), text...)
		}
		if err := os.WriteFile(path, nodelog.Shorten(secret.Bytes(text), serverLogBytesMax/2), 0o644); err != nil {
			return err
		}
	}
	return nil
}
