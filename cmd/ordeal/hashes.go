package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
)

func hashesCommand() command {
	return command{
		name:   "hashes",
		hidden: true,
		short: "Print workload, seed and trace hash of runs, to compare them with those of another process; no " +
			"files are written",
		examples: `  ordeal hashes -workload=register -seeds=200
  tools/determinism.sh -seeds=200`,
		flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
			flags := simtest.RegisterFlags(fs)
			trace := fs.String("trace", "", "`file` that gets a line for every event of the run, if it is only one")
			return func(ctx context.Context, args []string) error {
				opts, err := flags.Options()
				if err != nil {
					return err
				}
				if opts.ListBugs || opts.ListFaults {
					return simtest.Usagef("hashes prints no lists; use ordeal run -bug=list or -nemesis=list")
				}
				if err := harness.RejectFlags(fs, true, "to hashes, which writes no files", "out", "keep"); err != nil {
					return err
				}
				cfgs := opts.Configs()
				if err := setTrace(cfgs, *trace); err != nil {
					return err
				}
				return hashes(ctx, cfgs)
			}
		},
	}
}

// hashes prints the trace hashes, whatever the verdicts. Every run must have finished.
func hashes(ctx context.Context, cfgs []simtest.Config) error {
	results, err := makeAll(ctx, cfgs)
	if err != nil {
		return failed(err)
	}
	for _, r := range results {
		if r.Summary == nil {
			return &failure{fmt.Errorf("%s was not run", r.Config.Name())}
		}
		if r.Summary.TraceHash == "" {
			return &failure{fmt.Errorf("%s did not come to its end: %s", r.Config.Name(), runner.Reasons(r.Summary))}
		}
		fmt.Fprintf(os.Stdout, "%s %d %s\n", r.Config.Workload, r.Config.Seed, r.Summary.TraceHash)
	}
	return nil
}
