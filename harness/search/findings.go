package search

import (
	"cmp"
	"context"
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
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

const (
	// findingsMax is the number of findings after which further causes share one finding for
	// each verdict and status.
	findingsMax = 500
	// overflowName is the name of such a finding.
	overflowName = "further failures, beyond the limit of findings"
)

// Labels of the findings of nightly runs, in addition to the statuses of package known.
const (
	// labelSeenBefore replaces known.StatusNew once a later nightly run has begun.
	labelSeenBefore = "seen before"
	// labelRegression replaces both for a finding that has returned after it was fixed.
	labelRegression = "regression"
	// labelFixed marks a finding that no longer occurs.
	labelFixed = "fixed"
	// labelClosed replaces it if no case has shown a fix.
	labelClosed = "closed"
)

// A Finding is a group of runs with one verdict and one cause; see harness.Summary.Cause.
type Finding struct {
	// Verdict is the verdict of the runs.
	Verdict checker.Verdict `json:"verdict"`
	// Name, Status and Link are those of their cause. With Verdict, they identify the finding.
	Name   string       `json:"name"`
	Status known.Status `json:"status"`
	Link   string       `json:"link,omitempty"`
	// Runs is the number of runs in the group.
	Runs int `json:"runs"`
	// Example describes the run that represents the group.
	Example Example `json:"example"`
	// History is zero except in a nightly run.
	History History `json:"history,omitzero"`
}

// Example holds the parts of a run's summary that lists of findings show.
type Example struct {
	// Workload is the name of the run's main workload.
	Workload string `json:"workload"`
	// Seed is the run's seed.
	Seed uint64 `json:"seed"`
	// Title is Summary.Title.
	Title string `json:"title"`
	// WallS is the run's real duration in seconds.
	WallS float64 `json:"wall_s"`
	// Reason is the run's headline, or else its first reasons.
	Reason string `json:"reason"`
	// Kind is Summary.Kind.
	Kind string `json:"kind"`
	// Context is Summary.Context.
	Context []string `json:"context,omitempty"`
	// Related is Summary.Related.
	Related []string `json:"related,omitempty"`
	// Advice is Summary.Advice.
	Advice []string `json:"advice,omitempty"`
	// Divergence is Summary.Divergence.
	Divergence string `json:"divergence,omitempty"`
	// Dir is the run's directory, or "".
	Dir string `json:"dir"`
	// Replay is the command that repeats the run. It is not saved, because Dir may move.
	Replay string `json:"-"`
}

// History records when a finding has occurred in a series of nightly runs.
type History struct {
	// ByNightlyRun counts the runs in each of the latest nightly runs, by nightly run number.
	ByNightlyRun map[int]int `json:"by_nightly_run"`
	// Found is when the finding first appeared, or reappeared after a fix.
	Found time.Time `json:"found"`
	// NightlyRun is the number of the nightly run at the time of Found.
	NightlyRun int `json:"nightly_run"`
	// Revision is the version of the code at the time of Found.
	Revision string `json:"revision,omitempty"`
	// Confirmed is the latest nightly run in which the finding occurred or its example still failed.
	Confirmed int `json:"confirmed"`
	// Last is the shard's run count at the latest occurrence.
	Last int `json:"last"`
	// Gap is the largest number of runs between two occurrences.
	Gap int `json:"gap"`
	// Fixed is the reason why the finding counts as fixed, or "" if it does not.
	Fixed string `json:"fixed,omitempty"`
	// Unproven is set if that reason is not the answer of a case, but a new rule or a long absence.
	Unproven bool `json:"unproven,omitempty"`
	// Unsure is the reason why the latest nightly run could not tell whether the finding is fixed, or "".
	Unsure string `json:"unsure,omitempty"`
	// Regressed is set if the finding has returned after it was fixed.
	Regressed bool `json:"regressed,omitempty"`
	// SeenBefore is set if NightlyRun is not the latest one. Merging the shards determines it.
	SeenBefore bool `json:"-"`
}

// exampleOf returns the description of a run.
func exampleOf(s *harness.Summary) Example {
	e := Example{
		Workload:   s.Workload,
		Seed:       s.Seed,
		Title:      s.Title(),
		WallS:      s.WallS,
		Reason:     cmp.Or(s.Headline, s.Reason()),
		Kind:       s.Kind,
		Context:    s.Context(),
		Related:    s.Related(),
		Advice:     s.Advice(),
		Divergence: s.Divergence,
		Dir:        s.RunDir,
		Replay:     s.Replay,
	}
	if s.Kind == known.KindInternal && len(s.Reasons) > 0 {
		// The other reasons may merely follow from the error, and must not push out the advice.
		e.Reason = s.Reasons[0]
		e.Context = []string{harness.InternalAdvice}
	}
	return e
}

// IsFixed reports whether a nightly run has found that the failure no longer occurs.
func (f *Finding) IsFixed() bool { return f.History.Fixed != "" }

// affectsVerdict reports whether the finding is neither known, documented nor fixed.
func (f *Finding) affectsVerdict() bool { return f.Status == known.StatusNew && !f.IsFixed() }

// Outcome is like [harness.Summary.Outcome], for the runs of the finding.
func (f *Finding) Outcome() string {
	if f.Status == known.StatusNew {
		return string(f.Verdict)
	}
	return fmt.Sprintf("%s (%s)", f.Verdict, f.Status)
}

// Label returns the status of the finding, "seen before", "regression", "fixed" or "closed".
func (f *Finding) Label() string {
	switch {
	case f.IsFixed() && f.History.Unproven:
		return labelClosed
	case f.IsFixed():
		return labelFixed
	case f.Status == known.StatusNew && f.History.Regressed:
		return labelRegression
	case f.Status == known.StatusNew && f.History.SeenBefore:
		return labelSeenBefore
	}
	return string(f.Status)
}

// Findings groups runs for the console, JUnit reports, pages, Go tests and nightly runs. Each run that
// is not OK belongs to exactly one finding. The findings are in the order of their first runs.
type Findings []*Finding

// Add counts a run, and returns its finding, or nil if the run is OK. The first run of a finding
// becomes its example.
func (all *Findings) Add(s *harness.Summary) *Finding {
	if s.Verdict == checker.OK {
		return nil
	}
	cause := s.Cause()
	f, _ := all.Merge(Finding{
		Verdict: s.Verdict,
		Name:    cause.Name,
		Status:  cause.Status,
		Link:    cause.Link,
		Runs:    1,
		Example: exampleOf(s),
	})
	return f
}

// Merge adds the runs of other to the finding with the same identity, which keeps its example and
// its history. If there is no such finding, Merge appends a copy of other and sets isFirst.
func (all *Findings) Merge(other Finding) (f *Finding, isFirst bool) {
	if len(*all) >= findingsMax && all.Find(&other) == nil {
		other.Name = overflowName
		other.Link = ""
	}
	if f := all.Find(&other); f != nil {
		f.Runs += other.Runs
		return f, false
	}
	*all = append(*all, &other)
	return &other, true
}

// Find returns the finding with the verdict and the cause of other, or nil.
func (all Findings) Find(other *Finding) *Finding {
	isSame := func(f *Finding) bool {
		return f.Verdict == other.Verdict && f.Name == other.Name && f.Status == other.Status && f.Link == other.Link
	}
	if i := slices.IndexFunc(all, isSame); i >= 0 {
		return all[i]
	}
	return nil
}

// labelOrder lists the labels by their importance to the reader.
var labelOrder = []string{
	labelRegression, string(known.StatusNew), labelSeenBefore, string(known.StatusOnBase), string(known.StatusKnown),
	string(known.StatusDocumented), labelClosed, labelFixed,
}

// Sorted returns the findings in the order in which they are shown. Those that affect the verdict come
// first, the worst verdict before the others. Ties are ordered by label, and then by frequency.
func (all Findings) Sorted() Findings {
	verdictOf := func(f *Finding) checker.Verdict { return Findings{f}.Verdict() }
	return slices.SortedStableFunc(slices.Values(all), func(a, b *Finding) int {
		return cmp.Or(
			checker.CompareWorst(verdictOf(a), verdictOf(b)),
			slices.Index(labelOrder, a.Label())-slices.Index(labelOrder, b.Label()),
			b.Runs-a.Runs,
		)
	})
}

// Verdict returns the worst verdict of the findings that affect the verdict, or OK if there are none.
func (all Findings) Verdict() checker.Verdict {
	verdict := checker.OK
	for _, f := range all {
		if f.affectsVerdict() {
			verdict = checker.Worst(verdict, f.Verdict)
		}
	}
	return verdict
}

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
func (d *Searcher) PrintResults(
	r *Results, elapsed time.Duration, verdict checker.Verdict, page string, notes ...string,
) {
	d.printer().printTally(&r.Tally, elapsed, notes)
	open := d.printer().printOverview(r.Findings)
	d.printer().printVerdict(verdict)
	open.print(d.Stdout, d.Verbose)
	if len(open) > 0 {
		d.printer().printReplay(open[0].Example)
	}
	fmt.Fprintln(d.Stdout, "report:", page)
}

// printer is the part of a searcher that describes its results and its faults on the console.
type printer struct{ *Searcher }

// printer returns the printer of the searcher's results.
func (d *Searcher) printer() printer { return printer{d} }

// printTally prints what the runs have tested, and the notes.
func (d printer) printTally(t *Tally, elapsed time.Duration, notes []string) {
	w := d.Stdout
	if d.Verbose {
		d.printDetails(w, t)
	}
	fmt.Fprintln(w, t.Headline(elapsed))
	for _, line := range append(d.suite().Describe(t), notes...) {
		fmt.Fprintln(w, paragraph(line))
	}
}

// printOverview lists all findings briefly. It returns those that affect the verdict, the most
// important first.
func (d printer) printOverview(all Findings) (open Findings) {
	w := d.Stdout
	findings := all.Sorted()
	open = xslices.Filter(findings, (*Finding).affectsVerdict)
	isKnown := func(f *Finding) bool {
		return (f.Status == known.StatusKnown || f.Status == known.StatusDocumented) && !f.IsFixed()
	}
	if len(findings) > 0 && xslices.Count(findings, isKnown) == len(findings) && !d.Verbose {
		fmt.Fprintln(w, paragraph(findings.describeKnown()))
		return open
	}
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
	return open
}

// knownNamedMax bounds the findings that describeKnown names.
const knownNamedMax = 2

// describeKnown returns one line for findings that are all known or documented.
func (all Findings) describeKnown() string {
	line := "not counted: " + xslices.Join(all[:min(len(all), knownNamedMax)], ", ", func(f *Finding) string {
		return fmt.Sprintf("%s (%s, %s)", f.Name, f.Status, plural(f.Runs, "run"))
	})
	if more := len(all) - knownNamedMax; more > 0 {
		line += fmt.Sprintf(", and %d more", more)
	}
	return line
}

// printVerdict prints the line with the verdict.
func (d printer) printVerdict(verdict checker.Verdict) {
	fmt.Fprintf(d.Stdout, "verdict: %s\n", Colored(d.Stdout, verdict))
}

// shrinkExample shrinks s, which is the example of f, and returns a copy of f that describes the result.
func (d *Searcher) shrinkExample(ctx context.Context, f Finding, s *harness.Summary) Finding {
	if small := d.ShrinkAndPrint(ctx, s); small != s {
		original := f.Example
		f.Example = exampleOf(small)
		f.Example.Title = original.Title
		f.Example.Related = original.Related
		f.Example.Advice = original.Advice
		f.Example.Divergence = cmp.Or(small.Divergence, original.Divergence)
	}
	return f
}

// printEnding prints the last lines of the results: a finding with the steps of its report, the command
// that replays it, and the path of that report.
func (d printer) printEnding(f Finding) {
	f.print(d.Stdout, stepLines(f.Example.Dir), d.Verbose)
	d.printReplay(f.Example)
	d.printPage(f.Example)
}

// stepLines returns the steps of the report in a run's directory, which may be "".
func stepLines(dir string) []string {
	if dir == "" {
		return nil
	}
	page, err := harness.ReadReportData(dir)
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
		fmt.Fprintf(table, "%5d\t%s\t%s\t%s\t%s\n", f.Runs, f.Verdict, f.Label(), example, f.Name)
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

// describeFailure returns what went wrong in a run, in a sentence or two.
func describeFailure(e Example) string {
	return phrase.Clip(intervalPattern.ReplaceAllString(e.Reason, ""), headlineMax)
}

// print describes the example of a finding, whose steps may be nil.
func (f *Finding) print(w io.Writer, steps []string, verbose bool) {
	e := f.Example
	where := e.Title
	if f.Runs > 1 {
		where += " and " + plural(f.Runs-1, "more run")
	}
	fmt.Fprintf(w, "\n%s in %s:\n", Colored(w, checker.Verdict(f.Outcome())), where)
	f.PrintDescription(w, steps, verbose)
}

// PrintDescription prints the lines that follow the heading of a finding. steps may be nil.
func (f *Finding) PrintDescription(w io.Writer, steps []string, verbose bool) {
	e := f.Example
	lines := slices.Concat(wrapLines(describeFailure(e)), steps)
	// The last step is the failure, so the steps are never cut.
	kept := max(len(lines), findingLinesMax-1)
	lines = append(lines, wrapLines(f.notes(verbose)...)...)
	if verbose {
		lines = append(lines, e.Advice...)
	} else if len(lines) > kept+1 {
		lines = append(lines[:kept], fmt.Sprintf("(-v prints %d more lines)", len(lines)-kept))
	}
	for _, line := range lines {
		fmt.Fprintln(w, findingIndent+line)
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
		lines = append(lines, harness.DivergenceWarning(e.Divergence))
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

// printPage prints Example.DescribePage, unless the run has no directory.
func (d printer) printPage(e Example) {
	if e.Dir != "" {
		fmt.Fprintln(d.Stdout, e.DescribePage())
	}
}

// DescribePage returns a line with the path of the most informative file in the run's directory.
func (e Example) DescribePage() string {
	label := "report: "
	file := pageOf(e.Dir, e.Kind)
	switch file {
	case harness.CrashFile:
		label = "stacks: "
	case harness.TestLogFile:
		label = "log: "
	}
	return label + filepath.Join(e.Dir, file)
}

// pageOf returns the name of the most informative file in the directory of a run with the given
// Summary.Kind. A run whose process died has no report, but may have left its stacks or an issue.
func pageOf(dir, kind string) string {
	files := []string{harness.ReportFile, harness.CrashFile, harness.IssueFile, harness.TestLogFile}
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
