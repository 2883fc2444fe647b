package driver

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
	"ordeal/harness"
)

const (
	// statesListedMax is the number of states without descriptions up to which each has its own
	// line.
	statesListedMax = 12
	// headlineMax bounds the description of a failure, in characters.
	headlineMax = 4 * lineWidth
	// evidenceMax bounds a cell of a table, in characters.
	evidenceMax = 50
)

// FaultCount counts the faults of a family.
type FaultCount struct {
	// TookEffect counts the applied faults that have evidence of an effect.
	TookEffect int `json:"took_effect"`
	// Applied counts the faults that were not skipped.
	Applied int `json:"applied"`
	// Skipped counts the faults that could not be injected.
	Skipped int `json:"skipped"`
	// Example is the evidence of a fault that took effect.
	Example string `json:"example,omitempty"`
}

// Tally aggregates runs. Its size does not grow with their number. The zero value is empty.
type Tally struct {
	// Runs counts the runs by workload and verdict.
	Runs map[string]map[checker.Verdict]int `json:"runs"`
	// Ops is the sum of Summary.Ops.
	Ops harness.Ops `json:"ops"`
	// VirtualS is the total duration of the runs on their own clocks, in seconds.
	VirtualS float64 `json:"virtual_s"`
	// Faults are counted by family.
	Faults map[string]FaultCount `json:"faults"`
	// Reached is the number of runs that reached each declared state.
	Reached map[string]int `json:"reached"`
	// Coverage is the sum of Summary.Coverage.
	Coverage harness.Coverage `json:"coverage,omitzero"`
	// Explained is the sum of Summary.Explained.
	Explained map[string]int `json:"explained,omitempty"`
	// Warnings counts the runs with warnings by their topic, which is the text before the first
	// colon.
	Warnings map[string]WarningCount `json:"warnings,omitempty"`
}

// WarningCount counts the runs with a kind of warning.
type WarningCount struct {
	// Runs is the number of runs.
	Runs int `json:"runs"`
	// Example is the warning of the first such run.
	Example string `json:"example"`
}

// Add counts a run. It keeps no reference to s itself.
func (t *Tally) Add(s *harness.Summary) {
	warnings := map[string]WarningCount{}
	for _, text := range s.Warnings {
		topic, _, _ := strings.Cut(text, ":")
		warnings[topic] = WarningCount{Runs: 1, Example: text}
	}
	t.Merge(Tally{
		Runs:      map[string]map[checker.Verdict]int{s.Workload: {s.Verdict: 1}},
		Ops:       s.Ops,
		VirtualS:  s.VirtualS,
		Explained: s.Explained,
		Warnings:  warnings,
		Coverage:  s.Coverage,
	})
	for _, f := range s.Faults {
		switch {
		case f.Skipped != "":
			t.addFaults(f.Kind, FaultCount{Skipped: 1})
		case f.TookEffect:
			t.addFaults(f.Kind, FaultCount{Applied: 1, TookEffect: 1, Example: f.Evidence})
		default:
			t.addFaults(f.Kind, FaultCount{Applied: 1})
		}
	}
	for _, family := range s.Ineffective {
		t.addFaults(family, FaultCount{}) // lists it even if no schedule had it
	}
	for state, times := range s.Reached {
		// A state that was not reached still gets an entry, which marks it as declared.
		t.Reached[state] += int(min(times, 1))
	}
}

