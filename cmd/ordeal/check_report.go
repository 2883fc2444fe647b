package main

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/report"
	"ordeal/harness"
)

// linearizationOpsMax is the maximum number of operations of a linearization that a report shows.
const linearizationOpsMax = 60

// reportHistory returns the history for the report's timeline, or nil if the operations cannot be
// converted to a checker.History.
func (c *checkArgs) reportHistory(f *formats.File, model *formats.Model) *checker.History {
	if c.report == "" {
		return nil
	}
	ops, err := model.History(f)
	if err != nil {
		return nil
	}
	h := &checker.History{Ops: make([]checker.Op, 0, ops.Len())}
	for i := range ops.Len() {
		h.Ops = append(h.Ops, *ops.At(i, nil))
	}
	return h
}

// writeReport writes the HTML report if one was requested. as names the model or isolation level
// that was checked.
func (c *checkArgs) writeReport(as string, f *formats.File, h *checker.History, r *checker.Result) error {
	if c.report == "" {
		return nil
	}
	if filepath.Ext(c.report) != ".html" {
		return harness.Usagef("-report=%s: want a file name ending in .html", c.report)
	}
	d := report.Data{Workload: as, Source: strings.Join(c.files, ", "), Verdict: r.Verdict, Reasons: append(inputWarnings(f), r.Reasons...),
		Violations: r.Violations, History: h, Replay: formats.Command(c.read.Flags, c.files)}
	d.Linearizable = as == "register" && c.opts.Reads == ""
	if r.Verdict == checker.OK && h != nil && d.Linearizable {
		d.Order = f.Linearization()
		d.OrderLost = max(0, len(d.Order)-linearizationOpsMax)
		d.Order = d.Order[:len(d.Order)-d.OrderLost]
	}
	if err := os.MkdirAll(filepath.Dir(c.report), 0o755); err != nil {
		return harness.Usagef("-report=%s: %v", c.report, err)
	}
	file, err := os.Create(c.report)
	if err != nil {
		return harness.Usagef("-report=%s: %v", c.report, err)
	}
	return asFailure(errors.Join(report.Write(file, d), file.Close()))
}

// verdictFlags returns the flags that determine the verdict.
func verdictFlags(fs *flag.FlagSet) (flags []string) {
	fs.Visit(func(f *flag.Flag) {
		if f.Name != "report" && f.Name != "out" {
			flags = append(flags, "-"+f.Name+"="+f.Value.String())
		}
	})
	return flags
}
