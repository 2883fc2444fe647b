package search

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// internalErrorsMax is the number of consecutive internal errors that ends a search, because the
// remaining runs would only repeat them.
const internalErrorsMax = 25

// Results holds the outcome of any number of runs, in bounded space. The zero value is empty.
type Results struct {
	// Tally counts all runs.
	Tally Tally `json:"tally"`
	// Findings groups the runs that are not OK.
	Findings Findings `json:"findings"`
	// Gaps holds the gaps that have shown so far, and that keep no run from being OK.
	Gaps []runs.Gap `json:"gaps,omitempty"`
	// Untested describes all unaccepted gaps of a search that has ended, or is "". Unless it is "", the
	// search is not OK.
	Untested string `json:"untested,omitempty"`
}

// Hooks follow the runs of a search. With them, a Go test makes a subtest of each run and case, and a
// nightly run continues the search of an earlier process. Each may be nil. They are never called
// concurrently, except that others may be called during a function perform.
type Hooks struct {
	// IsDone reports whether an earlier search has performed the run with this workload and seed.
	IsDone func(c runs.Config) bool
	// AroundRun is Runner.Around, for the runs of seeds.
	AroundRun func(c runs.Config, perform func())
	// AroundCase is called with the name of each case, and with a function that runs it.
	AroundCase func(name string, perform func())
	// Admit reports whether a finished run should be added to the Results. An error ends the search.
	Admit func(ctx context.Context, s *runs.Summary) (bool, error)
	// OnRun is called with each run that the search counts. If the run keeps the verdict of the search
	// from being OK, finding is the name under which the results describe it. Otherwise it is "".
	OnRun func(s *runs.Summary, finding string)
	// Record is called after OnRun. f is the run's finding, or nil if the run is OK. If Record removes
	// the directory of the run, it must clear s.RunDir. An error ends the search.
	Record func(ctx context.Context, s *runs.Summary, f *Finding) error
}

// isDone calls IsDone unless that is nil.
func (h Hooks) isDone(c runs.Config) bool { return h.IsDone != nil && h.IsDone(c) }

// search is the state of the loop over seeds, which commands, Go tests and nightly runs share.
type search struct {
	*Searcher
	// results receives the runs. It may already hold those of earlier searches.
	results *Results
	hooks   Hooks
	// caseNotes has a line for each case that has not passed or, on request, for each case.
	caseNotes []string
	// casesPassed counts the cases whose failures are fixed.
	casesPassed int
	// compared counts the runs that compareWithBase has seen.
	compared int
	// baseRecords holds their failures, by known.Failure.Name.
	baseRecords map[string]*baseRecord
	// rateSamples holds the runs whose rates of events are compared with the base, and rateNotes the result.
	rateSamples []*runs.Summary
	rateNotes   []string
	// verdicts counts the runs of this search, by their verdicts alone.
	verdicts Tally
	// examples holds the summaries of the findings' first runs by their replay commands, or is nil if none will
	// be shrunk.
	examples map[string]*runs.Summary
	// matches counts the runs by the names of the rules of Config.Known that match them.
	matches map[string]int
	// unavailable has the reasons for the fault families that were unavailable in every run.
	unavailable []string
	// began is the start of the search.
	began time.Time
	// planned is the number of runs that the flags select.
	planned int
	// kept lists the first pageRunsMax runs whose directories remain.
	kept []keptRun
	// internalErrors counts the latest consecutive runs that have ended with an internal error.
	internalErrors int
}

// newSearch returns a search that has not begun.
func newSearch(sr *Searcher, results *Results, hooks Hooks) *search {
	return &search{
		Searcher:    sr,
		results:     results,
		hooks:       hooks,
		baseRecords: map[string]*baseRecord{},
		matches:     map[string]int{},
		began:       time.Now(),
		planned:     sr.plannedRuns(),
	}
}

// Search performs the runs that the flags select, and adds them to results. It returns
// notes for PrintResults. Cancellation of ctx is not an error.
func (sr *Searcher) Search(ctx context.Context, results *Results, hooks Hooks) (notes []string, err error) {
	s := newSearch(sr, results, hooks)
	err = s.run(ctx)
	results.Untested = s.describeGaps()
	return s.notes(), err
}

// run performs the cases, the runs without faults, the opening, and then the seeds. It returns the error
// that has ended the search, or nil.
func (s *search) run(ctx context.Context) error {
	defer s.Console.Done()
	// The progress within a run is shown only if runs do not overlap.
	if s.workers() == 1 || s.planned == 1 {
		s.OnProgress = func(p runs.Progress) {
			s.Console.Status(fmt.Sprintf("run %d, %.0f s: %d operations, %d faults  %s",
				s.verdicts.Count()+1, p.VirtualS, p.Ops, p.Faults, p.Fault))
		}
	}
	if s.Failed != nil && s.Failed.Ops.Ok > 0 { // without a working setup, nothing can be compared
		s.compareWithBase(ctx, s.Failed)
	}
	if s.Failed != nil && s.Failed.HasNewFailure() {
		if s.FailedEndsSearch() {
			s.planned = 1
			return s.add(ctx, s.clearestFailure(ctx))
		}
		s.planned++
		if err := s.add(ctx, s.Failed); err != nil {
			return err
		}
	}
	if ends, err := s.runCorpus(ctx); err != nil || ends || s.Seeds == 0 {
		return err
	}
	if failed, err := s.runBaseline(ctx); err != nil || failed {
		return err
	}
	if ends, err := s.runOpening(ctx); err != nil || ends {
		return err
	}
	if err := s.runSeeds(ctx); err != nil {
		return err
	}
	s.rateNotes = s.compareRates(ctx)
	return nil
}

