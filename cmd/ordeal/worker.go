package main

import (
	"context"
	"flag"
	"os"
	"os/signal"

	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
)

// workerCommand is started by the driver of runs, not by people.
func workerCommand() command {
	return command{
		name: runner.WorkerCommand, short: "Make runs for a driver, which talks to it in lines of JSON", hidden: true,
		flags: func(*flag.FlagSet) func(context.Context, []string) error {
			return func(_ context.Context, args []string) error {
				// A terminal interrupts its whole process group; the driver ends its workers itself.
				signal.Ignore(os.Interrupt)
				// What a run prints must not get between the reports.
				out := os.Stdout
				os.Stdout = os.Stderr
				return failed(runner.Work(os.Stdin, out, simtest.Run, func() { os.Exit(harness.ExitOK) }))
			}
		},
	}
}
