package main

import (
	"context"
	"flag"

	urfave "github.com/urfave/cli/v3"

	"ordeal/harness/search/cli"
)

// debugCommand is `ordeal debug`, which is a replay with a debugger.
var debugCommand = subcommand{
	name:       "debug",
	args:       "DIR [SYSTEM]",
	ownSignals: true,
	short:      "Replay a simulated run until its failure begins, and open a node in the debugger Delve",
	details: `The report explains a failure in numbered steps, and the replay stops at the first. -at=N stops at
step N instead, and -at=failure at the failure itself. A Go test stops at the line that fails.

The whole cluster is paused while the node is stopped, and no watchdog fires. When you quit, the
run continues to its end, and is compared with the recorded one.

Expressions and the conditions of breakpoints can use sim.Seconds, the simulated time. The nodes of
the built-in store share one process, in which sim.Node names the current one. To go back in time,
quit and start again with an earlier -at.

With -listen, Delve serves editors through the Debug Adapter Protocol. SYSTEM is as for a replay.`,
	examples: `  ordeal debug out/register-7
  ordeal debug out/register-7 -at=5
  ordeal debug out/register-7 -at=11.3s -node=n2 -break=raft.go:120
  ordeal debug out/register-7 -listen=127.0.0.1:2345`,
}

// buildDebug returns the command for package urfave.
func buildDebug() *urfave.Command {
	c := debugCommand
	c.load = func(args []string, _ bool) (*urfave.Command, []string, error) {
		all := storeCLI().DebugFlagList()
		list := cli.FlagList{FlagSet: flag.NewFlagSet(c.name, flag.ContinueOnError), Groups: all.Groups}
		for _, name := range all.Names() {
			list.FlagSet.String(name, "", all.FlagSet.Lookup(name).Usage)
		}
		run := func(_ context.Context, args []string) error { return replayRun(c.name, args, list.FlagSet) }
		return debugCommand.bind(list, run), args, nil
	}
	return c.build()
}