// Merge adds the runs of another tally. It allocates the maps of an empty tally, even if o is empty
// too. Examples of faults and warnings keep their first values, so the order of merges affects
// them.
func (t *Tally) Merge(o Tally) {
	if t.Runs == nil || t.Faults == nil || t.Reached == nil {
		t.Runs = map[string]map[checker.Verdict]int{}
		t.Faults = map[string]FaultCount{}
		t.Reached = map[string]int{}
	}
	for workload, counts := range o.Runs {
		if t.Runs[workload] == nil {
			t.Runs[workload] = map[checker.Verdict]int{}
		}
		for v, n := range counts {
			t.Runs[workload][v] += n
		}
	}
	t.Ops.OK += o.Ops.OK
	t.Ops.Failed += o.Ops.Failed
	t.Ops.Unknown += o.Ops.Unknown
	t.VirtualS += o.VirtualS
	t.Coverage.Merge(o.Coverage)
	for topic, n := range o.Warnings {
		if t.Warnings == nil {
			t.Warnings = map[string]WarningCount{}
		}
		sum := t.Warnings[topic]
		t.Warnings[topic] = WarningCount{Runs: sum.Runs + n.Runs, Example: cmp.Or(sum.Example, n.Example)}
	}
	for family, n := range o.Faults {
		t.addFaults(family, n)
	}
	for name, n := range o.Explained {
		if t.Explained == nil {
			t.Explained = map[string]int{}
		}
		t.Explained[name] += n
	}
	for state, runs := range o.Reached {
		t.Reached[state] += runs
	}
}

// addFaults adds n to the counts of a family, and keeps its first example.
func (t *Tally) addFaults(family string, n FaultCount) {
	c := t.Faults[family]
	c.TookEffect += n.TookEffect
	c.Applied += n.Applied
	c.Skipped += n.Skipped
	c.Example = cmp.Or(c.Example, n.Example)
	t.Faults[family] = c
}

// Count returns the number of runs with the given verdicts, or of all runs if none is given.
func (t *Tally) Count(verdicts ...checker.Verdict) (runs int) {
	for _, counts := range t.Runs {
		for v, n := range counts {
			if len(verdicts) == 0 || slices.Contains(verdicts, v) {
				runs += n
			}
		}
	}
	return runs
}

// Headline returns a line such as "12 runs in 3s: 11 OK, 1 FAIL". Verdicts without runs are
// omitted.
func (t *Tally) Headline(elapsed time.Duration) string {
	var counts []string
	for _, v := range harness.Verdicts {
		if n := t.Count(v); n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", v))
		}
	}
	line := fmt.Sprintf("%s in %v", plural(t.Count(), "run"), elapsed.Round(time.Second))
	if len(counts) > 0 {
		line += ": " + strings.Join(counts, ", ")
	}
	return line
}

// RarestStates returns the names of the declared states, ordered by the number of runs that reached
// them. The rarest comes first, and ties are ordered by name.
func (t *Tally) RarestStates() []string {
	return slices.SortedFunc(maps.Keys(t.Reached), func(a, b string) int {
		return cmp.Or(t.Reached[a]-t.Reached[b], cmp.Compare(a, b))
	})
}

// printTally prints a few lines about a series of runs. With -v, tables of faults and states come
// first.
func (d *Driver) printTally(t *Tally, elapsed time.Duration) {
	w := d.Stdout
	if d.Verbose {
		d.printTables(t)
	}
	fmt.Fprintf(w, "%s\noperations: %d ok, %d failed, %d unknown, in %.0f s of test time\n",
		t.Headline(elapsed), t.Ops.OK, t.Ops.Failed, t.Ops.Unknown, t.VirtualS)
	d.printFaults(t)
	d.printStates(t)
	if g := t.Coverage.Guards(); len(g.Blocks) > 0 {
		fmt.Fprintf(w, "guards: %d of %d refused something\n", g.Refused, len(g.Blocks))
	}
	for _, p := range t.Coverage.Packages() {
		fmt.Fprintf(w, "coverage: %6s of %4d statements in %s\n", p.Percent(), p.Statements, p.Path)
	}
	if len(t.Explained) > 0 {
		fmt.Fprintln(w, Wrap("explained: "+harness.FormatCounts(t.Explained), lineWidth, 2))
	}
	for _, topic := range slices.Sorted(maps.Keys(t.Warnings)) {
		n := t.Warnings[topic]
		fmt.Fprintln(w, Wrap("warning in "+plural(n.Runs, "run")+": "+n.Example, lineWidth, 2))
	}
}

