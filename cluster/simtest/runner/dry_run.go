package runner

import (
	"context"
	"fmt"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness/search/cli"
)

// DefineDryRun adds the flag -dry-run.
func DefineDryRun(d *cli.Command) {
	dryRun := d.FlagSet.Bool("dry-run", false,
		"print the faults, steps and settings that each seed selects, without running it")
	d.ShortHelp = append(d.ShortHelp, "dry-run")
	AddValidation(d, func() error {
		if *dryRun {
			d.Job = func(context.Context) (checker.Verdict, error) {
				err := printPlans(d)
				return checker.OK, err
			}
		}
		return cli.RejectFlags(d.FlagSet, *dryRun, "with -dry-run",
			"json", "v", "trace", "junit", "until-fail", "known", "for", "shrink", "keep", "out", "checker", "base",
			"cases")
	})
}

// printPlans prints the configuration and the schedule of each selected run, without performing
// it.
func printPlans(d *cli.Command) error {
	separator := ""
	for c := range d.Configs {
		fmt.Fprint(d.Stdout, separator)
		if err := simtest.Explain(c, d.Stdout); err != nil {
			return err
		}
		separator = "\n"
	}
	return nil
}
