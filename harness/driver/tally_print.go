package driver

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
)

const (
	// statesListedMax is the number of states without descriptions up to which each has its own
	// line.
	statesListedMax = 12
	// evidenceMax bounds a cell of a table, in characters.
	evidenceMax = 50
	// Heavy faults now and then make a system unavailable for most of a run. Such runs weaken a
	// search only if they are at least one in outageOdds.
	outageOdds = 20
)

// changeKinds lists the keys of Tally.Changes in the order in which they are printed.
var changeKinds = []string{harness.LeaderTransfer, harness.ConfChange, harness.Split, harness.Merge, harness.Move}

// describeTally returns the lines that state what the runs have tested, followed by the warnings.
func (d printer) describeTally(t *Tally) (lines []string) {
	if system := strings.TrimSuffix(t.System.String(), " (devel)"); system != "" {
		lines = append(lines, "system: "+system)
	}
	if len(t.Runs) > 0 {
		lines = append(lines, "workloads: "+strings.Join(slices.Sorted(maps.Keys(t.Runs)), ", "))
	}
	lines = append(lines,
		fmt.Sprintf("operations: %d ok, %d failed, %d unknown", t.Ops.OK, t.Ops.Failed, t.Ops.Unknown),
		d.describeFaults(t))

	var changes []string
	for _, kind := range changeKinds {
		if n, possible := t.Changes[kind]; possible {
			text := plural(n+t.Unobserved[kind], kind)
			if t.Unobserved[kind] > 0 {
				text = fmt.Sprintf("%d of %s", n, text)
			}
			changes = append(changes, text)
		}
	}
	if len(changes) > 0 {
		lines = append(lines, "observed by clients: "+strings.Join(changes, ", "))
	}
	if t.Outage.Length > 0 {
		line := fmt.Sprintf("longest outage: %.1f s (%s)", t.Outage.Length.Seconds(), t.Outage.Run)
		if o := t.MajorityOutage; o.Length > 0 {
			line += fmt.Sprintf("; with a healthy majority: %.1f s (%s)", o.Length.Seconds(), o.Run)
		}
		lines = append(lines, line)
	}

	for _, p := range t.Coverage.Packages() {
		lines = append(lines, fmt.Sprintf("coverage: %s of %d statements in %s", p.Percent(), p.Statements, p.Path))
	}
	for _, topic := range slices.Sorted(maps.Keys(t.Warnings)) {
		n := t.Warnings[topic]
		if isRare := n.Runs*outageOdds < t.Count(); isRare && topic == checker.MostFailed && !d.Verbose {
			continue
		}
		lines = append(lines, "warning in "+plural(n.Runs, "run")+": "+n.Example)
	}
	return lines
}

// describeFaults returns a line with the number of faults that took effect, and with the families of
// which none did.
func (d printer) describeFaults(t *Tally) string {
	var total FaultCount
	var ineffective []string
	for _, family := range slices.Sorted(maps.Keys(t.Faults)) {
		n := t.Faults[family]
		total.TookEffect += n.TookEffect
		total.Applied += n.Applied
		if n.TookEffect == 0 {
			ineffective = append(ineffective, family)
		}
	}
	if len(t.Faults) == 0 {
		return "faults: none"
	}

	line := fmt.Sprintf("faults: %d of %d took effect", total.TookEffect, total.Applied)
	if len(ineffective) == 0 {
		return line
	}
	listed := line + "; no effect from " + strings.Join(ineffective, ", ")
	// A few runs cannot have all families, so a long list matters only if the user has named them.
	if len(listed) > LineWidth && d.Nemesis == harness.DefaultNemesis {
		return fmt.Sprintf("%s; no effect from %d of %d fault families (-v lists them)",
			line, len(ineffective), len(t.Faults))
	}
	return listed
}

// printDetails prints what only -v shows of a series of runs.
func (d printer) printDetails(w io.Writer, t *Tally) {
	d.printTables(w, t)
	fmt.Fprintf(w, "test time: %.0f s\n", t.VirtualS)
	d.printStates(w, t)
	if g := t.Coverage.Guards(); len(g.Blocks) > 0 {
		fmt.Fprintf(w, "guards: %d of %d refused something\n", g.Refused, len(g.Blocks))
	}
	if len(t.Explained) > 0 {
		fmt.Fprintln(w, Wrap("explained: "+harness.FormatCounts(t.Explained), LineWidth, 2))
	}
}

// printTables prints a table of the fault families, and one of the states with the rarest first. It
// omits a table without rows.
func (d printer) printTables(w io.Writer, t *Tally) {
	tables := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(t.Faults) > 0 {
		fmt.Fprintln(tables, "\nfault\ttook effect\tapplied\tskipped\tevidence")
	}
	for _, family := range slices.Sorted(maps.Keys(t.Faults)) {
		n := t.Faults[family]
		fmt.Fprintf(tables, "%s\t%d\t%d\t%d\t%s\n",
			family, n.TookEffect, n.Applied, n.Skipped, phrase.Clip(n.Example, evidenceMax))
	}

	if len(t.Reached) > 0 {
		fmt.Fprintln(tables, "\nstate\truns\tdescription")
	}
	for _, state := range t.RarestStates() {
		fmt.Fprintf(tables, "%s\t%d\t%s\n", state, t.Reached[state], phrase.Clip(d.States[state], evidenceMax))
	}
	fmt.Fprintln(tables)
	_ = tables.Flush() // terminal write errors are ignored
}

// printStates prints how many states and failpoints the runs have reached, and names the states
// that no run has. A few states without descriptions get one line each instead.
func (d printer) printStates(w io.Writer, t *Tally) {
	var states, unreached []string
	var failpoints, failpointsReached int
	for _, name := range slices.Sorted(maps.Keys(t.Reached)) {
		// Failpoints are counted like states, but get a line of their own.
		if strings.HasPrefix(name, harness.FailpointPrefix) {
			failpoints++
			if t.Reached[name] > 0 {
				failpointsReached++
			}
			continue
		}
		if strings.Contains(name, harness.SituationSeparator) {
			continue
		}
		states = append(states, name)
		if t.Reached[name] == 0 {
			unreached = append(unreached, name)
		}
	}

	if len(d.States) > 0 || len(states) > statesListedMax {
		printReached(w, "states", len(states), unreached)
	} else {
		for _, state := range states {
			fmt.Fprintf(w, "%s: %d of %s\n", state, t.Reached[state], plural(t.Count(), "run"))
		}
	}
	printSituations(w, t)
	if failpoints > 0 {
		fmt.Fprintf(w, "failpoints: %d of %d reached\n", failpointsReached, failpoints)
	}
}

// printSituations prints a line for each group of situations, which names those that no run reached.
func printSituations(w io.Writer, t *Tally) {
	total := map[string]int{}
	unreached := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(t.Reached)) {
		group, situation, ok := strings.Cut(name, harness.SituationSeparator)
		if !ok {
			continue
		}
		total[group]++
		if t.Reached[name] == 0 {
			unreached[group] = append(unreached[group], situation)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(total)) {
		printReached(w, group, total[group], unreached[group])
	}
}

// printReached prints how many members of a group were reached, and names as many others as fit.
func printReached(w io.Writer, group string, total int, unreached []string) {
	line := fmt.Sprintf("%s: %d of %d reached", group, total-len(unreached), total)
	if len(unreached) > 0 {
		line += "; never: " + strings.Join(unreached, ", ")
	}
	fmt.Fprintln(w, phrase.Clip(line, LineWidth))
}
