package formats

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// This file divides the files of a directory into those that form its history and the others, which
// are listed as unchecked.

// historyNames lists the patterns of the files that form a history, in order of preference. The
// last row is for etcd's robustness tests. Each name may also end in .gz or .zst.
var historyNames = [][]string{
	{"history.jsonl"},
	{"history.edn"},
	{"history.json"},
	{"history.txt"},
	{"jepsen.log"},
	{"client-*/operations.json", "client-*/watch.json"},
}

// Patterns for the paths of the files that are not read, relative to the directory.
var (
	// derivedPattern matches the files in which Jepsen repeats or analyzes its history.
	derivedPattern = regexp.MustCompile(`^(history\.txt|jepsen\.log|results\.edn|(independent|elle)/.*)$`)
	// recordPattern matches the files whose names suggest a record of requests or responses.
	recordPattern = regexp.MustCompile(`(^|/)(client[^/]*/|history|operations|watch)[^/]*\.(jsonl?|ndjson|edn|csv)\b`)
)

const (
	// sniffedBytes is the length of the start of an unread file that is searched for operations.
	sniffedBytes = 1 << 12
	// filesNamedMax bounds the names in a list of unread files.
	filesNamedMax = 8
)

// uncompressedName returns name without the suffix of a compressed file.
func uncompressedName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(name, ".gz"), ".zst")
}

// findHistoryFiles returns name if it is a file, or the history files in it if it is a directory.
// Only the first row of historyNames that matches is used.
func findHistoryFiles(name string) ([]string, error) {
	if name == "-" {
		return []string{name}, nil
	}
	info, err := os.Stat(name)
	if err != nil {
		if _, compressedErr := os.Stat(name + ".gz"); compressedErr == nil {
			return []string{name + ".gz"}, nil // a search compresses the histories of passing runs
		}
		return nil, err
	}
	if !info.IsDir() {
		return []string{name}, nil
	}
	for _, patterns := range historyNames {
		var found []string
		for _, pattern := range patterns {
			found = append(found, matchFiles(name, pattern)...)
		}
		if found != nil {
			return found, nil
		}
	}
	return nil, fmt.Errorf("no history in directory %s: want one of %s (optionally .gz or .zst)",
		name, strings.Join(slices.Concat(historyNames...), ", "))
}

// matchFiles returns the paths of the files in dir that match a pattern, whether they are
// compressed or not. It omits the compressed copy of another file.
func matchFiles(dir, pattern string) []string {
	found, _ := fs.Glob(os.DirFS(dir), pattern+"*") // the patterns are valid
	found = xslices.Filter(found, func(name string) bool {
		return path.Base(uncompressedName(name)) == path.Base(pattern)
	})
	found = slices.CompactFunc(found, func(a, b string) bool { return uncompressedName(a) == uncompressedName(b) })
	// Shorter names come first, so that client-9 precedes client-10.
	slices.SortStableFunc(found, func(a, b string) int { return len(a) - len(b) })
	return xslices.Map(found, func(name string) string { return filepath.Join(dir, name) })
}

// skipOtherFiles counts the files in and below dir that were not read. It does nothing unless dir
// is a directory.
func (f *File) skipOtherFiles(dir string) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return
	}
	read := xslices.Map(f.files, filepath.Clean)
	var harmless, doubtful []string
	// The function returns no error: a directory that cannot be listed counts as a doubtful file.
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		full := filepath.Join(dir, name)
		isDerived := f.Run != nil || derivedPattern.MatchString(uncompressedName(name)) ||
			slices.Contains(read, uncompressedName(full))
		switch {
		case err == nil && (entry.IsDir() || slices.Contains(read, full)):
		case !isDerived && (err != nil || mayHoldOperations(full, name)):
			doubtful = append(doubtful, name)
		default:
			harmless = append(harmless, name)
		}
		return nil
	})
	f.skipFiles(doubtful, Unchecked{
		Reason:    "they may hold more of the history; name the files to check instead of their directory",
		CouldHide: true,
	})
	f.skipFiles(harmless, Unchecked{Reason: "no further operations of this history were recognized in them"})
}

// skipFiles counts the named files, if there are any. It sets the text of u.
func (f *File) skipFiles(names []string, u Unchecked) {
	if len(names) == 0 {
		return
	}
	slices.SortStableFunc(names, func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
	u.Text = "the files " + strings.Join(names[:min(len(names), filesNamedMax)], ", ")
	if more := len(names) - filesNamedMax; more > 0 {
		u.Text += fmt.Sprintf(" and %d more", more)
	}
	f.skip(0, u).Count += len(names) - 1
}

// mayHoldOperations reports whether the name or the start of a file suggests a part of a history,
// or whether the file cannot be read. name is its path within the history's directory.
func mayHoldOperations(fullPath, name string) bool {
	if info, err := os.Stat(fullPath); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	file, err := os.Open(fullPath)
	if err != nil {
		return true
	}
	defer file.Close()
	buf, _, err := openAndDetect(file, Log) // a given format skips the detection
	if err != nil || recordPattern.MatchString(name) {
		return true
	}
	start, _ := buf.Peek(sniffedBytes) // the file may be shorter
	head := strings.TrimSpace(string(start))
	return formatOfFirstOperation(head) != "" || isOperationLine(head, matchSignature(head) != EDN) ||
		(strings.Contains(head, `"Request"`) && strings.Contains(head, `"Responses"`))
}
