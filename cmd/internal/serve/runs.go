package serve

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

const (
	// rowsMax is how many runs a list shows, summaryMax the size limit of a summary in bytes, and depthMax how deep
	// below the folder a run may lie: shrunk runs are in folders of their own.
	rowsMax, summaryMax, depthMax = 500, 16 << 20, 4
	shownMax                      = 240
)

// Run is a run of the folder.
type Run struct {
	*simtest.Summary
	// Path is its folder, seen from the one that is served.
	Path string
	At   time.Time
	// HasReport says that there is a page to look at.
	HasReport bool
	// Recorded says that it is no run of ours but a history that was judged.
	Recorded bool
}

// findRuns returns the runs below a folder, newest first, and the paths of summaries that could not be read.
func findRuns(dir fs.FS) (runs []Run, broken []string, err error) {
	err = fs.WalkDir(dir, ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil && name == ".":
			return err
		case err != nil:
			return nil // gone in the meantime, or not ours to read
		case e.IsDir() && strings.Count(name, "/") >= depthMax:
			return fs.SkipDir
		case !e.IsDir() && e.Name() == harness.ReportFile:
			if run, alone := readPage(dir, path.Dir(name)); alone {
				runs = append(runs, run)
			}
			return nil
		case e.IsDir() || e.Name() != harness.SummaryFile:
			return nil
		}
		run, err := readRun(dir, path.Dir(name))
		if err != nil {
			broken = append(broken, name)
			return nil
		}
		runs = append(runs, run)
		return nil
	})
	slices.SortStableFunc(runs, func(a, b Run) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Path, b.Path)) })
	return runs, broken, err
}

// readRun reads the run of a folder.
func readRun(dir fs.FS, name string) (Run, error) {
	file := path.Join(name, harness.SummaryFile)
	info, err := fs.Stat(dir, file)
	if err != nil {
		return Run{}, errors.New("it has no " + harness.SummaryFile)
	}
	if info.Size() > summaryMax {
		return Run{}, fmt.Errorf("its %s has %d bytes, more than a run writes", harness.SummaryFile, info.Size())
	}
	b, err := fs.ReadFile(dir, file)
	if err != nil {
		return Run{}, err
	}
	r := Run{Summary: &simtest.Summary{}, Path: name, At: info.ModTime()}
	if err := json.Unmarshal(b, r.Summary); err != nil {
		return Run{}, fmt.Errorf("its %s is damaged: %w", harness.SummaryFile, err)
	}
	_, err = fs.Stat(dir, path.Join(name, harness.ReportFile))
	r.HasReport = err == nil
	return r, nil
}

// values returns the run's values for a filter.
func (r Run) values(filter string) []string {
	switch filter {
	case "verdict":
		return []string{string(r.Verdict)}
	case "workload":
		return []string{r.Workload}
	case "bug":
		if r.Flags.Bug == "" {
			return nil
		}
		return []string{r.Flags.Bug}
	default:
		kinds := map[string]int{}
		for _, f := range r.Faults {
			if f.Skipped == "" {
				kinds[f.Kind]++
			}
		}
		return sortedKeys(kinds)
	}
}

// passes says whether a run matches all filters of a query, and has its search text somewhere.
func (r Run) passes(q url.Values) bool {
	text := strings.ToLower(strings.Join(append([]string{r.Path, r.Kind, r.DetectedBy}, r.Reasons...), "\n"))
	if !strings.Contains(text, strings.ToLower(strings.TrimSpace(q.Get("q")))) {
		return false
	}
	for _, filter := range []string{"verdict", "workload", "fault", "bug"} {
		if want := q.Get(filter); want != "" && !slices.Contains(r.values(filter), want) {
			return false
		}
	}
	return true
}

// failures is runs that are not OK in the same way.
type failures struct {
	// Run is the fastest of them that has a report.
	Run
	Times int
}

// groupFailures counts the ways in which runs are not OK, the worst first, then the most frequent. A run that was made
// smaller counts with that which it comes from.
func groupFailures(all []Run) (groups []failures) {
	for _, r := range all {
		if r.Verdict == checker.OK || r.Recorded || path.Base(r.Path) == harness.SmallFolder {
			continue
		}
		i := slices.IndexFunc(groups, func(g failures) bool { return g.Verdict == r.Verdict && g.Kind == r.Kind })
		if i < 0 {
			groups = append(groups, failures{Run: r, Times: 1})
			continue
		}
		if groups[i].Times++; r.HasReport && (!groups[i].HasReport || r.WallS < groups[i].WallS) {
			groups[i].Run = r
		}
	}
	slices.SortStableFunc(groups, func(a, b failures) int {
		return cmp.Or(checker.CompareWorst(a.Verdict, b.Verdict), cmp.Compare(b.Times, a.Times))
	})
	return groups
}

// Why is the headline of the failure, or the first reason of the verdict, shortened.
func (r Run) Why() string {
	if r.Headline != "" {
		return cut(r.Headline)
	}
	if len(r.Reasons) == 0 {
		return ""
	}
	return cut(r.Reasons[0])
}

// When is when the run was written.
func (r Run) When() string { return r.At.Format("2006-01-02 15:04:05") }

// Class is the verdict as the style sheet has it.
func (r Run) Class() string { return strings.ToLower(string(r.Verdict)) }

func cut(s string) string {
	if r := []rune(s); len(r) > shownMax {
		return string(r[:shownMax]) + "…"
	}
	return s
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// listView is what the list shows.
type listView struct {
	Folder                            string
	All, Found                        int
	Runs                              []Run
	Failures                          []failures
	Search                            string
	Broken                            []string
	Verdicts, Workloads, Faults, Bugs []choice
}
