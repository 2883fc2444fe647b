package search

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"ordeal/checker"
	"ordeal/harness/cases"
	"ordeal/harness/runs"
)

// Comparison is the output of a replay with -json.
type Comparison struct {
	// Recorded is the summary that was read from the directory.
	Recorded *runs.Summary `json:"recorded"`
	// Replayed is the summary of the last attempt to repeat the run. With an Answer, it is Answer.Run.
	Replayed *runs.Summary `json:"replayed"`
	// Agree reports whether the trace hashes are equal, or else whether Replayed reproduces the history
	// and the failure. If the recorded run has no trace, because it ran in real time or its process
	// died, Agree reports whether the verdicts are equal.
	Agree bool `json:"agree"`
	// Answer is nil unless the recorded run has failed, and was not repeated exactly.
	Answer *cases.Answer `json:"answer,omitempty"`
}

// reportReplay prints how the run s compares with the recorded one, and shrinks s if -shrink is set.
func (rp *Replayer) reportReplay(ctx context.Context, s *runs.Summary) (checker.Verdict, error) {
	rp.explain(ctx, s)
	result, verdict := rp.compare(s)
	if result.Agree && !rp.Wall && !runs.Exists(filepath.Join(rp.ReplayPath, runs.MessagesFile)) {
		if err := runs.AdoptInspection(s, rp.ReplayPath, s.RunDir); err != nil {
			return "", err
		}
	}
	if rp.JSON {
		return verdict, runs.WriteJSON(rp.Stdout, result)
	}
	if err := rp.printComparison(result); err != nil {
		return "", err
	}

	f := new(Findings).Add(s)
	if f == nil {
		rp.printer().printVerdict(s.Verdict)
		rp.printer().printPage(exampleOf(s))
		return verdict, nil
	}
	f.Example.Replay = rp.ReplayCommand(rp.ReplayPath) // not a replay of the replay
	isSameRun := result.Agree && rp.recorded.TraceHash != "" && !rp.recorded.Edited
	if isSameRun && runs.Exists(filepath.Join(rp.ReplayPath, runs.ReportFile)) {
		// Only the recorded report knows what shrinking has shown, and a debugger uses its steps.
		f.Example.Dir = rp.ReplayPath
	}
	s.RunDir = rp.ReplayPath // store the shrunk run under the recorded one
	shrunk := rp.shrinkExample(ctx, *f, s)
	rp.printer().printVerdict(checker.Verdict(s.Outcome()))
	rp.printer().printEnding(shrunk)
	return verdict, nil
}

// compare compares the run s with the recorded one. The verdict is that of s, or INCONCLUSIVE if it has diverged.
func (rp *Replayer) compare(s *runs.Summary) (Comparison, checker.Verdict) {
	recorded := rp.recorded
	result := Comparison{Recorded: recorded, Replayed: s}
	result.Agree = recorded.TraceHash == s.TraceHash || s.Reproduces(recorded)
	if recorded.TraceHash == "" {
		result.Agree = recorded.Verdict == s.Verdict
	} else if !result.Agree {
		return result, checker.INCONCLUSIVE
	}
	return result, s.Verdict
}

// reportAnswer prints an answer and its run, and shrinks that run if -shrink is set.
func (rp *Replayer) reportAnswer(ctx context.Context, a cases.Answer) (checker.Verdict, error) {
	verdict := a.Outcome.Verdict()
	if rp.JSON {
		return verdict, runs.WriteJSON(rp.Stdout, Comparison{Recorded: rp.recorded, Replayed: a.Run, Answer: &a})
	}
	if len(a.Changed) > 0 {
		fmt.Fprintln(rp.Stdout, paragraph("changed since the failure: "+strings.Join(a.Changed, ", ")))
	}
	fmt.Fprintln(rp.Stdout, paragraph(a.String()))
	if a.Run == nil {
		return verdict, nil
	}
	rp.explain(ctx, a.Run)
	if a.Run.HasNewFailure() && a.Run.RunDir != "" {
		a.Run.Config.Out = a.Run.RunDir
		if err := rp.checkReplay(ctx, a.Run); err != nil { // it adds the messages
			return "", err
		}
	}
	if err := rp.printLogs(a.Run); err != nil {
		return "", err
	}
	if f := new(Findings).Add(a.Run); f != nil {
		rp.printer().printEnding(rp.shrinkExample(ctx, *f, a.Run))
	} else {
		rp.printer().printReplay(exampleOf(a.Run))
		rp.printer().printPage(exampleOf(a.Run))
	}
	if a.Outcome == cases.StillFails && rp.recordedCase == nil && rp.ShrinkBudget > 0 {
		return verdict, copyCase(a.Run.RunDir, lineageOf(rp.ReplayPath)...) // the next replay removes the new run
	}
	return verdict, nil
}

