package search

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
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
	if t.Ops.Total() > 0 || slices.ContainsFunc(names, hasClients) {
		lines = append(lines, t.describeOperations(), t.describeFaults())
		if changes := t.ChangeCounts(); len(changes) > 0 {
			lines = append(lines, "changes under load: "+xslices.Join(changes, ", ", report.Count.String))
		}
		if waits := t.DescribeWaits(); waits != "" {
			lines = append(lines, runs.WaitsTitle+": "+waits)
		}
	} else {
		faults := xslices.Sum(slices.Collect(maps.Values(t.Faults)), func(n FaultCount) int { return n.TookEffect })
		lines = append(lines, fmt.Sprintf("faults: %d, against mocks and without clients", faults))
	}
	return append(lines, t.Checked.describe()...)
}

// hasClients reports whether the runs of a workload are expected to have operations.
func hasClients(workload string) bool { return workloadNamed(workload).HasClients() }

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
		t.Ops.Ok, t.Ops.Failed, t.Ops.Unknown)
	if len(t.Overlaps) > 0 && t.Ops.Ok > 0 && t.Ops.Ok < t.Ops.Total() {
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
