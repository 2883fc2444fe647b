package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/internal/retired"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
)

// barWidth is the width of the progress bar, in characters.
const barWidth = 16

// ErrOutOfTime is the cause of a cancellation that leaves even an open-ended search incomplete.
var ErrOutOfTime = errors.New("the search has run out of time")

// SearchAndReport performs a search, prints and writes the results, and shrinks the first
// findings. After an error or a signal, it still reports the runs that have finished, and the verdict
// is at best INCONCLUSIVE if planned runs are missing.
func (sr *Searcher) SearchAndReport(ctx context.Context, hooks Hooks) (checker.Verdict, error) {
	release, err := sr.ClaimOut()
	if err != nil {
		return "", err
	}
	defer release()
	s := newSearch(sr, new(Results), hooks)
	s.examples = map[string]*runs.Summary{}
	err = s.run(ctx)
	runs := s.verdicts.Count()
	if err != nil && runs == 0 {
		return "", err
	}

	verdict := s.results.Findings.Verdict()
	onlyCasesPassed := s.Seeds == 0 && s.casesPassed > 0 && ctx.Err() == nil
	if runs == 0 && !onlyCasesPassed {
		verdict = checker.INCONCLUSIVE
	}
	notes := s.notes()
	junit := JUnit{Name: s.Name}
	s.suite().AddTestCases(&junit, &s.results.Tally)
	junit.AddFindings(s.results.Findings)
	if reason := s.describeGaps(); reason != "" && verdict == checker.OK {
		verdict = checker.INCONCLUSIVE
		notes = append(notes, reason)
		junit.AddError("runs", known.KindGap, reason)
	}
	// A signal is a normal way to end an open-ended search, but it leaves a fixed one incomplete.
	openEnded := s.UntilFail || s.For > 0
	isOutOfTime := errors.Is(context.Cause(ctx), ErrOutOfTime)
	cutShort := err != nil || isOutOfTime || (ctx.Err() != nil && !openEnded)
	if isOutOfTime && s.IsOpenEnded() {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
		notes = append(notes, ErrOutOfTime.Error())
		junit.AddError("runs", "unfinished", ErrOutOfTime.Error())
	} else if left := s.planned - runs; left > 0 && cutShort {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
		note := fmt.Sprintf("%d of %d runs did not finish", left, s.planned)
		notes = append(notes, note)
		junit.AddError("runs", "unfinished", note)
	} else if ctx.Err() != nil {
		notes = append(notes, "the search was interrupted")
	}

	elapsed := time.Since(s.began)
	coverageErr := s.results.Tally.Coverage.Write(s.Out)
	page, pageErr := s.writePage(verdict, elapsed, notes, isOutOfTime)
	var junitErr error
	if s.JUnit != "" {
		junit.seconds = elapsed.Seconds()
		junitErr = junit.Write(s.JUnit)
	}
	err = cmp.Or(err, coverageErr, pageErr, junitErr)
	if s.JSON && verdict != s.results.Findings.Verdict() { // no summary has the reason
		s.Console.Line("%s: %s", verdict, strings.Join(notes, "; "))
	}
	if !s.JSON {
		s.printOutcome(ctx, verdict, elapsed, notes, page, err == nil /* mayShrink */)
	}
	return verdict, err
}

// printOutcome prints the results of a search, whose page may be "". With mayShrink, it shrinks the
// most important findings.
func (s *search) printOutcome(
	ctx context.Context, verdict checker.Verdict, elapsed time.Duration, notes []string, page string, mayShrink bool,
) {
	if s.results.Tally.Coverage.Runs > 0 && s.Out != "" {
		notes = append(notes, "coverage: "+filepath.Join(s.Out, runs.CoveragePage))
	}
	s.printer().printTally(&s.results.Tally, elapsed, notes)
	explained := s.suite().PrintFindings(s.results)
	limited, cancel := s.untilDeadline(ctx)
	defer cancel()
	s.ShrinkBudget = s.affordable(s.ShrinkBudget, max(1, 2*len(explained))) // each also gets a case
	for i, f := range slices.Backward(explained) {
		if mayShrink {
			*f = s.shrinkExample(limited, *f, s.examples[f.Example.Replay])
		}
		if i == 0 {
			s.printer().printVerdict(verdict)
		}
		s.printer().printEnding(*f)
	}
	if len(explained) > 0 {
		return
	}
	s.printer().printVerdict(verdict)
	// The suggestion gives way to anything else that the reader should see, so that the results stay short.
	if s.FailingCommand != "" && verdict == checker.OK && s.isUneventful(notes) {
		fmt.Fprintln(s.Stdout, "to see a failure, plant a bug:", s.FailingCommand)
	}
	switch {
	case page != "":
		fmt.Fprintln(s.Stdout, "report:", page)
	case len(s.kept) == 1 && verdict != checker.FAIL:
		s.printer().printPage(s.kept[0].Example)
	}
}

// isUneventful reports whether the results have no notes, findings, excuses or warnings.
func (s *search) isUneventful(notes []string) bool {
	tally := &s.results.Tally
	warnings := s.printer().describeWarnings(tally)
	return len(notes) == 0 && len(s.results.Findings) == 0 && len(tally.Excused) == 0 && len(warnings) == 0
}

