package formats

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// historyNames are what a history is called in the folder of a run or a test, the best first: edn tells more than text
// does.
var historyNames = []string{"history.jsonl", "history.edn", "history.json", "history.txt", "jepsen.log"}

// packedNames are what may follow the name of a file that is packed.
var packedNames = []string{"", ".gz", ".zst"}

// clientFiles are what each client of etcd's robustness tests leaves.
const clientFiles = "client-*/operations.json"

// stdinName is the name of standard input in messages.
const stdinName = "standard input"

// Files are the files of one history.
type Files struct {
	Sources []Source
	open    []io.Closer
}

// Close closes them.
func (f *Files) Close() error {
	var errs []error
	for _, c := range f.open {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}

// OpenFiles opens what people name: files, folders of runs and tests, or "-" for standard input.
func OpenFiles(names []string, stdin io.Reader) (*Files, error) {
	f := &Files{}
	for _, name := range names {
		if name == "-" {
			f.Sources = append(f.Sources, Source{stdinName, stdin})
			continue
		}
		found, err := find(name)
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		for _, name := range found {
			file, err := os.Open(name)
			if err != nil {
				return nil, errors.Join(err, f.Close())
			}
			f.open = append(f.open, file)
			f.Sources = append(f.Sources, Source{name, file})
		}
	}
	return f, nil
}

// find is the file of that name, or the history in the folder of that name.
func find(name string) ([]string, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{name}, nil
	}
	for _, history := range historyNames {
		for _, packed := range packedNames {
			at := filepath.Join(name, history+packed)
			if info, err := os.Stat(at); err == nil && info.Mode().IsRegular() {
				return []string{at}, nil
			}
		}
	}
	for _, packed := range packedNames {
		clients, err := filepath.Glob(filepath.Join(name, clientFiles+packed))
		if err != nil {
			return nil, fmt.Errorf("look for %s in %s: %w", clientFiles, name, err)
		}
		if len(clients) > 0 {
			slices.SortFunc(clients, func(a, b string) int { return clientOf(a) - clientOf(b) })
			return clients, nil
		}
	}
	return nil, fmt.Errorf("folder %s has no history: want one of %s (.gz, .zst) or %s in it; name the file itself if it is called otherwise",
		name, strings.Join(historyNames, ", "), clientFiles)
}

// clientOf is the number in the name of a client's folder.
func clientOf(file string) int {
	n, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(filepath.Dir(file)), "client-"))
	if err != nil {
		return 0
	}
	return n
}
