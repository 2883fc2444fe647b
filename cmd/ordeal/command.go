package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"

	urfave "github.com/urfave/cli/v3"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// action performs a command with its positional arguments, once its flags are parsed.
type action = func(ctx context.Context, args []string) error

// subcommand declares a command, which build turns into a urfave.Command. Its flags are those of
// package flag, because `go test`, adapters, recorded runs and the settings files of nodes share
// them.
type subcommand struct {
	// name holds the words that follow "ordeal", such as "ctl get".
	name string
	// args describes the positional arguments. If it is "", they are rejected.
	args string
	// short is the summary, which the list of commands shows too.
	short string
	// details holds paragraphs that follow the usage line, wrapped at 100 columns.
	details string
	// examples is the Examples section of the help.
	examples string
	// hidden omits the command from the list of commands.
	hidden bool
	// choices lists values of the first argument, for completion.
	choices []string
	// ownSignals leaves the handling of signals to the command.
	ownSignals bool
	// subcommands holds the commands below this one.
	subcommands []*urfave.Command

	// flags defines the command's flags in fs, and returns its action.
	flags func(fs *flag.FlagSet) action
	// shortFlags names the flags that -h shows. If it is nil, -h shows all.
	shortFlags []string
	// hiddenFlags names the flags that only contributors need, and that the help therefore omits.
	hiddenFlags []string
	// load takes the place of flags if they depend on the first argument or are costly to define.
	// It returns the command that parses the remaining arguments. forHelp is set if it will not
	// run.
	load func(args []string, forHelp bool) (cmd *urfave.Command, rest []string, err error)
}

// page describes a urfave.Command for the help and the completion.
type page struct {
	subcommand
	// list holds the flags that the command accepts.
	list cli.FlagList
	// helpFlags defines -h and -help.
	helpFlags *flag.FlagSet
}

// pageKey is the key of the page in urfave.Command.Metadata.
const pageKey = "page"

// pageOf returns the page of a command that build or bind has returned.
func pageOf(cmd *urfave.Command) *page { return cmd.Metadata[pageKey].(*page) }

// build returns the command for package urfave.
func (c subcommand) build() *urfave.Command {
	fs := flag.NewFlagSet(c.name, flag.ContinueOnError)
	if c.load == nil {
		run := c.flags(fs)
		groups := []cli.FlagGroup{{Title: "Flags", Names: cli.FlagsExcept(fs)}}
		return c.bind(cli.FlagList{FlagSet: fs, Groups: groups, Short: c.shortFlags}, run)
	}
	cmd := c.bind(cli.FlagList{FlagSet: fs}, nil)
	cmd.SkipFlagParsing = true
	cmd.Action = func(ctx context.Context, cmd *urfave.Command) error {
		args := cmd.Args().Slice()
		loaded, rest, err := c.load(args, slices.ContainsFunc(args, isHelpFlag) || wantsHelp(cmd))
		if err != nil {
			return err
		}
		return loaded.Run(ctx, append([]string{loaded.Name}, rest...))
	}
	return cmd
}

// bind returns the command for package urfave, given flags that are defined already. It parses all
// flags of list.FlagSet, so that run can explain why one that is not listed does not apply.
func (c subcommand) bind(list cli.FlagList, run action) *urfave.Command {
	list.Hidden = c.hiddenFlags
	p := &page{subcommand: c, list: list, helpFlags: flag.NewFlagSet("", flag.ContinueOnError)}
	p.helpFlags.Bool("h", false, "")
	p.helpFlags.Bool("help", false, "")
	return &urfave.Command{
		Name:          c.name[strings.LastIndex(c.name, " ")+1:],
		Usage:         c.short,
		ArgsUsage:     c.args,
		Description:   c.details,
		Hidden:        c.hidden,
		Commands:      c.subcommands,
		Flags:         slices.Concat(urfaveFlags(list.FlagSet), urfaveFlags(p.helpFlags)),
		Metadata:      map[string]any{pageKey: p},
		HideHelp:      true, // package urfave has only one length of help
		ShellComplete: printCompletions,
		OnUsageError: func(_ context.Context, _ *urfave.Command, err error, _ bool) error {
			return list.UsageError(errors.New(strings.ReplaceAll(err.Error(), quotedEscape, "")))
		},
		Action: func(ctx context.Context, cmd *urfave.Command) error { return c.perform(ctx, cmd, run) },
	}
}

