package driver

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
)

// The results are for a person: what was tested, the verdict, what went wrong, and finally the
// command that replays the first failure and one page to open. The page and -v have the rest.

const (
	// findingsPrinted bounds the findings that are described in detail.
	findingsPrinted = 20
	// headlineMax bounds the description of a failure, in characters.
	headlineMax = 4 * LineWidth
)

// PrintResults prints what was tested, the notes, the verdict and the findings that affect the
// verdict. It ends with the replay command of the first such finding, and with page, which is the
// path of a page that leads to all findings.
func (d *Driver) PrintResults(
	r *Results, elapsed time.Duration, verdict checker.Verdict, page string, notes ...string,
) {
	if open := d.printer().printVerdict(r, elapsed, verdict, notes); len(open) > 0 {
		d.printer().printReplay(open[0].Example)
	}
	fmt.Fprintln(d.Stdout, "report:", page)
}

// printer is the part of a driver that describes its results and its faults on the console.
type printer struct{ *Driver }

// printer returns that part of the driver.
func (d *Driver) printer() printer { return printer{d} }

// printVerdict prints the part of the results that precedes the replay command. It returns the
// findings that affect the verdict, the most important first.
func (d printer) printVerdict(r *Results, elapsed time.Duration, verdict checker.Verdict, notes []string) Findings {
	w := d.Stdout
	if d.Verbose {
		d.printDetails(w, &r.Tally)
	}
	fmt.Fprintln(w, r.Tally.Headline(elapsed))
	for _, line := range append(d.describeTally(&r.Tally), notes...) {
		fmt.Fprintln(w, Wrap(line, LineWidth, 2))
	}

	findings := r.Findings.Sorted()
	open := slices.DeleteFunc(slices.Clone(findings), func(f *Finding) bool { return !f.affectsVerdict() })
	// The table would only repeat the description of a single new finding.
	if len(findings) > 1 || (len(findings) == 1 && findings[0].Label() != string(known.StatusNew)) {
		findings.printTable(w, d.Verbose)
	}
	if len(open) < len(findings) {
		excused := "known, documented and fixed failures"
		if d.BaseRevision != "" {
			excused = "known and documented failures, and those that " + d.BaseRevision + " has too,"
		}
		fmt.Fprintln(w, excused, "do not affect the verdict")
	}
	fmt.Fprintf(w, "verdict: %s\n", Colored(w, verdict))
	open.Print(w, d.Verbose)
	return open
}

// printTable prints a row for each finding. With verbose, each link follows on a line of its own.
func (all Findings) printTable(w io.Writer, verbose bool) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, " runs\tverdict\tstatus\texample\tfinding")
	for _, f := range all {
		example := f.Example.Title
		if f.Example.Dir != "" {
			example = filepath.Base(f.Example.Dir)
		}
		fmt.Fprintf(table, "%5d\t%s\t%s\t%s\t%s\n", f.Runs, f.Verdict, f.Label(), example, f.Name)
		if f.Link != "" && verbose {
			fmt.Fprintf(table, "\t\t\t\t%s\n", f.Link)
		}
	}
	_ = table.Flush() // terminal write errors are ignored
}

// Print describes the examples of the first 20 findings, each after an empty line. With verbose, it
// adds the check that has detected a failure, the known and documented failures of the same run, and
// the rules that would make the failure known. In GitHub Actions, each finding also becomes an
// annotation.
func (all Findings) Print(w io.Writer, verbose bool) {
	for _, f := range all[:min(len(all), findingsPrinted)] {
		f.print(w, verbose)
	}
	if more := len(all) - findingsPrinted; more > 0 {
		fmt.Fprintf(w, "\nand %d more\n", more)
	}
}

// intervalPattern matches the exact times of an operation in a headline, which the report shows.
var intervalPattern = regexp.MustCompile(` at \[[\d.]+ s, [\d.]+ s\]`)

// describeFailure returns what went wrong in a run, in a sentence or two.
func describeFailure(e Example) string {
	return phrase.Clip(intervalPattern.ReplaceAllString(e.Reason, ""), headlineMax)
}

// print describes the example of a finding.
func (f *Finding) print(w io.Writer, verbose bool) {
	e := f.Example
	where := e.Title
	if f.Runs > 1 {
		where += " and " + plural(f.Runs-1, "more run")
	}
	fmt.Fprintf(w, "\n%s in %s:\n", Colored(w, f.Verdict), where)

	lines := append([]string{describeFailure(e)}, e.Context...)
	if e.Divergence != "" {
		lines = append(lines, harness.DivergenceWarning(e.Divergence))
	}
	if f.History.Regressed {
		lines = append(lines, "This is a regression: the failure had been fixed.")
	}
	if f.History.Unsure != "" {
		lines = append(lines, "It may have been fixed, but "+f.History.Unsure+".")
	}
	if verbose || f.Status != known.StatusNew {
		lines = append(lines, e.Related...)
	}
	if verbose && f.Verdict == checker.FAIL && e.Kind != known.KindUnfinished {
		lines = append(lines, "detected by: "+e.Kind)
	}
	for _, line := range lines {
		fmt.Fprintln(w, "  "+Wrap(line, LineWidth-4, 4))
	}
	if verbose {
		for _, line := range e.Advice {
			fmt.Fprintln(w, "  "+line)
		}
	}
	annotate(w, f)
}

// annotate prints a finding as a workflow command when the program runs in GitHub Actions.
func annotate(w io.Writer, f *Finding) {
	if os.Getenv("GITHUB_ACTIONS") != "true" {
		return
	}
	level := "warning"
	if f.Verdict == checker.FAIL {
		level = "error"
	}
	// A workflow command is one line, in which ":" and "," delimit the properties.
	escape := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace
	title := strings.NewReplacer(":", "%3A", ",", "%2C").Replace(escape(f.Name))
	fmt.Fprintf(w, "::%s title=%s::%s\n", level, title, escape(f.Example.Reason+"\n"+f.Example.Replay))
}

// printReplay prints the command that repeats a run, after an empty line. With -v, it adds the path
// of the run's issue.
func (d printer) printReplay(e Example) {
	fmt.Fprintln(d.Stdout, "\nreplay:", e.Replay)
	dir := e.Dir
	if filepath.Base(dir) == harness.ShrunkDir {
		dir = filepath.Dir(dir) // its issue has the same steps, and also the command with the seed
	}
	if issuePath := filepath.Join(dir, harness.IssueFile); d.Verbose && dir != "" && exists(issuePath) {
		fmt.Fprintln(d.Stdout, "issue:", issuePath)
	}
}

// printPage prints the path of the most informative file of a run, unless it has no directory.
func (d printer) printPage(e Example) {
	if e.Dir == "" {
		return
	}
	label := "report:"
	file := pageOf(e.Dir, e.Kind)
	if file == harness.CrashFile {
		label = "stacks:"
	}
	fmt.Fprintln(d.Stdout, label, filepath.Join(e.Dir, file))
}

// pageOf returns the name of the most informative file in the directory of a run with the given
// Summary.Kind. A run whose process died has no report, but may have left its stacks or an issue.
func pageOf(dir, kind string) string {
	files := []string{harness.ReportFile, harness.CrashFile, harness.IssueFile}
	if kind == known.KindInternal {
		files = []string{harness.CrashFile, harness.ReportFile}
	}
	for _, name := range files {
		if exists(filepath.Join(dir, name)) {
			return name
		}
	}
	return harness.SummaryFile
}

// exists reports whether a file exists and is accessible.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
