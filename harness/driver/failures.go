package driver

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
)

// Failure is a group of runs with the same verdict and kind. Summary describes one representative
// run.
type Failure struct {
	*harness.Summary
	// Count is the number of runs in the group.
	Count int
}

// Failures lists the kinds of failure: the worst verdict first, then those that are not known, then
// the most frequent kind.
type Failures []Failure

// Add counts a run unless it is OK. The first run of a kind represents the kind, and Add reports
// whether s is that run. Runs belong to one group if they agree in verdict, kind and Known. Add
// keeps the list sorted.
func (all *Failures) Add(s *harness.Summary) (first bool) {
	if s.Verdict == checker.OK {
		return false
	}
	i := slices.IndexFunc(*all, func(f Failure) bool {
		return f.Verdict == s.Verdict && f.Kind == s.Kind && f.Known == s.Known
	})
	first = i < 0
	if first {
		i = len(*all)
		*all = append(*all, Failure{Summary: s})
	}
	(*all)[i].Count++
	slices.SortStableFunc(*all, func(a, b Failure) int {
		return cmp.Or(checker.CompareWorst(a.Verdict, b.Verdict), cmp.Compare(a.Known, b.Known), b.Count-a.Count)
	})
	return first
}

// Print prints each kind of failure, and then the replay command and the report of the first. In
// GitHub Actions, each kind also becomes an annotation. It prints at most failuresPrinted kinds,
// and nothing for an empty list.
func (all Failures) Print(w io.Writer) {
	for i, f := range all {
		if i == failuresPrinted {
			fmt.Fprintf(w, "and %d more kinds\n", len(all)-i)
			break
		}
		text := fmt.Sprintf("%s %d× %s: %s", f.Verdict, f.Count, f.Title(), cmp.Or(f.Headline, f.Reason()))
		text = Wrap(Clip(text, headlineMax), lineWidth, 0)
		// The color is added last, since its escape codes would count toward the width.
		fmt.Fprintln(w, strings.Replace(text, string(f.Verdict), Colored(w, f.Verdict), 1))
		for _, reason := range f.Context() {
			fmt.Fprintln(w, Wrap(reason, lineWidth, 2))
		}
		if f.Divergence != "" {
			fmt.Fprintln(w, Wrap(f.DivergenceWarning(), lineWidth, 2))
		}
		annotate(w, f.Summary)
	}

	if len(all) == 0 {
		return
	}
	first := all[0]
	if first.DetectedBy != "" {
		fmt.Fprintln(w, "detected by:", first.DetectedBy)
	}
	fmt.Fprintln(w, "replay:", first.Replay)
	if first.RunDir != "" {
		printReportPath(w, first.RunDir)
	}
}

// printReportPath prints the paths of the issue and the report in dir. A run whose process crashed
// has no report, but may have left its stacks, whose path is then printed instead.
func printReportPath(w io.Writer, dir string) {
	reportPath := filepath.Join(dir, harness.ReportFile)
	crashPath := filepath.Join(dir, harness.CrashFile)
	if !exists(reportPath) && exists(crashPath) {
		fmt.Fprintln(w, "stacks:", crashPath)
	} else {
		fmt.Fprintln(w, "report:", reportPath)
	}
	if filepath.Base(dir) == harness.ShrunkDir {
		dir = filepath.Dir(dir) // its issue has the same steps, and also the command with the seed
	}
	if issuePath := filepath.Join(dir, harness.IssueFile); exists(issuePath) {
		fmt.Fprintln(w, "issue:", issuePath)
	}
}

// exists reports whether a file exists and is accessible.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