// perform checks the positional arguments, and then prints the short help or calls run.
func (c subcommand) perform(ctx context.Context, cmd *urfave.Command, run action) error {
	args := xslices.Map(cmd.Args().Slice(), unescape)
	switch {
	case len(args) > 0 && len(cmd.Commands) > 0:
		return unknownCommand(cmd, args[0])
	case wantsHelp(cmd):
		printHelp(cmd.Root().Writer, cmd, false /* full */)
		return nil
	case len(args) > 0 && c.args == "":
		return runs.Usagef("%s: unexpected argument %q: only flags are accepted", c.name, args[0])
	case c.ownSignals:
		return run(ctx, args)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	// The first signal stops the command gracefully. stop then restores the default action, so a
	// second signal kills the process.
	context.AfterFunc(ctx, stop)
	return run(ctx, args)
}

// isHelpFlag reports whether arg requests the short help.
func isHelpFlag(arg string) bool {
	return slices.Contains([]string{"-h", "--h", "-help", "--help"}, arg)
}

// wantsHelp reports whether a help flag has been given to cmd or to a command above it.
func wantsHelp(cmd *urfave.Command) bool {
	return slices.ContainsFunc(cmd.Lineage(), func(c *urfave.Command) bool { return pageOf(c).helpFlags.NFlag() > 0 })
}

// unknownCommand returns the usage error for a name that is no subcommand of parent.
func unknownCommand(parent *urfave.Command, name string) error {
	valid := xslices.Map(parent.VisibleCommands(), func(c *urfave.Command) string { return c.Name })
	words := strings.TrimSpace(pageOf(parent).name + " " + name)
	return runs.Usagef("unknown command %q %s", words, phrase.Suggest(name, valid))
}

// oneArgument returns the only element of args, or a usage error that describes the expected
// argument.
func oneArgument(command, description string, args []string) (string, error) {
	if len(args) != 1 {
		return "", runs.Usagef("%s takes one argument, %s; got %d", command, description, len(args))
	}
	return args[0], nil
}

// urfaveFlag is a flag of package flag as a urfave.Flag. It sets the flag through its FlagSet,
// which therefore knows the flags that the user has given.
type urfaveFlag struct {
	fs   *flag.FlagSet
	name string
}

// urfaveFlags returns all flags of fs.
func urfaveFlags(fs *flag.FlagSet) []urfave.Flag {
	return xslices.Map(cli.FlagsExcept(fs), func(name string) urfave.Flag { return urfaveFlag{fs: fs, name: name} })
}

// These methods implement urfave.Flag.

func (f urfaveFlag) String() string            { return "-" + f.name }
func (f urfaveFlag) Names() []string           { return []string{f.name} }
func (f urfaveFlag) Get() any                  { return f.fs.Lookup(f.name).Value }
func (f urfaveFlag) IsSet() bool               { return cli.IsSet(f.fs, f.name) }
func (f urfaveFlag) Set(_, value string) error { return f.fs.Set(f.name, unescape(value)) }
func (f urfaveFlag) PreParse() error           { return nil }
func (f urfaveFlag) PostParse() error          { return nil }

// IsBoolFlag reports whether the flag needs no value.
func (f urfaveFlag) IsBoolFlag() bool { return isBoolFlag(f.fs.Lookup(f.name)) }

// isBoolFlag reports whether a flag needs no value.
func isBoolFlag(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// Package urfave stops parsing flags at a negative number, and takes " -x" for a flag. Such
// arguments therefore reach it with a prefix, which no argument of a process can contain.
const (
	escapePrefix = "\x00"
	// quotedEscape is escapePrefix in an error message.
	quotedEscape = `\x00`
)

// looksLikeFlag matches the arguments that need escapePrefix.
var looksLikeFlag = regexp.MustCompile(`^(-\.?[0-9]|\s+-)`)

// escape returns an argument in the form in which package urfave must get it.
func escape(arg string) string {
	if looksLikeFlag.MatchString(arg) {
		return escapePrefix + arg
	}
	return arg
}

// unescape reverses escape.
func unescape(arg string) string { return strings.TrimPrefix(arg, escapePrefix) }

// noFlags returns subcommand.flags for a command without flags.
func noFlags(run action) func(*flag.FlagSet) action { return func(*flag.FlagSet) action { return run } }
