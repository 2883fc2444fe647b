package driver

import (
	"fmt"
	"io"
	"maps"
	"os"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
)

// printComparison prints the result of a replay and whether it agrees with the recorded run. With
// -v, the logs of the nodes come first.
func (d replayer) printComparison(c Comparison) error {
	w := d.Stdout
	s := c.Replayed
	if err := d.printLogs(s); err != nil {
		return err
	}
	var tally Tally
	tally.Add(s)
	// No single run is expected to have all families.
	maps.DeleteFunc(tally.Faults, func(_ string, n FaultCount) bool { return n.Applied == 0 })
	for _, line := range d.printer().describeTally(&tally) {
		fmt.Fprintln(w, Wrap(line, lineWidth, 2))
	}
	d.printAgreement(c)
	fmt.Fprintf(w, "verdict: %s\n", Colored(w, s.Verdict))
	var findings Findings
	findings.Add(s)
	findings.Print(w, d.Verbose)
	return nil
}

// printAgreement prints whether a replay agrees with the recorded run, and otherwise their first difference.
func (d replayer) printAgreement(c Comparison) {
	w := d.Stdout
	recorded := c.Recorded
	s := c.Replayed
	// A run without a violation has its own warning.
	if _, branches := recorded.Config.CutBranches(); len(branches) > len(s.Times.Branches) && s.Verdict == checker.FAIL {
		fmt.Fprintln(w, "the run failed before a branch began; give that branch an earlier time")
	}
	switch {
	case recorded.Branched && !c.Agree && len(s.Times.Branches) > 0:
		printBranches(w, s)
		fmt.Fprintf(w, "the recorded run, with its own future, had the verdict %s\n", recorded.Verdict)
	case recorded.TraceHash == "":
		fmt.Fprintf(w,
			"the recorded verdict was %s; there is no trace to compare, because the run used real time or "+
				"did not finish\n", recorded.Verdict)
	case c.Agree && recorded.TraceHash != s.TraceHash:
		fmt.Fprintln(w, "the histories agree: the replay has the operations, faults and verdict of the recorded run\n"+
			"The traces differ in details that clients do not observe, such as addresses or the shutdown.")
	case c.Agree:
		fmt.Fprintln(w, "the traces agree: the replay is identical to the recorded run")
	default:
		if d.inspect.debugs {
			fmt.Fprintln(w, "a session that kills the process or changes a variable makes the replay diverge")
		}
		fmt.Fprintf(w, "replay diverged: the recorded run had verdict %s and trace %s\n"+
			"The code, Go version or schedule has changed, or the simulation is not deterministic.\n",
			recorded.Verdict, recorded.TraceHash)
		if err := printDifference(w, os.DirFS(d.ReplayPath), os.DirFS(s.RunDir)); err != nil {
			fmt.Fprintf(w, "cannot find the first difference: %v\n", err)
		}
	}
}

// printBranches prints when the branches of a run have begun, and the faults that have struck since then.
func printBranches(w io.Writer, s *harness.Summary) {
	for _, began := range s.Times.Branches {
		fmt.Fprintf(w, "a branch began at %s\n", checker.Clock(began))
	}
	for _, f := range s.Faults {
		if f.Skipped == "" && f.From() >= s.Times.Branches[0] {
			line := fmt.Sprintf("  %6.3f s  %s", f.AtS, withResult(f.DelayedTitle(), f.Evidence))
			fmt.Fprintln(w, phrase.Clip(line, lineWidth))
		}
	}
}
