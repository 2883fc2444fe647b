package main

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/report"
	"ordeal/harness/runs"
)

// export writes the history to the new file that -out names, if any. It encodes the history first,
// so that an error in the conversion leaves no file behind.
func (c *checkArgs) export(f *formats.File) error {
	if c.out == "" {
		return nil
	}
	var text bytes.Buffer
	if err := c.encode(&text, f); err != nil {
		return runs.Usagef("-out=%s: %v", c.out, err)
	}
	file, err := os.OpenFile(c.out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return runs.Usagef("-out=%s: %v; want a new file", c.out, err)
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
		return runs.Usagef("-report=%s: want a file name ending in .html", c.report)
	}

	d := r.page()
	d.Source = strings.Join(c.files, ", ")
	d.History = c.timeline(f)
	d.Replay = formats.Command(c.read.Flags, c.files)
	d.Linearizable = c.model == formats.Registers && c.opts.Reads == ""
	if r.Verdict == checker.OK && d.Linearizable {
		d.Order = f.Linearization(d.History)
	}
	// The writes of initial values have no time, and would stretch the timeline over decades.
	d.History.Ops = slices.DeleteFunc(d.History.Ops, func(o checker.Op) bool { return o.Client == checker.Start })

	if err := os.MkdirAll(filepath.Dir(c.report), 0o755); err != nil {
		return runs.Usagef("-report=%s: %v", c.report, err)
	}
	file, err := os.Create(c.report)
	if err != nil {
		return runs.Usagef("-report=%s: %v", c.report, err)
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
