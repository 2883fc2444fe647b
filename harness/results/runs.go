package results

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

const (
	// rowsMax is the maximum number of runs in a list.
	rowsMax = 500
	// summaryMax is the size limit of a summary, in bytes.
	summaryMax = 16 << 20
	// depthMax is the maximum nesting depth of a run, allowing for shrunk runs in subdirectories.
	depthMax = shardDepthMax + 4
	// shownMax bounds the description of a failure, in characters.
	shownMax = 240
)

// Run describes a run found in the directory.
type Run struct {
	*runs.Summary
	// Path is the run's directory, relative to the root.
	Path string
	// At is when the summary, or the report of a checked history, was last written.
	At time.Time
	// HasReport is set if the run has an HTML report.
	HasReport bool
	// Recorded is set for a history checked by `ordeal check` rather than a run.
	Recorded bool
}

// findRuns returns the runs under a directory, newest first, and the paths of unreadable summaries.
func findRuns(dir fs.FS) (found []Run, broken []string, err error) {
	err = fs.WalkDir(dir, ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil && name == ".":
			return err
		case err != nil: // removed concurrently or unreadable
		case e.IsDir() && strings.Count(name, "/") >= depthMax:
			return fs.SkipDir
		case e.IsDir():
		case e.Name() == runs.ReportFile:
			if run, ok := readCheckedHistory(dir, path.Dir(name)); ok {
				found = append(found, run)
			}
		case e.Name() == runs.SummaryFile:
			if run, err := readRun(dir, path.Dir(name)); err == nil {
				found = append(found, run)
			} else if !errors.Is(err, fs.ErrNotExist) { // a passing run removes its directory
				broken = append(broken, name)
			}
		}
		return nil
	})
	slices.SortStableFunc(found, func(a, b Run) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Path, b.Path)) })
	return found, broken, err
}

// readRun reads the run in a directory.
func readRun(dir fs.FS, name string) (Run, error) {
	file := path.Join(name, runs.SummaryFile)
	info, err := fs.Stat(dir, file)
	if err != nil {
		return Run{}, err
	}
	if info.Size() > summaryMax {
		return Run{}, fmt.Errorf("%s is too large (%d bytes)", runs.SummaryFile, info.Size())
	}
	b, err := fs.ReadFile(dir, file)
	if err != nil {
		return Run{}, fmt.Errorf("read %s: %w", runs.SummaryFile, err)
	}
	r := Run{Path: name, At: info.ModTime()}
	if r.Summary, err = runs.DecodeSummary(b); err != nil {
		return Run{}, fmt.Errorf("read %s: %w", runs.SummaryFile, err)
	}
	_, err = fs.Stat(dir, path.Join(name, runs.ReportFile))
	r.HasReport = err == nil
	return r, nil
}

// matches reports whether a run matches all filters and the search text of a query.
func (r Run) matches(q url.Values) bool {
	for _, filter := range filterNames {
		if want := q.Get(filter); want != "" && !slices.Contains(r.values(filter), want) {
			return false
		}
	}
	searched := append([]string{r.Path, r.System.String(), r.Kind, r.Cause().Name}, r.Reasons...)
	text := strings.ToLower(strings.Join(searched, "\n"))
	want := strings.ToLower(strings.TrimSpace(q.Get("q")))
	return strings.Contains(text, want)
}

// systemFinding is a finding among the runs of one system.
type systemFinding struct {
	*search.Finding
	System runs.Subject
}

// findingsOf returns the findings of each system. The example of a finding is its fastest run that
// has a report. Shrunk and replayed runs are not counted.
func findingsOf(all []Run) (rows []systemFinding) {
	found := slices.DeleteFunc(slices.Clone(all), func(r Run) bool {
		return r.Recorded || runs.IsNestedRun(path.Base(r.Path))
	})
	slices.SortStableFunc(found, func(a, b Run) int {
		switch {
		case a.HasReport == b.HasReport:
			return cmp.Compare(a.WallS, b.WallS)
		case a.HasReport:
			return -1
		}
		return 1
	})

	var systems []runs.Subject
	bySystem := map[runs.Subject]*search.Findings{}
	for _, r := range found {
		if bySystem[r.System] == nil {
			bySystem[r.System] = new(search.Findings)
			systems = append(systems, r.System)
		}
		if f := bySystem[r.System].Add(r.Summary); f != nil && f.Runs == 1 {
			f.Example.Dir = r.Path // the directory may have moved since the run
		}
	}
	slices.SortFunc(systems, func(a, b runs.Subject) int { return cmp.Compare(a.String(), b.String()) })
	for _, system := range systems {
		for _, f := range bySystem[system].Grouped() {
			rows = append(rows, systemFinding{Finding: f, System: system})
		}
	}
	return rows
}

// Why returns the reason of the example, truncated for display.
func (f systemFinding) Why() string { return phrase.Clip(f.Example.Reason, shownMax) }

// Why returns the failure's headline or first reason, truncated for display.
func (r Run) Why() string { return phrase.Clip(cmp.Or(r.Headline, r.Reason()), shownMax) }

// filterNames are the properties by which runs can be filtered.
var filterNames = []string{"verdict", "system", "workload", "fault", "option"}

// values returns the run's values for a filter, possibly with repetitions.
func (r Run) values(filter string) (values []string) {
	switch filter {
	case "verdict":
		return []string{string(r.Verdict)}
	case "system":
		if r.System.Name != "" {
			return []string{r.System.String()}
		}
	case "workload":
		return []string{r.Workload}
	case "option":
		for name, value := range r.Config.Options {
			values = append(values, name+"="+value)
		}
	case "fault":
		isApplied := func(f world.FaultRecord) bool { return f.IsFault() && f.Skipped == "" }
		return xslices.Select(r.Faults, isApplied, func(f world.FaultRecord) string { return f.Kind })
	}
	return values
}

// countValues returns the number of runs that have each value of a filter.
func countValues(filter string, all []Run) map[string]int {
	counts := map[string]int{}
	for _, r := range all {
		for _, value := range xslices.SortedSet(r.values(filter)) {
			counts[value]++
		}
	}
	return counts
}
