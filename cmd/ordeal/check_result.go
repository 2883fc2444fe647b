package main

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/report"
	"ordeal/checker/txn"
	"ordeal/harness"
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
	// totals is as in checker.Result.
	totals []string
	// Warnings holds warnings about how the file was interpreted.
	Warnings []string `json:"warnings,omitempty"`
	// Violations holds the violations with their counterexamples.
	Violations []checker.Violation `json:"violations,omitempty"`
	// Nodes names the nodes of the operations and faults. Node n has the index n-1.
	Nodes []string `json:"nodes,omitempty"`
	// Faults holds the faults of the nemesis. If the history has no times, a nanosecond of theirs stands
	// for a line or an index.
	Faults []world.FaultRecord `json:"faults,omitempty"`
	// Consistency is the required isolation level, or "" without transactions.
	Consistency string `json:"consistency,omitempty"`
	// Holds lists the strongest levels that the history satisfies.
	Holds []txn.Level `json:"holds,omitempty"`
}

// notes returns the warnings, the parts of the file that were not checked, and the reasons.
func (r *checkJSON) notes() []string {
	return slices.Concat(r.Warnings, xslices.Map(r.Unchecked, formats.Unchecked.String), r.Reasons)
}

// print prints the verdict, the notes and the violations.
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
	fmt.Fprintf(w, "verdict: %s (%s)\n", search.Colored(w, r.Verdict), counts)

	// A note that repeats the message of a violation is printed only with that violation.
	for _, note := range r.notes() {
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
	further := r.Violations[1:]
	for i := range min(len(further), furtherViolationsMax) {
		fmt.Fprintln(w, phrase.Clip("also: "+describeViolation(&further[i]), search.LineWidth))
	}
	if more := len(further) - furtherViolationsMax; more > 0 {
		fmt.Fprintf(w, "and %d more; see -report or -json\n", more)
	}
}

// describeViolation returns the anomaly, the key and the message of a violation. Unlike its title, the
// message has the times or the lines by which the operations can be found in their file.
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
		Reasons:    r.notes(),
		Totals:     r.totals,
		Violations: r.Violations,
		Faults:     r.Faults,
	}
	for i, name := range r.Nodes {
		d.Nodes = append(d.Nodes, report.Node{ID: world.NodeID(i + 1), Name: name})
	}
	slices.SortFunc(d.Nodes, func(a, b report.Node) int { return strings.Compare(a.Name, b.Name) })
	return d
}

// linearizationOpsMax is the maximum number of operations of a linearization that a report shows.
const linearizationOpsMax = 60

// export writes the history to the new file that -out names, if any. It encodes the history first,
// so that an error in the conversion leaves no file behind.
func (c *checkArgs) export(f *formats.File) error {
	if c.out == "" {
		return nil
	}
	var text bytes.Buffer
	if err := c.encode(&text, f); err != nil {
		return harness.Usagef("-out=%s: %v", c.out, err)
	}
	file, err := os.OpenFile(c.out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return harness.Usagef("-out=%s: %v; want a new file", c.out, err)
	}
	_, writeErr := text.WriteTo(file)
	closeErr := file.Close()
	return asFailure(errors.Join(writeErr, closeErr))
}

// encode writes the history in the format that the extension of -out selects.
func (c *checkArgs) encode(w io.Writer, f *formats.File) error {
	if c.model == nil {
		h, err := f.Transactions()
		if err != nil {
			return err
		}
		if h.Untimed || filepath.Ext(c.out) != ".edn" {
			return errors.New("writing transactions requires a file name ending in .edn and a history with timestamps")
		}
		return formats.WriteTransactions(w, h)
	}

	h, err := f.History(c.model)
	if err != nil {
		return err
	}
	switch filepath.Ext(c.out) {
	case ".edn":
		return formats.WriteEDN(w, h)
	case ".jsonl":
		return checker.WriteJSONL(w, h)
	}
	return errors.New("want a file name ending in .edn or .jsonl")
}

// timeline returns the operations of a history that has been checked.
func (c *checkArgs) timeline(f *formats.File) *checker.History {
	if c.model == nil {
		h, _ := f.Transactions() // the check converted them
		return h.Operations()
	}
	ops, _ := f.History(c.model) // the check converted them
	h := &checker.History{}
	for i := range ops.Len() {
		h.Ops = append(h.Ops, *ops.At(i, nil))
	}
	return h
}

