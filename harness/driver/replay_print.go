package driver

import (
	"fmt"
	"maps"
	"os"
)

// printComparison prints the result of a replay and whether it agrees with the recorded run. With
// -v, the logs of the nodes come first.
func (d *Replayer) printComparison(c Comparison) error {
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
		fmt.Fprintln(w, Wrap(line, LineWidth, 2))
	}
	d.printAgreement(c)
	fmt.Fprintf(w, "verdict: %s\n", Colored(w, s.Verdict))
	var findings Findings
	findings.Add(s)
	findings.Print(w, d.Verbose)
	return nil
}

// printAgreement prints whether a replay agrees with the recorded run, and otherwise their first difference.
func (d *Replayer) printAgreement(c Comparison) {
	w := d.Stdout
	recorded := c.Recorded
	s := c.Replayed
	switch {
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
		if d.inspect.Debugs {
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
