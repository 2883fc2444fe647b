package simtest

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	gofail "go.etcd.io/gofail/runtime"

	"ordeal/internal/failpoint"
)

// Bug is a planted bug: a realistic defect for the harness to find. The file bugs/NAME.txt holds
// the fields below and the code change, in the format that package failpoint describes.
type Bug struct {
	// Name is the value of -bug that enables the bug.
	Name string
	// Defect describes the defect in one line.
	Defect string
	// Symptom describes how the defect usually manifests.
	Symptom string
	// Workload is a value of -workload that, together with Nemesis, finds the bug within a few
	// seeds. The defaults need more seeds.
	Workload string
	// Nemesis is the corresponding value of -nemesis.
	Nemesis string
	// Origin lists public reports of similar bugs, as owner/repository#number or as URLs. It is ""
	// if none is known.
	Origin string
	// Files lists the files that the bug changes, relative to the module root.
	Files []string
}

//go:embed bugs/*.txt
var bugFiles embed.FS

// Bugs returns the planted bugs, sorted by name.
func Bugs() (all []Bug) {
	files, _ := fs.Glob(bugFiles, "bugs/*.txt") // the pattern is valid
	for _, file := range files {
		text, _ := bugFiles.ReadFile(file) // the file is embedded
		name := strings.TrimSuffix(path.Base(file), ".txt")
		all = append(all, parseBug(name, string(text)))
	}
	return all
}

// parseBug parses the header and file names of a bug file. The worker's build validates the rest.
// A header line has the form "key: value", such as "workload: txn".
func parseBug(name, text string) Bug {
	b := Bug{Name: name}
	fields := map[string]*string{
		"wrong":    &b.Defect,
		"symptom":  &b.Symptom,
		"workload": &b.Workload,
		"nemesis":  &b.Nemesis,
		"origin":   &b.Origin,
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		key, value, _ := strings.Cut(line, ": ")
		if field := fields[key]; field != nil {
			*field = value
			continue
		}
		// The lines of a code change are indented or marked, so any other line names a file.
		namesFile := line != "" && !strings.ContainsAny(line[:1], " \t+-")
		if namesFile && !slices.Contains(b.Files, line) {
			b.Files = append(b.Files, line)
		}
	}
	return b
}

// enableBug enables the planted bug, if any, which must have been compiled in.
func (r *run) enableBug() error {
	points := failpoint.BugPoints(r.cfg.Bug, gofail.List())
	if r.cfg.Bug != "" && len(points) == 0 {
		return fmt.Errorf("bug %s is not compiled into this binary", r.cfg.Bug)
	}
	for _, point := range points {
		if err := gofail.Enable(point, "return"); err != nil {
			return fmt.Errorf("enable bug %s: %s: %w", r.cfg.Bug, point, err)
		}
	}
	return nil
}

// disableBug disables the planted bug, so that it does not affect the next run in this process.
func (r *run) disableBug() {
	for _, point := range failpoint.BugPoints(r.cfg.Bug, gofail.List()) {
		_ = gofail.Disable(point) // fails only if it is already disabled
	}
}
