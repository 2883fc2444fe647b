package main

import (
	"cmp"
	"context"
	"fmt"

	"ordeal/checker"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// hashesCommand is `ordeal hashes`. It is hidden, because only contributors need it.
var hashesCommand = searchCommand{
	name:   "hashes",
	short:  "Print the workload, seed and trace hash of runs of the built-in store, without writing files",
	hidden: true,
	details: "The runs are printed in order, whatever their verdicts. If two builds print the same hashes, the\n" +
		"change between them has altered none of these runs.",
	examples:  "  ordeal hashes -workload=all -seeds=3",
	configure: configureHashes,
}

// configureHashes makes the searcher print trace hashes instead of searching.
func configureHashes(d *cli.Command, _ string) (release func()) {
	d.SetDefault("out", "")
	defineTrace(d)
	d.Unlisted = []string{"out", "keep", "shrink", "junit", "json", "v", "until-fail", "known", "base", "cases"}
	runner.AddValidation(d, func() error {
		return cli.RejectFlags(d.FlagSet, true, "to the hashes command", d.Unlisted...)
	})

	d.Job = func(ctx context.Context) (checker.Verdict, error) {
		// Runs may finish in any order, so their lines are collected by index and printed at the
		// end.
		lines := map[int]string{}
		verdict := checker.OK
		err := d.Runner().Each(ctx, d.Configs, func(i int, s *runs.Summary) bool {
			lines[i] = fmt.Sprint(s.Workload, " ", s.Seed, " ", s.TraceHash)
			if s.TraceHash == "" {
				d.Console.Line("%s did not finish: %s", s.Title(), s.Reason())
				verdict = checker.INCONCLUSIVE
			}
			return true
		})
		for i := range len(lines) {
			fmt.Fprintln(d.Stdout, lines[i])
		}
		return verdict, cmp.Or(err, ctx.Err())
	}
	return nil
}
