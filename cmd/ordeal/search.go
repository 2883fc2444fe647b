package main

import (
	"context"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v3"

	"ordeal/harness/runs"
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
	// defaultSystem returns the system to test if the arguments name none. If it is nil, that is
	// simulatedStore. Only a command with args accepts the name of a system.
	defaultSystem func(args []string) string
	// storeName, if not "", is the argument that selects simulatedStore.
	storeName string
	// adapterArgs precede the user's arguments if the system is an adapter in Go.
	adapterArgs []string
	// configure adapts the searcher of a system, as the user has written it. If it returns a
	// function, that is called once the searcher has finished.
	configure func(d *cli.Command, system string) (release func())
}

// simulatedStore stands for the store in its own simulator.
const simulatedStore = ""

// build returns the command for package urfave.
func (s searchCommand) build() *urfave.Command {
	c := s.subcommand
	c.load = s.load
	if c.args != "" {
		c.choices = slices.Sorted(slices.Values(s.namedSystems()))
	}
	return c.build()
}

// namedSystems returns the systems that have a name instead of a path.
func (s searchCommand) namedSystems() []string {
	return append(adapters.Bundled(), strings.Fields(ownStore+" "+s.storeName)...)
}

// indexOfSystem returns the index of the first argument that is neither a flag nor the value of one,
// or -1. The system determines which flags exist, so they cannot be parsed yet. A flag that only some
// system defines is taken to have a value, unless the next argument has the form of a system.
func (s searchCommand) indexOfSystem(args []string) int {
	var common *cli.Command
	for i := 0; i < len(args) && s.args != ""; i++ {
		if !strings.HasPrefix(args[i], "-") {
			return i
		}
		if strings.Contains(args[i], "=") || args[i] == "--" || i+1 == len(args) {
			continue
		}
		if common == nil {
			common = anyFileCLI()
			s.configure(common, ".")
		}
		next, _ := adapters.SplitVersion(args[i+1])
		hasValue := !strings.HasPrefix(next, "-") && !slices.Contains(s.namedSystems(), next) &&
			!adapters.IsDirectory(next) && adapters.File(next) == ""
		if f := common.FlagSet.Lookup(strings.TrimLeft(args[i], "-")); f != nil {
			hasValue = !isBoolFlag(f)
		}
		if hasValue {
			i++
		}
	}
	return -1
}

// load implements subcommand.load.
func (s searchCommand) load(args []string, forHelp bool) (cmd *urfave.Command, rest []string, err error) {
	system := simulatedStore
	i := s.indexOfSystem(args)
	isNamed := i >= 0 && args[i] != ""
	if isNamed {
		if args[i] != s.storeName {
			system = unescape(args[i])
		}
		s.name += " " + unescape(args[i])
		args = slices.Concat(args[:i], args[i+1:])
		s.args = ""
	} else if s.defaultSystem != nil {
		system = s.defaultSystem(args)
	}

	name, version := adapters.SplitVersion(system)
	var d *cli.Command
	switch {
	case system == simulatedStore:
		d = storeCLI()
	case isNamed && isAdapter(name):
		return s.adapterCommand(name, version), args, nil
	case !isNamed && adapters.File(name) == "":
		err = runs.Usagef("no %s in this directory: run `ordeal init`, or name a system; see `ordeal %s -h`",
			adapters.FileName, s.name)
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
			return runs.Usagef("%s: unexpected argument %q; if it is the system, put it first", s.name, args[0])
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
