package driver

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ordeal/checker"
	"ordeal/harness"
)

// findingsPrinted bounds the findings that are described in detail.
const findingsPrinted = 20

// PrintResults prints the tally, the notes, the table of findings and the verdict, and then describes
// the findings that affect the verdict.
func (d *Driver) PrintResults(r *Results, elapsed time.Duration, verdict checker.Verdict, notes ...string) {
	findings := r.Findings.Sorted()
	d.printTally(&r.Tally, elapsed)
	for _, note := range notes {
		fmt.Fprintln(d.Stdout, note)
	}
	findings.printTable(d.Stdout)
	open := slices.DeleteFunc(slices.Clone(findings), func(f *Finding) bool { return !f.AffectsVerdict() })
	if len(open) < len(findings) {
		fmt.Fprintln(d.Stdout, "known, documented and fixed failures do not affect the verdict")
	}
	fmt.Fprintf(d.Stdout, "verdict: %s\n", Colored(d.Stdout, verdict))
	open.Print(d.Stdout)
}

// printTable prints a row for each finding, and nothing if there are none. A link has its own line.
func (all Findings) printTable(w io.Writer) {
	if len(all) == 0 {
		return
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, " runs\tverdict\tstatus\texample\tfinding")
	for _, f := range all {
		example := f.Example.Title
		if f.Example.Dir != "" {
			example = filepath.Base(f.Example.Dir)
		}
		fmt.Fprintf(table, "%5d\t%s\t%s\t%s\t%s\n", f.Runs, f.Verdict, f.Label(), example, f.Name)
		if f.Link != "" {
			fmt.Fprintf(table, "\t\t\t\t%s\n", f.Link)
		}
	}
	_ = table.Flush() // terminal write errors are ignored
}

// Print describes the example of each finding, and then prints the replay command and the report of
// the first. In GitHub Actions, each finding also becomes an annotation. Print describes at most
// findingsPrinted findings, and prints nothing for an empty list.
func (all Findings) Print(w io.Writer) {
	if len(all) == 0 {
		return
	}
	for _, f := range all[:min(len(all), findingsPrinted)] {
		f.print(w)
	}
	if more := len(all) - findingsPrinted; more > 0 {
		fmt.Fprintf(w, "and %d more\n", more)
	}

	first := all[0].Example
	if all[0].Verdict == checker.FAIL && first.Kind != harness.KindUnfinished {
		fmt.Fprintln(w, "detected by:", first.Kind)
	}
	for _, line := range first.Advice {
		fmt.Fprintln(w, line)
	}
	fmt.Fprintln(w, "replay:", first.Replay)
	if first.Dir != "" {
		printFiles(w, first)
	}
}

// print describes the example of a finding.
func (f *Finding) print(w io.Writer) {
	e := f.Example
	text := fmt.Sprintf("%s %d× %s: %s", f.Verdict, f.Runs, e.Title, e.Reason)
	text = Wrap(Clip(text, headlineMax), lineWidth, 0)
	// The color is added last, since its escape codes would count toward the width.
	fmt.Fprintln(w, strings.Replace(text, string(f.Verdict), Colored(w, f.Verdict), 1))
	for _, reason := range e.Context {
		fmt.Fprintln(w, Wrap(reason, lineWidth, 2))
	}
	if e.Divergence != "" {
		fmt.Fprintln(w, Wrap(harness.DivergenceWarning(e.Divergence), lineWidth, 2))
	}
	annotate(w, f)
}

// printRun describes a single run unless it is OK, whatever its status.
func printRun(w io.Writer, s *harness.Summary) {
	var findings Findings
	findings.Add(s)
	findings.Print(w)
}

// printFiles prints the paths of the report and the issue of a run. A run whose process crashed has
// no report, but may have left its stacks, whose path is then printed instead.
func printFiles(w io.Writer, e Example) {
	dir := e.Dir
	reportPath := filepath.Join(dir, harness.ReportFile)
	crashPath := filepath.Join(dir, harness.CrashFile)
	if exists(crashPath) && (!exists(reportPath) || e.Kind == harness.KindInternal) {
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
