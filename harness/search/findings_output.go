package search

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// The results are for a person: what was tested, the verdict, what went wrong, and finally the
// command that replays the first failure and one page to open. The page and -v have the rest.

const (
	// findingsPrinted bounds the findings that are described in detail.
	findingsPrinted = 20
	// headlineMax bounds the description of a failure, in characters.
	headlineMax = 4 * LineWidth
	// findingLinesMax bounds the description of a finding without -v. With the verdict, the heading, the
	// replay command and the report, it then fits a terminal of 25 lines.
	findingLinesMax = 19
	// findingIndent precedes each line of that description.
	findingIndent = "  "
)

// PrintResults prints what was tested, the notes, the verdict and the findings that affect the
// verdict. It ends with the replay command of the first such finding, and with page, which is the
// path of a page that leads to all findings.
func (sr *Searcher) PrintResults(
	r *Results, elapsed time.Duration, verdict checker.Verdict, page string, notes ...string,
) {
	sr.printer().printTally(&r.Tally, elapsed, notes)
	open := sr.printer().printOverview(r.Findings)
	sr.printer().printVerdict(verdict)
	open.print(sr.Stdout, sr.Verbose)
	if len(open) > 0 {
		sr.printer().printReplay(open[0].Example)
	}
	fmt.Fprintln(sr.Stdout, "report:", page)
}

// printer is the part of a searcher that describes its results and its faults on the console. It is also
// the default Suite.
type printer struct{ *Searcher }

// printer returns the printer of the searcher's results.
func (sr *Searcher) printer() printer { return printer{sr} }

// printTally prints what the runs have tested, and the notes.
func (pr printer) printTally(t *Tally, elapsed time.Duration, notes []string) {
	w := pr.Stdout
	if pr.Verbose {
		pr.printDetails(w, t)
	}
	fmt.Fprintln(w, t.Headline(elapsed))
	for _, line := range append(pr.suite().Describe(t), notes...) {
		fmt.Fprintln(w, paragraph(line))
	}
}

// printOverview lists all findings briefly. It returns those that affect the verdict, the most
// important first.
func (pr printer) printOverview(all Findings) (open Findings) {
	w := pr.Stdout
	findings := all.Grouped()
	open = xslices.Filter(findings, (*Finding).affectsVerdict)
	isKnown := func(f *Finding) bool {
		return (f.Status == known.StatusKnown || f.Status == known.StatusDocumented) && !f.IsFixed()
	}
	if len(findings) > 0 && xslices.Count(findings, isKnown) == len(findings) && !pr.Verbose {
		fmt.Fprintln(w, paragraph(findings.describeKnown()))
		return open
	}
	// The table would only repeat the description of a single new finding.
	if len(findings) > 1 || (len(findings) == 1 && findings[0].Label() != string(known.StatusNew)) {
		findings.printTable(w, pr.Verbose)
	}
	if len(open) < len(findings) {
		excused := "known, documented and fixed failures"
		if slices.ContainsFunc(findings, func(f *Finding) bool { return f.Label() == labelClosed }) {
			excused = "known, documented, closed and fixed failures"
		}
		if pr.BaseRevision != "" {
			excused = "known and documented failures, and those that " + pr.BaseRevision + " has too,"
		}
		fmt.Fprintln(w, excused, "do not affect the verdict")
	}
	return open
}

// knownNamedMax bounds the findings that describeKnown names.
const knownNamedMax = 2

// describeKnown returns one line for findings that are all known or documented.
func (all Findings) describeKnown() string {
	line := "not counted: " + xslices.Join(all[:min(len(all), knownNamedMax)], ", ", func(f *Finding) string {
		return fmt.Sprintf("%s (%s, %s)", f.Name, f.Status, phrase.Plural(f.Runs, "run"))
	})
	if more := len(all) - knownNamedMax; more > 0 {
		line += fmt.Sprintf(", and %d more", more)
	}
	return line
}

// printVerdict prints the line with the verdict.
func (pr printer) printVerdict(verdict checker.Verdict) {
	fmt.Fprintf(pr.Stdout, "verdict: %s\n", Colored(pr.Stdout, verdict))
}

// printEnding prints the last lines of the results: a finding with the steps of its report, the command
// that replays it, and the path of that report.
func (pr printer) printEnding(f Finding) {
	f.print(pr.Stdout, stepLines(f.Example.Dir), pr.Verbose)
	pr.printReplay(f.Example)
	pr.printPage(f.Example)
}

// PrintRun prints the sentence, the replay command and the report of a run that is not OK. The steps are
// left to the results, which describe each finding once. Of another run, it prints only the report, if that
// was kept.
func (sr *Searcher) PrintRun(s *runs.Summary) {
	if f := new(Findings).Add(s); f != nil && f.affectsVerdict() {
		paragraphs := []string{f.Example.Sentence()}
		if sr.Verbose {
			paragraphs = append(paragraphs, f.notes(true /* verbose */)...)
		}
		for _, line := range wrapLines(paragraphs...) {
			fmt.Fprintln(sr.Stdout, phrase.Printable(line))
		}
		fmt.Fprintln(sr.Stdout, "replay:", f.Example.Replay)
	}
	sr.printer().printPage(exampleOf(s))
}

// stepLines returns the steps of the report in a run's directory, which may be "".
func stepLines(dir string) []string {
	if dir == "" {
		return nil
	}
	page, err := runs.ReadReportData(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return []string{fmt.Sprintf("cannot list the steps: %v", err)}
	}
	return page.StepLines(LineWidth - len(findingIndent))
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
		fmt.Fprintf(table, "%5d\t%s\t%s\t%s\t%s\n", f.Runs, f.Verdict, f.Label(), example, phrase.Printable(f.Title()))
		if f.Link != "" && verbose {
			fmt.Fprintf(table, "\t\t\t\t%s\n", f.Link)
		}
	}
	_ = table.Flush() // terminal write errors are ignored
}

