package main

import (
	"context"
	"os"

	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// storyCommand is `ordeal story`.
var storyCommand = subcommand{
	name:  "story",
	args:  "DIR [OBJECT]",
	short: "Print a timeline of the requests, faults, messages and logs that concern a failure",
	details: `OBJECT is a key, a stream, region=ID or node=NAME. The default is the one on which the check failed.
The timeline of a key includes its region or its Raft group, and ends just after the failure. A run
in real time has no messages. Without OBJECT, a long timeline keeps only the lines near the events
with which the report explains the failure.`,
	examples: `  ordeal story out/register-7 | tail -100
  ordeal story out/register-7 region=12`,
	flags: noFlags(func(_ context.Context, args []string) error {
		return cli.PrintStory(os.Stdout, search.NewConsole(os.Stderr), args)
	}),
}
