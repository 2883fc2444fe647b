package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/txn"
	"ordeal/harness"
)

// isTransactional reports whether f is checked for isolation, which is the case if it has
// multi-operation transactions or a level was requested.
func (c *checkArgs) isTransactional(f *formats.File) bool {
	return c.level != "" || c.model == nil && f.Transactional()
}

func (c *checkArgs) levelOf(f *formats.File) txn.Level {
	if c.level == "" {
		return f.Level()
	}
	level, _ := txn.ParseLevel(c.level) // already validated
	return level
}

func (c *checkArgs) runTransactions(name string, f *formats.File) error {
	if c.model != nil {
		return harness.Usagef("-model=%s: models apply to single operations and cannot be combined with -consistency", c.model.Name)
	}
	if c.opts.Reads != "" {
		return harness.Usagef("-reads=%s: applies only to single register operations; use -consistency=LEVEL for transactions", c.opts.Reads)
	}
	if c.out != "" {
		h, err := f.Transactions()
		if err != nil {
			return harness.Usagef("%s: %v", name, err)
		}
		if filepath.Ext(c.out) != ".edn" || h.Untimed {
			return harness.Usagef("-out=%s: writing transactions requires a file name ending in .edn and a history with timestamps", c.out)
		}
		if err := writeNewFile(c.out, func(w io.Writer) error { return formats.WriteTransactions(w, h) }); err != nil {
			return err
		}
	}
	level := c.levelOf(f)
	r, err := formats.CheckTransactions(f, txn.Options{Level: level})
	if err != nil {
		return harness.Usagef("%s: %v", name, err)
	}
	if c.report != "" {
		h, err := f.Transactions()
		if err != nil {
			return harness.Usagef("%s: %v", name, err)
		}
		if err := c.writeReport(level.String(), f, h.Operations(), &r.Result); err != nil {
			return err
		}
	}
	if c.asJSON {
		line := newCheckJSON("transactions", f, &r.Result)
		line.Consistency, line.Holds = level.String(), r.Holds
		if err := harness.WriteJSON(os.Stdout, &line); err != nil {
			return asFailure(err)
		}
		return exitWith(r.Verdict)
	}
	fmt.Printf("verdict: %s (%d transactions recorded, %d operations checked, on %d keys; %s, checked as %s)\n",
		harness.Colored(os.Stdout, r.Verdict), f.Len(), r.OpsChecked, r.KeysChecked, f.Format, level)
	if r.Verdict == checker.OK && r.Holds[0] != level {
		fmt.Println(r.Strongest())
	}
	printFindings(os.Stdout, f, &r.Result)
	return exitWith(r.Verdict)
}
