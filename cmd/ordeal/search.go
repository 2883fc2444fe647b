package main

import (
	"context"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v3"

	"ordeal/harness"
	"ordeal/harness/search/cli"
	"ordeal/servers"
	"ordeal/servers/adapters"
	"ordeal/servers/command"
)

// searchCommand is a command that performs runs: run, test, nightly or hashes. All of them parse
// the flags of a search.Searcher and execute it. They differ in the system and in how they
// configure the searcher.
type searchCommand struct {
	subcommand
	// defaultSystem is tested unless the first argument names a system, which requires args.
	defaultSystem string
	// adapterArgs precede the user's arguments if the system is an adapter in Go.
	adapterArgs []string
	// configure adapts the searcher of a system, as the user has written it. If it returns a
	// function, that is called once the searcher has finished.
	configure func(d *cli.Command, system string) (release func())
}

// simulatedStore stands for the store in its own simulator, which has no name as an argument.
const simulatedStore = ""

// build returns the command for package urfave.
func (s searchCommand) build() *urfave.Command {
	c := s.subcommand
	c.load = s.load
	if c.args != "" {
		c.choices = slices.Sorted(slices.Values(append(adapters.Bundled(), ownStore)))
	}
	return c.build()
}

// load implements subcommand.load. The system must be the first argument, because it determines
// which flags exist.
func (s searchCommand) load(args []string, forHelp bool) (cmd *urfave.Command, rest []string, err error) {
	system := s.defaultSystem
	isNamed := s.args != "" && len(args) > 0 && args[0] != "" && !strings.HasPrefix(args[0], "-")
	if isNamed {
		system = args[0]
		args = args[1:]
		s.name += " " + system
		s.args = ""
	}

	name, version := adapters.SplitVersion(system)
	var d *cli.Command
	switch {
	case system == simulatedStore:
		d = storeCLI()
	case isNamed && isAdapter(name):
		return s.adapterCommand(name, version), args, nil
	case !isNamed && adapters.File(name) == "":
		err = harness.Usagef("no %s in this directory: run `ordeal init`, or name a system before the flags; "+
			"see `ordeal %s -h`", adapters.FileName, s.name)
	default:
		d, err = newTestCLI(name, version)
	}
	if err != nil {
		selectsFile := !isNamed || adapters.File(name) != ""
		if !forHelp || !selectsFile {
			return nil, nil, err
		}
		d = anyFileCLI() // the help must not depend on a finished file
	}
	return s.bindCLI(d, system), args, nil
}

// bindCLI returns the command that configures and executes the searcher of a system.
func (s searchCommand) bindCLI(d *cli.Command, system string) *urfave.Command {
	release := s.configure(d, system)
	s.ownSignals = true
	return s.bind(d.FlagList(), func(_ context.Context, args []string) error {
		if len(args) > 0 {
			return harness.Usagef("%s: unexpected argument %q: the system must precede the flags", s.name, args[0])
		}
		if release != nil {
			defer release()
		}
		return cli.Exit(cli.Report(d.Console, d.Execute()))
	})
}

// adapterCommand returns the command that passes all its arguments to the adapter in dir.
func (s searchCommand) adapterCommand(dir, version string) *urfave.Command {
	s.flags = noFlags(nil)
	cmd := s.subcommand.build()
	cmd.SkipFlagParsing = true
	cmd.Action = func(_ context.Context, cmd *urfave.Command) error {
		return execAdapter(dir, version, slices.Concat(s.adapterArgs, cmd.Args().Slice()))
	}
	return cmd
}

// anyFileCLI returns a command with every flag that some ordeal.yaml accepts. It cannot run.
func anyFileCLI() *cli.Command {
	d := command.NewCommand(anyFile{}, command.Invocation{})
	d.Unlisted = nil
	return d
}

// anyFile stands for the adapter of an ordeal.yaml. Only its traits may be used.
type anyFile struct{ servers.Adapter }

// Traits implements servers.Describer.
func (anyFile) Traits() servers.Traits { return servers.Traits{Check: true} }
