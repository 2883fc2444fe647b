package driver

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
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// retryFactor multiplies a budget that was too short, for the suggested next one.
const retryFactor = 4

// ShrinkAndPrint shrinks a failed run with the budget of -shrink, and prints the size and the steps of
// the result. It searches the point of no return, and makes the case of the failure with the same budget
// again. It returns the smaller run, or else s.
//
// It does nothing if that budget is 0 or the run has not failed. Errors are printed instead of
// returned, so that they do not hide the verdict.
func (d *Driver) ShrinkAndPrint(ctx context.Context, s *harness.Summary) *harness.Summary {
	if d.shrinkBudget == 0 || s.Verdict != checker.FAIL || ctx.Err() != nil {
		return s
	}
	w := d.Stdout
	fmt.Fprintln(w)
	d.printer().printPage(exampleOf(s)) // the user can read it meanwhile
	limit := fmt.Sprintf("%v of processor time", d.shrinkBudget)
	if s.Config.Wall {
		limit = d.shrinkBudget.String()
	}
	d.Console.Line("shrinking %s for at most %s (-shrink=0 skips this)", s.Title(), limit)
	shrinker := newShrinker(d, d.shrinkBudget)
	small, err := shrinker.run(ctx, s)
	switch {
	case errors.Is(err, harness.ErrInternal):
		fmt.Fprintf(w, "shrinking failed: %v\n%s\n", err, harness.InternalAdvice)
	case err != nil:
		fmt.Fprintf(w, "shrinking failed: %v\n", err)
	case small == s:
		fmt.Fprintf(w, "found no smaller run with the same failure in %s\n", plural(shrinker.attempts, "attempt"))
	default:
		fmt.Fprintf(w, "shrunk to %s, from %s\n", sizeOf(small), sizeOf(s))
		printSteps(w, small)
		if len(small.Conditions) > 0 {
			note := "settings that are not counted as faults, but may matter: " + strings.Join(small.Conditions, ", ")
			fmt.Fprintln(w, Wrap(note, lineWidth, 2 /* indent */))
		}
	}
	if shrinker.internalError != "" {
		fmt.Fprintf(w, "an attempt to shrink ended with an %s\n%s\n", shrinker.internalError, harness.InternalAdvice)
	}
	if err != nil {
		return s
	}
	if shrinker.timedOut && ctx.Err() == nil {
		fmt.Fprintf(w, "shrinking ran out of time after %s; add -shrink=%v to the replay command to continue\n",
			plural(shrinker.attempts, "attempt"), retryFactor*d.shrinkBudget)
	}
	if s.RunDir == "" || ctx.Err() != nil {
		return small
	}
	d.printNoReturn(ctx, small)
	switch _, err := d.verifier().makeAndSaveCase(ctx, s, small, d.shrinkBudget); {
	case err == nil:
		fmt.Fprintln(w, "case:", filepath.Join(s.RunDir, harness.CaseFile))
	case errors.Is(err, errNoCase):
		fmt.Fprintf(w, "%v; add -shrink=%v to the replay command to search longer\n", err, retryFactor*d.shrinkBudget)
	case ctx.Err() == nil:
		fmt.Fprintf(w, "making a case failed: %v\n", err)
	}
	return small
}

// timedLine is a line of printSteps.
type timedLine struct {
	at   world.Time
	text string
	// involved is set for a request of the counterexample.
	involved bool
}

// printSteps prints the steps of a shrunk run, and then its failure. Of a large run, it prints the
// lines of the plan's steps, and the last faults, actions and requests of the counterexample.
func printSteps(w io.Writer, s *harness.Summary) {
	const (
		stepsMax = 20
		// indent is the width of a step's time.
		indent = len("  10.000 s  ")
	)
	lines := disturbancesOf(s)
	requests := requestsOf(s)
	if len(lines)+len(requests) > stepsMax {
		requests = xslices.Filter(requests, func(l timedLine) bool { return l.involved })
	}
	lines = append(lines, requests...)
	byTime := func(a, b timedLine) int { return cmp.Compare(a.at, b.at) }
	slices.SortStableFunc(lines, byTime)
	lines = lines[max(0, len(lines)-stepsMax):]
	if omitted := countSteps(s) - len(lines); omitted > 0 {
		fmt.Fprintf(w, "%*s(%s omitted)\n", indent, "", plural(omitted, "step"))
	}

	lines = append(planStepsOf(s), lines...)
	slices.SortStableFunc(lines, byTime)
	for _, l := range lines {
		fmt.Fprintln(w, phrase.Clip(fmt.Sprintf("  %6.3f s  %s", l.at.Seconds(), l.text), lineWidth))
	}
	fmt.Fprintf(w, "%*s%s\n", indent, "failure  ", Wrap(describeFailure(exampleOf(s)), lineWidth-indent, indent))
}

