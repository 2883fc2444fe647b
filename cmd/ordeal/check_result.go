package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/txn"
	"ordeal/harness/driver"
	"ordeal/internal/xslices"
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
	// Warnings holds warnings about how the file was interpreted.
	Warnings []string `json:"warnings,omitempty"`
	// Violations holds the violations with their counterexamples.
	Violations []checker.Violation `json:"violations,omitempty"`
	// Consistency is the required isolation level, or "" without transactions.
	Consistency string `json:"consistency,omitempty"`
	// Holds lists the strongest levels that the history satisfies.
	Holds []txn.Level `json:"holds,omitempty"`
}

// remarks returns the warnings, the parts of the file that were not checked, and the reasons.
func (r *checkJSON) remarks() []string {
	return slices.Concat(r.Warnings, xslices.Map(r.Unchecked, formats.Unchecked.String), r.Reasons)
}

// print prints the verdict, the remarks and the violations.
func (r *checkJSON) print(w io.Writer) {
	keys := fmt.Sprint(r.Keys, " keys")
	if r.Keys == 1 {
		keys = "1 key"
	}
	counts := fmt.Sprintf("%d operations recorded, %d checked, on %s", r.Ops, r.Checked, keys)
	if r.Consistency != "" {
		counts = fmt.Sprintf("%d transactions recorded, %d operations checked, on %s", r.Ops, r.Checked, keys)
	}
	// The interpretation is worth a mention unless it is the default for a run.
	if r.Format != formats.JSONL || r.Model != formats.Registers.Name {
		counts += fmt.Sprintf("; %s, checked as %s", r.Format, cmp.Or(r.Consistency, r.Model))
	}
	fmt.Fprintf(w, "verdict: %s (%s)\n", driver.Colored(w, r.Verdict), counts)

	// A remark that repeats the message of a violation is printed only with that violation.
	for _, remark := range r.remarks() {
		if !slices.ContainsFunc(r.Violations, func(v checker.Violation) bool { return v.Message == remark }) {
			fmt.Fprintln(w, remark)
		}
	}

	for _, v := range r.Violations {
		fmt.Fprintf(w, "\n%s", cmp.Or(v.Anomaly, v.Check))
		if v.Key != "" {
			fmt.Fprintf(w, " of key %q", v.Key)
		}
		fmt.Fprintf(w, ": %s\n", v.Message)
		for i := range v.Ops {
			fmt.Fprintf(w, "  %s", v.Ops[i].String())
			if i < len(v.Notes) && v.Notes[i] != "" {
				fmt.Fprintf(w, " (%s)", v.Notes[i])
			}
			fmt.Fprintln(w)
		}
	}
}
