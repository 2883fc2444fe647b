package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
	"ordeal/internal/failpoint"
)

// Defaults and bounds of the flags for mutants.
const (
	mutantsCount, mutantsCountMax   = 40, 1000
	mutantsRuns, mutantsRunsMax     = 20, 10_000
	mutantsBudget, mutantsBudgetMax = 30 * time.Minute, 24 * time.Hour
)

// mutantsFlags is what to try.
type mutantsFlags struct {
	seed        uint64
	count, runs int
	budget      time.Duration
	only        string
}

func mutantsCommand() command {
	return command{
		name: "mutants", args: "[PACKAGE...]",
		hidden: true,
		short:  "Make small mistakes in the code by machine, and list those that neither tests nor runs notice",
		examples: `  ordeal mutants -budget=10m
  ordeal mutants store raft -seed=2 -count=100
  ordeal mutants store -only=store-turn-45-drop -runs=200     one of them again, with more runs`,
		flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
			var f mutantsFlags
			fs.Uint64Var(&f.seed, "seed", 1, "`number` that chooses the mutants, and is the seed of the first run")
			fs.IntVar(&f.count, "count", mutantsCount, fmt.Sprintf("`how many` mutants, 1 to %d", mutantsCountMax))
			fs.IntVar(&f.runs, "runs", mutantsRuns,
				fmt.Sprintf("`how many` simulated runs, under all faults, a mutant must survive, 1 to %d", mutantsRunsMax))
			fs.DurationVar(&f.budget, "budget", mutantsBudget,
				fmt.Sprintf("`time` for everything, up to %v; mutants that are not done by then count as unfinished", mutantsBudgetMax))
			fs.StringVar(&f.only, "only", "", "`name` of the only mutant to try")
			asJSON := fs.Bool("json", false, "print one mutant a line, in JSON, and no table")
			return func(ctx context.Context, args []string) error {
				if err := f.check(); err != nil {
					return err
				}
				chosen, err := f.choose(args)
				if err != nil {
					return failed(err)
				}
				return tryMutants(ctx, chosen, f, *asJSON)
			}
		},
	}
}

func (f mutantsFlags) check() error {
	switch {
	case f.count < 1 || f.count > mutantsCountMax:
		return simtest.Usagef("-count=%d: want a whole number from 1 to %d", f.count, mutantsCountMax)
	case f.runs < 1 || f.runs > mutantsRunsMax:
		return simtest.Usagef("-runs=%d: want a whole number from 1 to %d", f.runs, mutantsRunsMax)
	case f.budget <= 0 || f.budget > mutantsBudgetMax:
		return simtest.Usagef("-budget=%v: want a time up to %v", f.budget, mutantsBudgetMax)
	case f.seed+uint64(f.runs) < f.seed:
		return simtest.Usagef("-seed=%d: the last seed would be larger than %d", f.seed, ^uint64(0))
	}
	return nil
}

// choose draws the mutants, or finds the only one.
func (f mutantsFlags) choose(packages []string) ([]*failpoint.Mutant, error) {
	all, err := runner.MutantsOf(packages)
	if err != nil {
		return nil, err
	}
	if f.only == "" {
		return failpoint.ChooseMutants(all, f.seed, f.count), nil
	}
	i := slices.IndexFunc(all, func(m *failpoint.Mutant) bool { return m.Name == f.only })
	if i < 0 {
		return nil, simtest.Usagef("-only=%s: there is no such mutant: its name has the number of the line, so it "+
			"changes with the code", f.only)
	}
	return all[i : i+1], nil
}

// configs are the runs: all workloads by turns, each run with a seed of its own, under all faults.
func (f mutantsFlags) configs() (cfgs []simtest.Config, err error) {
	opts, _, err := simtest.ParseFlags(flag.NewFlagSet("", flag.ContinueOnError), []string{"-nemesis=all"})
	if err != nil {
		return nil, err
	}
	for i := range f.runs {
		cfgs = append(cfgs, opts.Base.For(opts.Workloads[i%len(opts.Workloads)], f.seed+uint64(i)))
	}
	return cfgs, nil
}

// tryMutants tries mutants and prints what became of them. Survivors are no failure: they are what was asked for.
func tryMutants(ctx context.Context, chosen []*failpoint.Mutant, f mutantsFlags, asJSON bool) error {
	cfgs, err := f.configs()
	if err != nil {
		return failed(err)
	}
	ctx, cancel := context.WithTimeout(ctx, f.budget)
	defer cancel()
	trials, err := runner.Mutants{Chosen: chosen, Runs: cfgs, Console: harness.NewConsole(os.Stderr)}.Try(ctx)
	if err != nil {
		return failed(err)
	}
	if !asJSON {
		runner.PrintMutants(os.Stdout, trials)
		return nil
	}
	enc := newEncoder(os.Stdout)
	for _, t := range trials {
		if err := enc.Encode(t); err != nil {
			return failed(err)
		}
	}
	return nil
}