// writeReport writes the HTML report if one was requested. For a linearizable history of registers,
// the report shows the start of a linearization as evidence.
func (c *checkArgs) writeReport(f *formats.File, r *checkJSON) error {
	if c.report == "" {
		return nil
	}
	if filepath.Ext(c.report) != ".html" {
		return harness.Usagef("-report=%s: want a file name ending in .html", c.report)
	}

	d := r.page()
	d.Source = strings.Join(c.files, ", ")
	d.History = c.timeline(f)
	d.Replay = formats.Command(c.read.Flags, c.files)
	d.Linearizable = c.model == formats.Registers && c.opts.Reads == ""
	if r.Verdict == checker.OK && d.Linearizable {
		d.Order = f.Linearization(d.History)
		d.OrderLost = max(0, len(d.Order)-linearizationOpsMax)
		d.Order = d.Order[:len(d.Order)-d.OrderLost]
	}
	// The writes of initial values have no time, and would stretch the timeline over decades.
	d.History.Ops = slices.DeleteFunc(d.History.Ops, func(o checker.Op) bool { return o.Client == checker.Start })

	if err := os.MkdirAll(filepath.Dir(c.report), 0o755); err != nil {
		return harness.Usagef("-report=%s: %v", c.report, err)
	}
	file, err := os.Create(c.report)
	if err != nil {
		return harness.Usagef("-report=%s: %v", c.report, err)
	}
	writeErr := report.Write(file, d)
	closeErr := file.Close()
	return asFailure(errors.Join(writeErr, closeErr))
}

// verdictFlags returns the flags that determine the verdict. The report shows them in the command
// that repeats the check.
func verdictFlags(fs *flag.FlagSet) (flags []string) {
	fs.Visit(func(f *flag.Flag) {
		if f.Name != "report" && f.Name != "out" {
			flags = append(flags, "-"+f.Name+"="+f.Value.String())
		}
	})
	return flags
}

// suggestionChecksMax bounds the checks that are run to verify and complete one suggested command.
const suggestionChecksMax = 32

// trySuggestion implements formats.Options.Try. If the history is refused with the given flags, it
// follows the suggestions of that refusal, depth first, until a command yields a verdict.
func (c *checkArgs) trySuggestion(flags []string) ([]string, error) {
	var refusal error
	pending := [][]string{flags}
	for checks := 0; len(pending) > 0 && checks < suggestionChecksMax; checks++ {
		next, err := c.checkWith(pending[0])
		if err == nil {
			return pending[0], nil
		}
		if refusal == nil {
			refusal = err
		}
		pending = append(next, pending[1:]...)
	}
	return nil, refusal
}

// checkWith checks the same files with other flags, and prints nothing. If the history is refused,
// it returns the error and the flags of the new commands that the error suggests.
func (c *checkArgs) checkWith(flags []string) (suggested [][]string, err error) {
	fs := flag.NewFlagSet("check", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	other := checkArgs{flags: fs, opts: checker.Options{Parallel: checker.Parallel}}
	other.defineFlags(fs)
	if err := fs.Parse(flags); err != nil {
		return nil, err
	}
	if err := other.complete(c.files); err != nil {
		return nil, err
	}
	other.applyRunDefaults(io.Discard)
	other.read.Open = c.read.Open
	other.read.Try = func(next []string) ([]string, error) {
		suggested = append(suggested, next)
		return next, nil
	}
	if _, _, err = other.check(); err == nil {
		return nil, nil
	}
	return slices.DeleteFunc(suggested, func(next []string) bool {
		repeats := slices.Contains(flags, next[len(next)-1])
		return repeats || !strings.Contains(err.Error(), formats.Command(next, nil)+" ")
	}), err
}

// pipeCache holds the contents of the inputs that can be read only once, by name.
type pipeCache map[string][]byte

// open implements formats.Options.Open. It keeps standard input and pipes in memory, so that
// suggested commands can be tried on them.
func (p pipeCache) open(name string) (io.ReadCloser, error) {
	if data, cached := p[name]; cached {
		return io.NopCloser(bytes.NewReader(data)), nil
	}
	var err error
	switch {
	case name == "-":
		p[name], err = io.ReadAll(os.Stdin)
	case isSpecialFile(name):
		p[name], err = os.ReadFile(name)
	default:
		return os.Open(name)
	}
	return io.NopCloser(bytes.NewReader(p[name])), err
}

// isSpecialFile reports whether a file exists and is not a regular file.
func isSpecialFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.Mode().IsRegular()
}