// print describes the examples of the first findingsPrinted findings, each after an empty line. With verbose, it
// adds the check that has detected a failure, the known and documented failures of the same run, and
// the rules that would make the failure known. In GitHub Actions, each finding also becomes an
// annotation.
func (all Findings) print(w io.Writer, verbose bool) {
	for _, f := range all[:min(len(all), findingsPrinted)] {
		f.print(w, nil /* steps */, verbose)
	}
	if more := len(all) - findingsPrinted; more > 0 {
		fmt.Fprintf(w, "\nand %d more\n", more)
	}
}

// intervalPattern matches the exact times of an operation in a headline, which the report shows.
var intervalPattern = regexp.MustCompile(` at \[[\d.]+ s, [\d.]+ s\]`)

// Sentence returns what went wrong in the run, in a sentence or two.
func (e Example) Sentence() string {
	return phrase.Clip(intervalPattern.ReplaceAllString(e.Reason, ""), headlineMax)
}

// print describes the example of a finding, whose steps may be nil.
func (f *Finding) print(w io.Writer, steps []string, verbose bool) {
	e := f.Example
	where := e.Title
	if f.Runs > 1 {
		where += " and " + phrase.Plural(f.Runs-1, "more run")
	}
	fmt.Fprintf(w, "\n%s in %s:\n", Colored(w, checker.Verdict(f.Outcome())), where)
	f.PrintDescription(w, steps, verbose)
}

// PrintDescription prints the lines that follow the heading of a finding. steps may be nil.
func (f *Finding) PrintDescription(w io.Writer, steps []string, verbose bool) {
	e := f.Example
	lines := slices.Concat(wrapLines(strings.TrimSpace(f.describeTrigger()+" "+e.Sentence())), steps, wrapLines(e.Code...))
	// The last step is the failure, so the steps are never cut. Nor is the code.
	kept := max(len(lines), findingLinesMax-1)
	lines = append(lines, wrapLines(f.notes(verbose)...)...)
	if verbose {
		lines = append(lines, e.Advice...)
	} else if len(lines) > kept+1 {
		lines = append(lines[:kept], fmt.Sprintf("(-v prints %d more lines)", len(lines)-kept))
	}
	for _, line := range lines {
		fmt.Fprintln(w, phrase.Printable(findingIndent+line))
	}
	annotate(w, f)
}

// wrapLines breaks paragraphs into the lines of a finding's description.
func wrapLines(paragraphs ...string) (lines []string) {
	const indent = len(findingIndent)
	for _, text := range paragraphs {
		lines = append(lines, strings.Split(Wrap(text, LineWidth-2*indent, indent), "\n")...)
	}
	return lines
}

// notes returns the sentences that follow the steps of a finding, the most important first.
func (f *Finding) notes(verbose bool) (lines []string) {
	e := f.Example
	if e.Divergence != "" {
		lines = append(lines, runs.DivergenceWarning(e.Divergence))
	}
	if len(f.Joined) > 0 {
		lines = append(lines, "Some of these runs first failed with: "+strings.Join(f.Joined, "; ")+".")
	}
	if f.History.Regressed {
		lines = append(lines, "This is a regression: the failure had been fixed.")
	}
	if f.History.Unsure != "" {
		lines = append(lines, "It may have been fixed, but "+f.History.Unsure+".")
	}
	lines = append(lines, e.Context...)
	if verbose || f.Status != known.StatusNew {
		lines = append(lines, e.Related...)
	}
	if verbose && f.Verdict == checker.FAIL && e.Kind != known.KindUnfinished {
		lines = append(lines, "detected by: "+e.Kind)
	}
	return lines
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
	escape := func(text string) string {
		return strings.NewReplacer("%", "%25", "\n", "%0A").Replace(phrase.Printable(text))
	}
	title := strings.NewReplacer(":", "%3A", ",", "%2C").Replace(escape(f.Title()))
	fmt.Fprintf(w, "::%s title=%s::%s\n", level, title, escape(f.Example.Reason+"\n"+f.Example.Replay))
}

// printReplay prints the command that repeats a run, after an empty line. With -v, it adds the path
// of the run's issue.
func (pr printer) printReplay(e Example) {
	fmt.Fprintln(pr.Stdout, "\nreplay:", e.Replay)
	dir := e.Dir
	if filepath.Base(dir) == runs.ShrunkDir {
		dir = filepath.Dir(dir) // its issue has the same steps, and also the command with the seed
	}
	if issuePath := filepath.Join(dir, runs.IssueFile); pr.Verbose && dir != "" && runs.Exists(issuePath) {
		fmt.Fprintln(pr.Stdout, "issue:", issuePath)
	}
}

// printPage prints Example.DescribePage, unless the run has no directory.
func (pr printer) printPage(e Example) {
	if e.Dir != "" {
		fmt.Fprintln(pr.Stdout, e.DescribePage())
	}
}

// DescribePage returns a line with the path of the most informative file in the run's directory.
func (e Example) DescribePage() string {
	label := "report: "
	file := pageOf(e.Dir, e.Kind)
	switch file {
	case runs.CrashFile:
		label = "stacks: "
	case runs.TestLogFile:
		label = "log: "
	}
	return label + filepath.Join(e.Dir, file)
}