// printLogs prints the logs of a run's nodes if -v is set.
func (rp *Replayer) printLogs(s *runs.Summary) error {
	if !rp.Verbose {
		return nil
	}
	lines, err := runs.ReadLogs(os.DirFS(s.RunDir))
	for _, line := range lines {
		fmt.Fprintln(rp.Stdout, line)
	}
	return err
}

// printComparison prints the result of a replay and whether it agrees with the recorded run. With
// -v, the logs of the nodes come first.
func (rp *Replayer) printComparison(c Comparison) error {
	w := rp.Stdout
	s := c.Replayed
	if err := rp.printLogs(s); err != nil {
		return err
	}
	var tally Tally
	tally.Add(s)
	// No single run is expected to have all families.
	maps.DeleteFunc(tally.Faults, func(_ string, n FaultCount) bool { return n.Applied == 0 })
	for _, line := range rp.suite().Describe(&tally) {
		fmt.Fprintln(w, paragraph(line))
	}
	rp.printAgreement(c)
	return nil
}

// explainDivergence returns a sentence about what is known to differ from the recorded run.
func (rp *Replayer) explainDivergence() string {
	switch {
	case rp.recorded.Edited:
		return "The schedule has been edited."
	case len(rp.overrides) > 0:
		return "These flags differ from the recorded ones: -" + strings.Join(rp.overrides, ", -") + "."
	case len(rp.recorded.Build.Files) == 0:
		return "The run has not recorded its build. The code, Ordeal or Go may have changed since."
	case rp.verifier().hasChanged(rp.recorded):
		return "The build differs from the recorded one, in its source, Ordeal, the compilers or their settings."
	}
	return "The build is the same, so the run depends on something else, such as a file outside of its " +
		"directory, the user's permissions, the processor or the version of Ordeal."
}

// printAgreement prints whether a replay agrees with the recorded run, and otherwise their first difference.
func (rp *Replayer) printAgreement(c Comparison) {
	w := rp.Stdout
	recorded := c.Recorded
	s := c.Replayed
	switch {
	case recorded.TraceHash == "":
		fmt.Fprintf(w,
			"the recorded verdict was %s; there is no trace to compare, because the run used real time or "+
				"did not finish\n", recorded.Verdict)
	case c.Agree && recorded.TraceHash != s.TraceHash:
		fmt.Fprintln(w, "the histories agree: the replay has the operations, faults and verdict of the recorded run\n"+
			paragraph("The traces differ in details that clients do not observe, such as addresses or the shutdown"+
				firstDifferentTurn(rp.ReplayPath, s.RunDir)+"."))
	case c.Agree:
		fmt.Fprintln(w, "the traces agree: the replay is identical to the recorded run")
	default:
		if rp.inspect.Debugs {
			fmt.Fprintln(w, "a session that kills the process or changes a variable makes the replay diverge")
		}
		fmt.Fprintln(w, paragraph(fmt.Sprintf("replay diverged: the recorded run had verdict %s and trace %s%s",
			recorded.Verdict, recorded.TraceHash, firstDifferentTurn(rp.ReplayPath, s.RunDir))))
		fmt.Fprintln(w, paragraph(rp.explainDivergence()))
		if err := printDifference(w, os.DirFS(rp.ReplayPath), os.DirFS(s.RunDir)); err != nil {
			fmt.Fprintf(w, "cannot find the first difference: %v\n", err)
		}
	}
}
