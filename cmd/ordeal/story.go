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
	short: "Print the requests, faults, messages and log lines of the object that has failed, in order",
	details: `OBJECT is a key, a stream, region=ID or node=NAME. The default is what the failure concerns. The
story of a key includes its region or its Raft group, and ends just after the failure. A run in real
time has no messages. Without OBJECT, a long story keeps only the lines near the failure's steps.`,
	examples: `  ordeal story out/register-7 | tail -100
  ordeal story out/register-7 region=12`,
	flags: noFlags(func(_ context.Context, args []string) error {
		return cli.PrintStory(os.Stdout, search.NewConsole(os.Stderr), args)
	}),
}
