package main

import (
	"context"

	urfave "github.com/urfave/cli/v3"

	"ordeal/cmd/internal/stress"
	"ordeal/harness/search/cli"
)

// stressCommand is `ordeal stress`.
var stressCommand = subcommand{
	name:       "stress",
	args:       "[PACKAGES]",
	ownSignals: true,
	short:      "Run a project's own Go tests with many seeds, in simulated time and with exact replay",
	details: `Each test runs alone in a simulated process, in which a sleep takes no real time. The seed chooses
the order of the goroutines and all random numbers. No faults are injected, and only the tests' own
checks apply. A test that cannot be simulated is listed as unsupported, with exit code 3.`,
	examples: `  ordeal stress ./...
  ordeal stress -run=TestSplit -seeds=500 ./kv
  ordeal stress -race -until-fail -for=10m`,
}

// buildStress returns the command for package urfave.
func buildStress() *urfave.Command {
	c := stressCommand
	c.load = func(args []string, _ bool) (*urfave.Command, []string, error) {
		d := stress.NewCommand()
		d.ReplayCommand = replayAnywhere
		run := func(_ context.Context, packages []string) error {
			d.Packages = packages
			return cli.Exit(cli.Report(d.Console, d.Execute()))
		}
		return stressCommand.bind(d.SearchFlags(), run), args, nil
	}
	return c.build()
}

// stressReplayCLI returns the command that replays a Go test. dirs is empty, or has the directory
// of the source.
func stressReplayCLI(dirs []string) *cli.Command {
	d := stress.NewCommand()
	if len(dirs) > 0 {
		d.Dir = dirs[0]
	}
	return d.Command
}