// runSeeds performs the runs that the selector chooses.
func (s *search) runSeeds(ctx context.Context) error {
	selector := newSelector(s.Searcher, s.hooks)
	var addErr error
	configs := func(yield func(runs.Config) bool) {
		for c := range selector.configs {
			if !s.applyScreening(selector, c.Workload, s.suite().Select(c)) {
				continue
			}
			if !yield(c) {
				return
			}
		}
	}

	var last *runs.Summary
	runner := s.Runner()
	runner.Around = s.hooks.AroundRun
	err := runner.Each(ctx, configs, func(_ int, sum *runs.Summary) bool {
		var counts bool
		if counts, addErr = s.screen(selector, sum); !counts {
			return addErr == nil
		}
		s.compareWithBase(ctx, sum)
		ends := s.UntilFail && sum.HasNewFailure()
		if ends && s.workers() > 1 && s.hooks.AroundRun == nil { // a subtest must have its result before it ends
			last = sum // the other runs are canceled first, since they would delay the replay
			return false
		}
		s.sampleRates(sum)
		addErr = s.add(ctx, sum)
		return addErr == nil && !ends
	})
	if last != nil {
		addErr = s.add(ctx, last)
	}
	return cmp.Or(err, addErr)
}

// screen applies Suite.Screen to the run of a seed, and reports whether the run counts.
func (s *search) screen(selector *selector, sum *runs.Summary) (counts bool, err error) {
	screening, err := s.suite().Screen(sum, &s.results.Tally)
	if s.applyScreening(selector, sum.Workload, screening) {
		return err == nil, err
	}
	removeErr := discardDir(sum)
	return false, cmp.Or(err, removeErr, s.printer().printSummary(sum))
}

// applyScreening updates the planned runs, and reports whether the screened run counts.
func (s *search) applyScreening(selector *selector, workload string, screening Screening) (counts bool) {
	if screening.Retire {
		s.planned -= selector.retire(workload)
	}
	if screening.Omit {
		s.planned--
	}
	return !screening.Omit
}

// add counts, records and prints a finished run. It does all of that even after an
// error, and returns the first one.
func (s *search) add(ctx context.Context, sum *runs.Summary) error {
	if s.hooks.Admit != nil {
		if isAdmitted, err := s.hooks.Admit(ctx, sum); !isAdmitted {
			return err
		}
	}
	s.results.Tally.Add(sum)
	s.verdicts.Add(&runs.Summary{Verdict: sum.Verdict, Failures: sum.Failures})
	s.noteUnavailable(sum)
	if sum.HasOnlyKnownFailures() {
		s.addGaps(sum.Gaps...)
	}
	f := s.results.Findings.Add(sum)
	findErr := s.noteRunsToFind(sum, f)
	if f != nil && f.Runs == 1 {
		s.SetExample(ctx, f, sum)
		if s.examples != nil {
			s.examples[f.Example.Replay] = sum
		}
	}

	if s.hooks.OnRun != nil {
		finding := ""
		if f != nil && f.affectsVerdict() {
			finding = f.Name
		}
		s.hooks.OnRun(sum, finding)
	}
	var recordErr error
	if s.hooks.Record != nil {
		recordErr = s.hooks.Record(ctx, sum, f)
	}
	knownErr := s.noteKnown(sum, f)
	if sum.RunDir != "" {
		s.keep(sum)
	}
	printErr := s.printer().printSummary(sum)
	s.Console.Status(s.progress())
	return cmp.Or(findErr, recordErr, knownErr, printErr, s.countInternalErrors(sum))
}

// noteRunsToFind sets and saves Summary.RunsToFind of a run that has been counted. f is its finding.
func (s *search) noteRunsToFind(sum *runs.Summary, f *Finding) error {
	if !sum.HasNewFailure() || sum.RunDir == "" {
		return nil
	}
	sum.RunsToFind = max(1, s.verdicts.Count()/f.Runs)
	return runs.WriteSummary(sum.RunDir, sum)
}

// SetExample makes a run the example of its finding. It first replays a new failure, to check that
// the failure repeats. An error is printed instead of returned, so that it does not end a search.
func (sr *Searcher) SetExample(ctx context.Context, f *Finding, sum *runs.Summary) {
	sr.explain(ctx, sum)
	if sum.HasNewFailure() {
		if err := sr.checkReplay(ctx, sum); err != nil {
			sr.Console.Line("ordeal: replay %s: %v", sum.Title(), err)
		}
	}
	f.Example = exampleOf(sum)
}

// explain calls Suite.Explain if a run has a new failure, and prints any error.
func (sr *Searcher) explain(ctx context.Context, sum *runs.Summary) {
	if !sum.HasNewFailure() {
		return
	}
	defer sr.Console.Done()
	if err := sr.suite().Explain(ctx, sum); err != nil && ctx.Err() == nil {
		sr.Console.Line("ordeal: explain %s: %v", sum.Title(), err)
	}
}

// countInternalErrors returns an error if sum is the last of internalErrorsMax consecutive runs that
// have ended with an internal error.
func (s *search) countInternalErrors(sum *runs.Summary) error {
	if sum.Kind != known.KindInternal {
		s.internalErrors = 0
		return nil
	}
	s.internalErrors++
	if s.internalErrors < internalErrorsMax {
		return nil
	}
	return fmt.Errorf("the search ends, because %d consecutive runs had an %w", s.internalErrors, runs.ErrInternal)
}
