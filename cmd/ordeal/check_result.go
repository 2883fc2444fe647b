package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/report"
	"ordeal/checker/txn"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// checkJSON is the result of a check, and the output of -json.
type checkJSON struct {
	// Verdict determines the exit code.
	Verdict checker.Verdict `json:"verdict"`
	// Format is the format of the files, whether it was given or detected.
	Format formats.Format `json:"format"`
	// Model is the name of the model, or "transactions".
	Model string `json:"model"`
	// Ops counts the operations, or the transactions, that were read.
	Ops int `json:"ops"`
	// Checked counts the operations that were checked.
	Checked int `json:"checked"`
	// Keys counts the keys that were checked.
	Keys int `json:"keys"`
	// Unchecked lists the operations, fields and lines that were excluded from the check, and why.
	Unchecked []formats.Unchecked `json:"unchecked,omitempty"`
	// BrokenLine is the line at which parsing stopped, or 0. Reasons has the cause.
	BrokenLine int `json:"broken_line,omitempty"`
	// Reasons explains the verdict.
	Reasons []string `json:"reasons,omitempty"`
	// notesOfCheck holds those of the reasons that do not repeat or count the violations.
	notesOfCheck []string
	// Warnings holds warnings about how the file was interpreted.
	Warnings []string `json:"warnings,omitempty"`
	// Violations holds the violations with their counterexamples.
	Violations []checker.Violation `json:"violations,omitempty"`
	// Nodes names the nodes of the operations and faults. Node n has the index n-1.
	Nodes []string `json:"nodes,omitempty"`
	// Faults holds the faults of the nemesis. If the history has no times, a nanosecond of theirs
	// stands for a line or an index.
	Faults []world.FaultRecord `json:"faults,omitempty"`
	// Consistency is the required isolation level, or "" without transactions.
	Consistency string `json:"consistency,omitempty"`
	// Holds lists the strongest levels that the history satisfies.
	Holds []txn.Level `json:"holds,omitempty"`
}

// caveats returns the warnings, and the parts of the file that were not checked.
func (r *checkJSON) caveats() []string {
	return slices.Concat(r.Warnings, xslices.Map(r.Unchecked, formats.Unchecked.String))
}

// print prints the verdict, the notes and the violations.
func (r *checkJSON) print(w io.Writer) {
	keys := fmt.Sprint(r.Keys, " keys")
	if r.Keys == 1 {
		keys = "1 key"
	}
	counts := fmt.Sprintf("%s recorded, %d checked, on %s", phrase.Plural(r.Ops, "operation"), r.Checked, keys)
	if r.Consistency != "" {
		counts = fmt.Sprintf("%d transactions recorded, %d operations checked, on %s", r.Ops, r.Checked, keys)
	}
	// The interpretation is worth a mention unless it is the default for a run.
	if r.Format != formats.JSONL || r.Model != formats.Registers.Name {
		counts += fmt.Sprintf("; %s, checked as %s", r.Format, cmp.Or(r.Consistency, r.Model))
	}
	fmt.Fprintf(w, "verdict: %s (%s)\n", search.Colored(w, r.Verdict), counts)
	w = phrase.PrintableWriter(w) // the rest has text from the history

	// A note that repeats the message of a violation is printed only with that violation.
	for _, note := range slices.Concat(r.caveats(), r.Reasons) {
		if !slices.ContainsFunc(r.Violations, func(v checker.Violation) bool { return v.Message == note }) {
			fmt.Fprintln(w, note)
		}
	}

	r.printFaults(w)
	r.printViolations(w)
}

// printFaults prints the nodes and the kinds of faults, if the history has any.
func (r *checkJSON) printFaults(w io.Writer) {
	if len(r.Nodes) > 0 {
		fmt.Fprintln(w, "nodes:", strings.Join(xslices.SortedSet(slices.Clone(r.Nodes)), ", "))
	}
	if len(r.Faults) == 0 {
		return
	}
	kinds := xslices.SortedSet(xslices.Map(r.Faults, func(f world.FaultRecord) string { return f.Kind }))
	fmt.Fprintf(w, "faults: %d (%s)\n", len(r.Faults), strings.Join(kinds, ", "))
}

// furtherViolationsMax bounds the violations that are named after the first.
const furtherViolationsMax = 3

// printViolations prints the first violation with its steps, and a line for each of the next few.
func (r *checkJSON) printViolations(w io.Writer) {
	if len(r.Violations) == 0 {
		return
	}
	const indent = "  "
	fmt.Fprintf(w, "\n%s\n", describeViolation(&r.Violations[0]))
	page := r.page()
	for _, line := range page.StepLines(search.LineWidth - len(indent)) {
		fmt.Fprintln(w, indent+line)
	}
	if n := page.UnlistedSteps(); n > 0 {
		fmt.Fprintf(w, "%sthe counterexample has %s; see -json\n", indent, phrase.Plural(n, "more step"))
	}
	further := r.Violations[1:]
	for i := range min(len(further), furtherViolationsMax) {
		fmt.Fprintln(w, phrase.Clip("also: "+describeViolation(&further[i]), search.LineWidth))
	}
	if more := len(further) - furtherViolationsMax; more > 0 {
		fmt.Fprintf(w, "and %d more; see -report or -json\n", more)
	}
}

// describeViolation returns the anomaly, the key and the message of a violation. Unlike its title,
// the message has the times or the lines by which the operations can be found in their file.
func describeViolation(v *checker.Violation) string {
	name := cmp.Or(v.Anomaly, v.Check)
	if v.Key != "" {
		name += fmt.Sprintf(" of key %q", v.Key)
	}
	return name + ": " + v.Message
}

// page returns the part of the report that the result determines, which suffices for its steps.
func (r *checkJSON) page() report.Data {
	d := report.Data{
		Workload:   cmp.Or(r.Consistency, r.Model),
		Verdict:    r.Verdict,
		Reasons:    slices.Concat(r.caveats(), r.notesOfCheck),
		Violations: r.Violations,
		Faults:     r.Faults,
	}
	for i, name := range r.Nodes {
		d.Nodes = append(d.Nodes, report.Node{ID: world.NodeID(i + 1), Name: name})
	}
	slices.SortFunc(d.Nodes, func(a, b report.Node) int { return strings.Compare(a.Name, b.Name) })
	return d
}
