package formats

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// historyNames are the patterns for the history in the directory of a run or a test, the best first. The
// last is for etcd's robustness tests. Each name may end in .gz or .zst.
var historyNames = []string{"history.jsonl", "history.edn", "history.json", "history.txt", "jepsen.log", "client-*/operations.json"}

// stdinName is the name of standard input in messages.
const stdinName = "standard input"

// Files are the files of one history.
type Files struct{ Sources []Source }

// Close closes all files except standard input.
func (f *Files) Close() (err error) {
	for _, s := range f.Sources {
		if s.Name != stdinName {
			err = errors.Join(err, s.Reader.(io.Closer).Close())
		}
	}
	return err
}

// OpenFiles opens files, the histories in directories of runs and tests, or "-" for standard input.
func OpenFiles(names []string, stdin io.Reader) (*Files, error) {
	f := &Files{}
	for _, name := range names {
		if name == "-" {
			f.Sources = append(f.Sources, Source{stdinName, stdin})
			continue
		}
		found, err := find(name)
		for i := 0; err == nil && i < len(found); i++ {
			var file *os.File
			if file, err = os.Open(found[i]); err == nil {
				f.Sources = append(f.Sources, Source{found[i], file})
			}
		}
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

// find returns the file of that name, or the files of the history in the directory of that name.
func find(name string) ([]string, error) {
	if info, err := os.Stat(name); err != nil || !info.IsDir() {
		return []string{name}, err
	}
	for _, pattern := range historyNames {
		for _, suffix := range []string{"", ".gz", ".zst"} {
			found, _ := fs.Glob(os.DirFS(name), pattern+suffix) // the patterns are valid
			for i := range found {
				found[i] = filepath.Join(name, found[i])
			}
			if slices.SortStableFunc(found, func(a, b string) int { return len(a) - len(b) }); found != nil { // client-9 before client-10
				return found, nil
			}
		}
	}
	return nil, fmt.Errorf("folder %s has no history: want one of %s (.gz, .zst) in it; name the file itself if it is called otherwise",
		name, strings.Join(historyNames, ", "))
}
