package search

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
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

// Describe implements Suite. The warnings come last.
func (pr printer) Describe(t *Tally) (lines []string) {
	lines = append(t.Describe(), pr.describeIneffective(t)...)
	if o := t.Outage; o.Length > 0 {
		const precision = 100 * time.Millisecond
		roundedUp := (o.Length + precision - 1).Truncate(precision)
		line := fmt.Sprintf("longest outage of a healthy majority: %.1f s (%s)", roundedUp.Seconds(), o.Run)
		lines = append(lines, line)
	}
	if len(t.Excused) > 0 {
		lines = append(lines, pr.describeExcuses(t.Excused))
	}

	for _, p := range t.Coverage.Packages() {
		lines = append(lines, fmt.Sprintf("coverage: %s of %d statements in %s", p.Percent(), p.Statements, p.Path))
	}
	return append(lines, pr.describeWarnings(t)...)
}

// describeWarnings returns a line for each kind of warning.
func (pr printer) describeWarnings(t *Tally) (lines []string) {
	if t.LeaderChanges != nil && *t.LeaderChanges == 0 && t.Count(checker.OK) > 1 {
		lines = append(lines, "warning: no run saw a change of leader, so failover was not tested")
	}
	for _, topic := range slices.Sorted(maps.Keys(t.Warnings)) {
		n := t.Warnings[topic]
		if isRare := n.Runs*outageOdds < t.Count(); isRare && topic == availability.MostFailed && !pr.Verbose {
			continue
		}
		lines = append(lines, "warning in "+phrase.Plural(n.Runs, "run")+": "+n.Example)
	}
	return lines
}

// describeExcuses returns a line with the counts of the excuses. Without -v, it omits the rarest reasons
// until the line fits.
func (pr printer) describeExcuses(counts map[string]int) string {
	rarestFirst := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[a], counts[b]), cmp.Compare(a, b))
	})
	shown, omitted := maps.Clone(counts), 0
	line := "excused: " + runs.FormatCounts(shown)
	for _, reason := range rarestFirst[:len(counts)-1] {
		if pr.Verbose || len(line) <= LineWidth {
			break
		}
		omitted += counts[reason]
		delete(shown, reason)
		line = fmt.Sprintf("excused: %s, and %d more (-v lists them)", runs.FormatCounts(shown), omitted)
	}
	return line
}

// describeIneffective returns a line with the families of which no fault took effect, if there are any. A
// few runs cannot have all families, so this needs -v unless the user has chosen the faults.
func (pr printer) describeIneffective(t *Tally) []string {
	tookEffect := func(family string) bool { return t.Faults[family].TookEffect > 0 }
	ineffective := slices.DeleteFunc(slices.Sorted(maps.Keys(t.Faults)), tookEffect)
	areChosen := pr.Nemesis != runs.DefaultNemesis || pr.Schedule != ""
	if len(ineffective) == 0 || (!areChosen && !pr.Verbose) {
		return nil
	}
	return []string{"no effect from " + strings.Join(ineffective, ", ")}
}

// describeObserved describes how many of the changes the clients have observed, or returns "".
func describeObserved(t *Tally) string {
	return xslices.Join(t.ChangeCounts(), ", ", func(all report.Count) string {
		if observed := t.Changes[world.ChangeKind(all.One)]; observed < all.N {
			return fmt.Sprintf("%d of %v", observed, all)
		}
		return all.String()
	})
}

// printDetails prints what only -v shows of a series of runs.
func (pr printer) printDetails(w io.Writer, t *Tally) {
	pr.printTables(w, t)
	fmt.Fprintf(w, "test time: %.0f s\n", t.VirtualS)
	if observed := describeObserved(t); observed != "" {
		fmt.Fprintln(w, paragraph("observed by clients: "+observed))
	}
	if t.LeaderChanges != nil {
		fmt.Fprintf(w, "changes of leader: %d\n", *t.LeaderChanges)
	}
	pr.printStates(w, t)
}

// printTables prints a table of the fault families, and one of the states with the rarest first. It
// omits a table without rows.
func (pr printer) printTables(w io.Writer, t *Tally) {
	tables := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(t.Faults) > 0 {
		fmt.Fprintln(tables, "\nfault\ttook effect\tapplied\tskipped\tevidence")
	}
	for _, family := range slices.Sorted(maps.Keys(t.Faults)) {
		n := t.Faults[family]
		fmt.Fprintf(tables, "%s\t%d\t%d\t%d\t%s\n",
			family, n.TookEffect, n.Applied, n.Skipped, phrase.Printable(phrase.Clip(n.Example, evidenceMax)))
	}

	if len(t.Reached) > 0 {
		fmt.Fprintln(tables, "\nstate\truns\tdescription")
	}
	for _, state := range t.RarestStates() {
		fmt.Fprintf(tables, "%s\t%d\t%s\n", state, t.Reached[state], phrase.Clip(pr.States[state], evidenceMax))
	}
	fmt.Fprintln(tables)
	_ = tables.Flush() // terminal write errors are ignored
}

// printStates prints how many states and failpoints the runs have reached, and names the states
// that no run has. A few states without descriptions get one line each instead.
func (pr printer) printStates(w io.Writer, t *Tally) {
	var states, unreached []string
	var failpoints, failpointsReached int
	for _, name := range slices.Sorted(maps.Keys(t.Reached)) {
		// Failpoints are counted like states, but get a line of their own.
		if strings.HasPrefix(name, runs.FailpointPrefix) {
			failpoints++
			if t.Reached[name] > 0 {
				failpointsReached++
			}
			continue
		}
		states = append(states, name)
		if t.Reached[name] == 0 {
			unreached = append(unreached, name)
		}
	}

	if len(pr.States) > 0 || len(states) > statesListedMax {
		line := fmt.Sprintf("states: %d of %d reached", len(states)-len(unreached), len(states))
		if len(unreached) > 0 {
			line += "; never: " + strings.Join(unreached, ", ")
		}
		fmt.Fprintln(w, phrase.Clip(line, LineWidth))
	} else {
		for _, state := range states {
			fmt.Fprintf(w, "%s: %d of %s\n", state, t.Reached[state], phrase.Plural(t.Count(), "run"))
		}
	}
	if failpoints > 0 {
		fmt.Fprintf(w, "failpoints: %d of %d reached\n", failpointsReached, failpoints)
	}
}
