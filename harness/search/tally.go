package search

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
)

// FaultCount counts the faults of a family.
type FaultCount struct {
	// TookEffect counts the applied faults that have evidence of an effect.
	TookEffect int `json:"took_effect"`
	// Applied counts the faults that were neither skipped nor rejected requests.
	Applied int `json:"applied"`
	// Skipped counts the faults that could not be injected.
	Skipped int `json:"skipped"`
	// Example is the evidence of a fault that took effect.
	Example string `json:"example,omitempty"`
}

// Tally aggregates runs. Its size does not grow with their number. The zero value is empty.
type Tally struct {
	// System is the system of the latest run that has named one.
	System runs.Subject `json:"system,omitzero"`
	// Simulated is set if any run has used simulated time.
	Simulated bool `json:"simulated,omitempty"`
	// Runs counts the runs by workload and verdict.
	Runs map[string]map[checker.Verdict]int `json:"runs"`
	// Known counts, by workload, those of the failed runs that have only known or documented failures.
	Known map[string]int `json:"known,omitempty"`
	// Checked counts what the runs have checked.
	Checked checkTally `json:"checked,omitzero"`
	// Ops is the sum of Summary.Ops.
	Ops checker.Counts `json:"ops"`
	// VirtualS is the total duration of the runs on their own clocks, in seconds.
	VirtualS float64 `json:"virtual_s"`
	// Faults are counted by family.
	Faults map[string]FaultCount `json:"faults"`
	// UnderLoad is the sum of Summary.UnderLoad.
	runs.UnderLoad
	// Outage is the longest of Summary.Outage.
	Outage LongestOutage `json:"majority_outage,omitzero"`
	// Reached is the number of runs that reached each declared state.
	Reached map[string]int `json:"reached"`
	// Coverage is the sum of Summary.Coverage.
	Coverage runs.Coverage `json:"coverage,omitzero"`
	// Excused is the sum of Summary.Excused.
	Excused map[string]int `json:"excused,omitempty"`
	// Warnings counts the runs with warnings by their topic, which is the text before the first
	// colon.
	Warnings map[string]WarningCount `json:"warnings,omitempty"`
}

// LongestOutage is the longest outage of some runs.
type LongestOutage struct {
	// Length is 0 if they have had none.
	Length time.Duration `json:"length_ns"`
	// Run is the title of its run.
	Run string `json:"run"`
}

// longer returns the longer of two outages. Of equal ones, it chooses by the title, so that the order of
// the runs does not matter.
func (o LongestOutage) longer(other LongestOutage) LongestOutage {
	if other.Length > 0 && cmp.Or(cmp.Compare(other.Length, o.Length), cmp.Compare(o.Run, other.Run)) > 0 {
		return other
	}
	return o
}

// WarningCount counts the runs with a kind of warning.
type WarningCount struct {
	// Runs is the number of runs.
	Runs int `json:"runs"`
	// Example is the warning of the first such run, followed by the title of that run.
	Example string `json:"example"`
}

// Add counts a run. It keeps no reference to s itself.
func (t *Tally) Add(s *runs.Summary) {
	warnings := map[string]WarningCount{}
	for _, text := range s.Warnings {
		topic, _, _ := strings.Cut(text, ":")
		warnings[topic] = WarningCount{Runs: 1, Example: text + " (" + s.Title() + ")"}
	}
	t.Merge(Tally{
		System:    s.System,
		Simulated: s.TraceHash != "",
		UnderLoad: s.UnderLoad,
		Runs:      map[string]map[checker.Verdict]int{s.Workload: {s.Verdict: 1}},
		Ops:       s.Ops,
		VirtualS:  s.VirtualS,
		Excused:   s.Excused,
		Warnings:  warnings,
		Coverage:  s.Coverage,
		Checked:   checksOf(s),
		Outage:    LongestOutage{Length: s.Outage.Length(), Run: s.Title()},
	})
	if s.HasOnlyKnownFailures() {
		t.Known = runs.AddCounts(t.Known, map[string]int{s.Workload: 1})
	}
	selection, _ := nemesis.ParseSelection(s.Config.Nemesis) // without one, faults count by family
	for _, f := range s.Faults {
		name := selection.NameFor(cmp.Or(f.Variant, f.Kind))
		switch {
		case !f.IsFault():
		case f.Skipped != "":
			t.addFaults(name, FaultCount{Skipped: 1})
		case !f.WasAttempted():
		case !f.HasSource(): // its evidence is a mere response
			t.addFaults(name, FaultCount{Applied: 1, TookEffect: 1})
		case f.TookEffect:
			t.addFaults(name, FaultCount{Applied: 1, TookEffect: 1, Example: f.Evidence})
		default:
			t.addFaults(name, FaultCount{Applied: 1})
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
		t.Runs[workload] = runs.AddCounts(t.Runs[workload], counts)
	}
	t.System = cmp.Or(o.System, t.System)
	t.Simulated = t.Simulated || o.Simulated
	t.Known = runs.AddCounts(t.Known, o.Known)
	t.Checked.merge(o.Checked)
	t.UnderLoad.Add(o.UnderLoad)
	t.Excused = runs.AddCounts(t.Excused, o.Excused)
	t.Outage = t.Outage.longer(o.Outage)
	t.Ops.Ok += o.Ops.Ok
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
	t.Reached = runs.AddCounts(t.Reached, o.Reached)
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

// CountNew returns the number of runs with a verdict, without those of Known. The workload "" stands for all.
func (t *Tally) CountNew(v checker.Verdict, workload string) int {
	runs, known := t.Runs[workload][v], t.Known[workload]
	if workload == "" {
		runs, known = t.Count(v), t.CountKnown()
	}
	if v == checker.FAIL {
		return runs - known
	}
	return runs
}

// CountKnown returns the number of runs that have only known or documented failures.
func (t *Tally) CountKnown() (runs int) {
	for _, n := range t.Known {
		runs += n
	}
	return runs
}

// Headline returns a line such as "12 runs in 3s: 9 OK, 1 FAIL, 2 with known failures". Verdicts without
// runs are omitted.
func (t *Tally) Headline(elapsed time.Duration) string {
	var counts []string
	for _, v := range runs.Verdicts {
		if n := t.CountNew(v, ""); n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", v))
		}
	}
	if n := t.CountKnown(); n > 0 {
		counts = append(counts, fmt.Sprint(n, " with known failures"))
	}
	line := fmt.Sprintf("%s in %v", phrase.Plural(t.Count(), "run"), elapsed.Round(time.Second))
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
