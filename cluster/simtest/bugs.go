package simtest

import (
	"embed"
	"fmt"
	"path"
	"slices"
	"strings"

	gofail "go.etcd.io/gofail/runtime"

	"ordeal/internal/failpoint"
)

// Bug is a planted bug: a real mistake for the harness to find. All of it is in bugs/NAME.txt: the fields below, and
// the change of the code in the format that package failpoint describes.
type Bug struct {
	Name string
	// Wrong says in one line what is wrong, Symptom how that usually shows.
	Wrong, Symptom string
	// Workload and Nemesis are flags with which a few seeds find it; the defaults find it with more.
	Workload, Nemesis string
	// Origin names public reports of such a bug, as owner/repository#number or by address; "" if none is known.
	Origin string
	// Files are those that it changes, from the module's root.
	Files []string
}

//go:embed bugs/*.txt
var bugFiles embed.FS

// Bugs returns the planted bugs, sorted by name.
func Bugs() (all []Bug) {
	entries, err := bugFiles.ReadDir("bugs")
	if err != nil {
		panic(err) // the folder is part of the program
	}
	for _, e := range entries {
		text, err := bugFiles.ReadFile(path.Join("bugs", e.Name()))
		if err != nil {
			panic(err)
		}
		all = append(all, parseBug(strings.TrimSuffix(e.Name(), ".txt"), string(text)))
	}
	return all
}

// parseBug reads what a bug's file says of it. The worker's build checks the rest.
func parseBug(name, text string) Bug {
	b := Bug{Name: name}
	fields := map[string]*string{
		"wrong": &b.Wrong, "symptom": &b.Symptom, "workload": &b.Workload, "nemesis": &b.Nemesis, "origin": &b.Origin,
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		key, value, _ := strings.Cut(line, ": ")
		if field := fields[key]; field != nil {
			*field = value
		} else if line != "" && !strings.ContainsAny(line[:1], " \t+-") && !slices.Contains(b.Files, line) {
			b.Files = append(b.Files, line)
		}
	}
	return b
}

// enableBug switches the planted bug on; it must have been compiled in.
func (r *run) enableBug() error {
	if r.cfg.Bug == "" {
		return nil
	}
	points := failpoint.OfBug(r.cfg.Bug, gofail.List())
	if len(points) == 0 {
		return fmt.Errorf("bug %s is not compiled into this binary", r.cfg.Bug)
	}
	for _, point := range points {
		if err := gofail.Enable(point, "return"); err != nil {
			return fmt.Errorf("switch on bug %s: %s: %w", r.cfg.Bug, point, err)
		}
	}
	return nil
}

// disableBug switches it off again for the next run of the process.
func (r *run) disableBug() {
	for _, point := range failpoint.OfBug(r.cfg.Bug, gofail.List()) {
		_ = gofail.Disable(point) // it says only that the point was off
	}
}