// notes returns lines about the cases and the unavailable faults, and one line for each -known flag.
func (s *search) notes() []string {
	lines := slices.Concat(s.caseNotes, s.printer().describeUnavailable(s.unavailable), s.rateNotes)
	for _, name := range s.KnownLabels {
		if s.matches[name] == 0 {
			lines = append(lines, "known failure: "+name+": never matched")
		} else {
			lines = append(lines, "known failure: "+name+": "+phrase.Plural(s.matches[name], "run"))
		}
	}
	for _, rule := range s.Known {
		for _, name := range append([]string{rule.Pattern}, rule.Check...) {
			if retired.IsCheck(s.Subject.Name, name) {
				lines = append(lines, fmt.Sprintf("warning: Ordeal no longer has the check %q; remove it from the "+
					"known failures", name))
			}
		}
	}
	return lines
}

// noteUnavailable keeps the fault families that were unavailable in all runs so far.
func (s *search) noteUnavailable(sum *runs.Summary) {
	if s.verdicts.Count() == 1 {
		s.unavailable = slices.Clone(sum.Unavailable)
	}
	s.unavailable = slices.DeleteFunc(s.unavailable, func(reason string) bool {
		return !slices.Contains(sum.Unavailable, reason)
	})
}

// noteKnown prints a line for the first run that each rule of a -known flag matches. With -v, it does
// so for all rules, and for the first run of a documented finding. f is the finding of the run, or nil.
//
// To bound the disk space, noteKnown removes the directory of a run that only repeats a known or
// documented failure, or exceeds KeptPerFinding, as if the run had passed. The error is that of
// the removal.
func (s *search) noteKnown(sum *runs.Summary, f *Finding) error {
	if f == nil {
		return nil
	}
	where := sum.Title()
	if sum.RunDir != "" {
		where += " (" + filepath.Join(sum.RunDir, runs.ReportFile) + ")"
	}
	isAbundant := s.KeptPerFinding > 0 && f.Runs > s.KeptPerFinding
	needed := (f.Status == known.StatusNew && !isAbundant) || filepath.Base(f.Example.Dir) == filepath.Base(sum.RunDir)
	for _, name := range sum.Failures.Rules() {
		s.matches[name]++
		if s.matches[name] > 1 {
			continue
		}
		needed = true
		if s.Verbose || slices.Contains(s.KnownLabels, name) {
			s.Console.Line("known failure: %s: first in %s", name, where)
		}
	}
	if s.Verbose && f.Status == known.StatusDocumented && f.Runs == 1 {
		s.Console.Line("documented failure: %s: first in %s", f.Name, where)
		for _, reason := range slices.Concat(f.Example.Related, f.Example.Context) {
			s.Console.Line("  %s", paragraph(phrase.Clip(reason, headlineMax)))
		}
	}

	if needed || !sum.Config.FailedOnly {
		return nil
	}
	return discardDir(sum)
}

// printSummary prints a summary if -json or -v is set. It first clears the status line, which would
// otherwise mix with the output.
func (pr printer) printSummary(s *runs.Summary) (err error) {
	if pr.JSON {
		pr.Console.Done()
		var line strings.Builder
		if err := runs.WriteJSON(&line, s); err != nil {
			return err
		}
		// In JSON, this text can only be part of a string. CI systems would take it for a command.
		_, err = io.WriteString(pr.Stdout, strings.ReplaceAll(line.String(), "##", `#\u0023`))
		return err
	}
	if pr.Verbose {
		pr.Console.Done()
		lines := []string{phrase.Printable(s.String())}
		for _, line := range s.DescribeChecks() {
			lines = append(lines, "  "+Wrap(line, LineWidth-4, 4))
		}
		_, err = fmt.Fprintln(pr.Stdout, strings.Join(lines, "\n"))
	}
	return err
}

// progress returns the status line. It has a bar and an estimate of the remaining time, unless the
// search has no fixed end. At least one run must have finished.
func (s *search) progress() string {
	elapsed := time.Since(s.began)
	headline := s.verdicts.Headline(elapsed)
	share := min(1, float64(s.verdicts.Count())/float64(s.planned))
	if s.For > 0 {
		// The search ends with its runs or its time, whichever is used up first.
		timeShare := elapsed.Seconds() / s.For.Seconds()
		if s.TestsEachWorkload {
			timeShare = min(timeShare, float64(s.verdicts.Count())/float64(len(s.Workloads())))
		}
		share = min(1, max(share, timeShare))
	} else if s.UntilFail && !s.SeedsGiven {
		return headline
	}
	bar := strings.Repeat("#", int(share*barWidth))
	left := time.Duration(float64(elapsed) * (1 - share) / share)
	return fmt.Sprintf("[%-*s] %s; %v left", barWidth, bar, headline, left.Round(time.Second))
}

// describeUnavailable returns a line for -v that counts the families which the system does not support.
// If the user has named one of them, that is a gap instead.
func (pr printer) describeUnavailable(reasons []string) []string {
	if len(reasons) == 0 || !pr.Verbose || pr.Nemesis != runs.DefaultNemesis {
		return nil
	}
	return []string{fmt.Sprintf("unavailable fault families: %d (-nemesis=list -v gives the reasons)", len(reasons))}
}
