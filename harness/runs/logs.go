package runs

import (
	"cmp"
	"io/fs"
	"slices"
	"strings"

	"ordeal/internal/nodelog"
)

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