// planStepsOf returns the line of each step of the plan that began before the failure.
func planStepsOf(s *harness.Summary) (lines []timedLine) {
	plan, _ := nemesis.ParsePlan(s.Schedule) // the run has printed it
	for _, step := range plan.Steps {
		if step.Stage == nemesis.During {
			lines = append(lines, timedLine{at: s.Times.FaultsStart, text: step.String()})
		}
	}
	for _, stage := range s.Stages {
		if stage.Step > 0 && stage.StartS <= failureTime(s).Seconds() {
			lines = append(lines, timedLine{at: secondsToTime(stage.StartS), text: plan.Steps[stage.Step-1].String()})
		}
	}
	return lines
}

// disturbancesOf returns a line for each fault and each action up to the failure.
func disturbancesOf(s *harness.Summary) (lines []timedLine) {
	for _, f := range s.Faults {
		if (f.IsFault() || f.Step > 0) && f.Skipped == "" && f.From() <= failureTime(s) {
			lines = append(lines, timedLine{at: f.From(), text: withResult(f.Title(), f.Evidence)})
		}
	}
	return lines
}

// requestsOf returns a line for each request of the clients up to the failure. Of the final reads, it
// includes only those that the violation cites.
func requestsOf(s *harness.Summary) (lines []timedLine) {
	if s.Script == nil {
		return nil
	}
	for _, l := range s.Script.Lines {
		at := s.Script.Origin.Add(l.At)
		if l.Result.Involved || (l.Phase != workloads.FinalPhase && at <= failureTime(s)) {
			request := fmt.Sprintf("c%d %s", l.Client, l.Result.Request)
			text := withResult(request, l.Result.Response)
			lines = append(lines, timedLine{at: at, text: text, involved: l.Result.Involved})
		}
	}
	return lines
}

// withResult appends a result to the description of a step, unless it is "".
func withResult(step, result string) string { return strings.TrimSuffix(step+": "+result, ": ") }

// countSteps returns the number of faults, actions and requests up to the failure of a run.
func countSteps(s *harness.Summary) int {
	if s.Script == nil {
		return len(disturbancesOf(s)) + s.Ops.All()
	}
	return len(disturbancesOf(s)) + len(requestsOf(s))
}

// sizeOf describes the size of a run, such as "40 operations of 1 client and 2 faults in 300ms, and 5
// actions". It adds the time until the failure if that is most of the run.
func sizeOf(s *harness.Summary) string {
	duration := s.Config.Duration
	if s.Config.CutAt > 0 {
		duration = min(duration, s.Config.CutAt.Sub(s.Times.FaultsStart))
	}
	text := fmt.Sprintf("%s of %s and %s in %v", plural(s.Ops.All(), "operation"),
		plural(clientsOf(s.Config), "client"), plural(s.Attempted(), "fault"), duration.Round(time.Millisecond))
	isAction := func(f world.FaultRecord) bool { return !f.IsFault() && f.Step > 0 && f.From() <= failureTime(s) }
	if actions := xslices.Count(s.Faults, isAction); actions > 0 {
		text += ", and " + plural(actions, "action")
	}
	if wait := s.Times.Failure.Sub(s.Times.FaultsEnd); s.Times.FaultsEnd > 0 && wait > max(duration, time.Second) {
		text += fmt.Sprintf(", %v before the failure", wait.Round(time.Second))
	}
	return text
}

// clientsOf returns the number of clients that make calls.
func clientsOf(c harness.Config) int {
	if c.Script == nil {
		return c.Clients
	}
	type client struct {
		workload string
		index    int
	}
	active := map[client]bool{}
	for _, l := range c.Script.Lines {
		active[client{workload: l.Workload, index: l.Client}] = true
	}
	return len(active)
}
