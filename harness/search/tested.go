package search

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// The lines of this file tell a reader who does not know Ordeal what was done to a system, and what was
// checked. They count only what has happened: a fault without effect and a check that did not run are
// left out.

// familiesNamedMax bounds the families that are named as examples of the other faults.
const familiesNamedMax = 3

// Describe returns the lines that state what the runs have done and checked. The terminal and the pages of
// searches and nightly runs all show them.
func (t *Tally) Describe() []string {
	names := slices.Sorted(maps.Keys(t.Runs))
	if len(names) == 0 {
		return nil
	}
	lines := []string{t.describeSubject(names)}
	if t.Ops.All() > 0 || slices.ContainsFunc(names, hasClients) {
		lines = append(lines, t.describeOperations(), t.describeFaults())
		if changes := t.ChangeCounts(); len(changes) > 0 {
			lines = append(lines, "changes under load: "+xslices.Join(changes, ", ", report.Count.String))
		}
	} else {
		faults := xslices.Sum(slices.Collect(maps.Values(t.Faults)), func(n FaultCount) int { return n.TookEffect })
		lines = append(lines, fmt.Sprintf("faults: %d, against mocks and without clients", faults))
	}
	return append(lines, t.Checked.describe()...)
}

// hasClients reports whether the runs of a workload are expected to have operations.
func hasClients(workload string) bool {
	load, _ := workloads.ByName(workload) // a run has used it
	return load.HasClients()
}

// describeSubject returns the line with the system and the named workloads.
func (t *Tally) describeSubject(names []string) string {
	line := "workloads: " + xslices.Join(names, ", ", func(name string) string {
		if !hasClients(name) {
			return name + " (no history)"
		}
		return name
	})
	system := strings.TrimSuffix(t.System.String(), " (devel)")
	if system == "" {
		return line
	}
	if t.Simulated {
		system += " (simulated)"
	}
	return "system: " + system + "; " + line
}

// describeOperations returns the line with the outcomes of the clients' operations.
func (t *Tally) describeOperations() string {
	line := fmt.Sprintf("operations: %d ok, %d without effect, %d with unknown outcome",
		t.Ops.OK, t.Ops.Failed, t.Ops.Unknown)
	if len(t.Overlaps) > 0 && t.Ops.OK > 0 && t.Ops.OK < t.Ops.All() {
		line += " (normal under faults)"
	}
	return line
}

// describeFaults returns the line with the faults during the workloads.
func (t *Tally) describeFaults() string {
	if len(t.Overlaps) == 0 {
		if len(t.Faults) > 0 && len(t.Changes) > 0 {
			return "faults under load: none but requests for changes"
		}
		return "faults under load: none"
	}
	counts, others := t.FaultCounts()
	line := "faults under load: " + xslices.Join(counts, ", ", report.Count.String)
	if len(others) > familiesNamedMax {
		others = append(others[:familiesNamedMax], "...")
	}
	if len(others) > 0 {
		line += " (" + strings.Join(others, ", ") + ")"
	}
	return line
}

// checkTally counts what some runs have checked. The zero value is empty.
type checkTally struct {
	// Histories counts the checked histories by their guarantees, and Held those that satisfy them.
	Histories map[string]int `json:"histories,omitempty"`
	Held      map[string]int `json:"held,omitempty"`
	// Invariants counts the runs that have evaluated each invariant.
	Invariants map[string]int `json:"invariants,omitempty"`
	// Common counts the runs by the elements of Summary.CommonChecks.
	Common map[string]int `json:"common,omitempty"`
	// Runs counts the runs with operations, to all of which those checks apply.
	Runs int `json:"runs,omitempty"`
	// Cases is the largest number of cases that have passed in one search.
	Cases int `json:"cases,omitempty"`
}

// checksOf returns the checks of one run.
func checksOf(s *harness.Summary) checkTally {
	c := checkTally{
		Histories:  map[string]int{},
		Held:       map[string]int{},
		Invariants: map[string]int{},
		Common:     map[string]int{},
	}
	if s.Ops.All() > 0 {
		c.Runs = 1
	}
	for _, h := range s.Histories {
		c.Histories[h.Guarantee]++
		if h.Holds {
			c.Held[h.Guarantee]++
		}
	}
	for _, check := range s.Checks {
		if check.Invariant && check.Times > 0 {
			c.Invariants[check.Title] = 1
		}
	}
	for _, check := range s.CommonChecks() {
		c.Common[check] = 1
	}
	return c
}

// merge adds the checks of other runs.
func (c *checkTally) merge(o checkTally) {
	c.Histories = addCounts(c.Histories, o.Histories)
	c.Held = addCounts(c.Held, o.Held)
	c.Invariants = addCounts(c.Invariants, o.Invariants)
	c.Common = addCounts(c.Common, o.Common)
	c.Runs += o.Runs
	c.Cases = max(c.Cases, o.Cases)
}

// describe returns a line about the histories and one about the other checks, as far as there were any.
func (c checkTally) describe() (lines []string) {
	label := "checked: "
	if len(c.Histories) > 0 {
		guarantees := slices.Sorted(maps.Keys(c.Histories))
		lines = append(lines, "histories checked: "+xslices.Join(guarantees, ", ", c.describeHistories))
		label = "also checked: "
	}
	var others []string
	if len(c.Invariants) > 0 {
		others = append(others, plural(len(c.Invariants), "invariant")+" of the nodes' state")
	}
	for _, check := range slices.Sorted(maps.Keys(c.Common)) {
		if runs := c.Common[check]; runs < c.Runs {
			check += " (in " + plural(runs, "run") + ")"
		}
		others = append(others, check)
	}
	if c.Cases > 0 {
		others = append(others, plural(c.Cases, "regression test"))
	}
	if len(others) > 0 {
		lines = append(lines, label+strings.Join(others, ", "))
	}
	return lines
}

// describeHistories returns a text such as "19 of 20 linearizable".
func (c checkTally) describeHistories(guarantee string) string {
	return fmt.Sprintf("%d of %d %s", c.Held[guarantee], c.Histories[guarantee], guarantee)
}