// printTables prints a table of the fault families, and one of the states with the rarest first. It
// omits a table without rows.
func (d *Driver) printTables(t *Tally) {
	tables := tabwriter.NewWriter(d.Stdout, 0, 0, 2, ' ', 0)
	if len(t.Faults) > 0 {
		fmt.Fprintln(tables, "\nfault\ttook effect\tapplied\tskipped\tevidence")
	}
	for _, family := range slices.Sorted(maps.Keys(t.Faults)) {
		n := t.Faults[family]
		fmt.Fprintf(tables, "%s\t%d\t%d\t%d\t%s\n",
			family, n.TookEffect, n.Applied, n.Skipped, Clip(n.Example, evidenceMax))
	}

	if len(t.Reached) > 0 {
		fmt.Fprintln(tables, "\nstate\truns\tdescription")
	}
	for _, state := range t.RarestStates() {
		fmt.Fprintf(tables, "%s\t%d\t%s\n", state, t.Reached[state], Clip(d.States[state], evidenceMax))
	}
	fmt.Fprintln(tables)
	_ = tables.Flush() // terminal write errors are ignored
}

// printFaults prints how many faults took effect, and names the families of which none did.
func (d *Driver) printFaults(t *Tally) {
	var total FaultCount
	var ineffective []string
	for _, family := range slices.Sorted(maps.Keys(t.Faults)) {
		n := t.Faults[family]
		total.TookEffect += n.TookEffect
		total.Applied += n.Applied
		total.Skipped += n.Skipped
		if n.TookEffect == 0 {
			ineffective = append(ineffective, family)
		}
	}

	line := fmt.Sprintf("faults: %d of %d took effect", total.TookEffect, total.Applied)
	if total.Skipped > 0 {
		line += fmt.Sprintf(", %d more skipped", total.Skipped)
	}
	if len(ineffective) > 0 {
		listed := line + "; never: " + strings.Join(ineffective, ", ")
		// A few runs cannot have all families, so a long list matters only if the user has named them.
		if len(listed) > lineWidth && d.Nemesis == harness.DefaultNemesis {
			listed = fmt.Sprintf("%s; never: %d families (-v lists them)", line, len(ineffective))
		}
		line = listed
	}
	fmt.Fprintln(d.Stdout, Wrap(line, lineWidth, 2))
}

// printStates prints how many states and failpoints the runs have reached, and names the states
// that no run has. A few states without descriptions get one line each instead.
func (d *Driver) printStates(t *Tally) {
	w := d.Stdout
	var states, unreached []string
	var pairs, unreachedPairs []string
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
		if pair, ok := strings.CutPrefix(name, harness.InterruptionPrefix); ok {
			pairs = append(pairs, pair)
			if t.Reached[name] == 0 {
				unreachedPairs = append(unreachedPairs, pair)
			}
			continue
		}
		states = append(states, name)
		if t.Reached[name] == 0 {
			unreached = append(unreached, name)
		}
	}

	if len(d.States) > 0 || len(states) > statesListedMax {
		line := fmt.Sprintf("states: %d of %d reached", len(states)-len(unreached), len(states))
		printWithNames(w, line, "never", unreached)
	} else {
		for _, state := range states {
			fmt.Fprintf(w, "%s: %d of %s\n", state, t.Reached[state], plural(t.Count(), "run"))
		}
	}
	if len(pairs) > 0 {
		line := fmt.Sprintf("client interruptions: %d of %d reached", len(pairs)-len(unreachedPairs), len(pairs))
		printWithNames(w, line, "never", unreachedPairs)
	}
	if failpoints > 0 {
		fmt.Fprintf(w, "failpoints: %d of %d reached\n", failpointsReached, failpoints)
	}
}

// printWithNames prints a line, followed by the label and as many of the names as fit.
func printWithNames(w io.Writer, line, label string, names []string) {
	if len(names) > 0 {
		line += "; " + label + ": " + strings.Join(names, ", ")
	}
	fmt.Fprintln(w, Clip(line, lineWidth))
}
