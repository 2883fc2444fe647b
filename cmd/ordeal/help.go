package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v3"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// helpWidth is the column at which summaries are wrapped.
const helpWidth = 100

// helpTemplate lays out the help of a urfave.Command.
const helpTemplate = `{{summary}}

Usage:
  {{synopsis}}
{{with .Description}}
{{.}}
{{end}}
{{- with examples}}
Examples:
{{.}}
{{end}}
{{- range groups .VisibleCommands}}
{{.Title}}:
{{range .Commands}}{{row (print .Name " " .ArgsUsage) .Usage}}{{end}}
{{- end}}
{{- flags}}
{{exitCodes}}`

// printHelp writes the full or the short help of a command. They differ in the flags that they
// show.
func printHelp(w io.Writer, cmd *urfave.Command, full bool) {
	p := pageOf(cmd)
	urfave.HelpPrinterCustom(w, helpTemplate, cmd, map[string]any{
		"summary":   func() string { return search.Wrap(p.short, helpWidth, 0) },
		"synopsis":  p.synopsis,
		"examples":  func() string { return p.examples },
		"groups":    groupsOf,
		"row":       cli.HelpRow,
		"flags":     func() string { return p.list.Help(full, "ordeal help "+p.name) },
		"exitCodes": p.exitCodes,
	})
}

// withoutVerdict names the commands that never report FAIL.
var withoutVerdict = []string{"init", "story", "serve", "explain", "up", "pd", "store", "version", "help", "completion"}

// exitCodes returns the last line of the help.
func (p *page) exitCodes() string {
	if command, _, _ := strings.Cut(p.name, " "); slices.Contains(withoutVerdict, command) {
		return "Exit codes: 0 success, 2 usage error, 3 any other error\n"
	}
	return cli.ExitCodesHelp
}

// commandGroup is a part of a list of commands.
type commandGroup struct {
	Title    string
	Commands []*urfave.Command
}

// inGroup lists commands under a title in the help, and returns them.
func inGroup(title string, commands ...*urfave.Command) []*urfave.Command {
	for _, cmd := range commands {
		cmd.Category = title
	}
	return commands
}

// groupsOf divides commands by the titles of inGroup. Unlike package urfave, it keeps their order.
func groupsOf(commands []*urfave.Command) (groups []commandGroup) {
	untitled := "Commands"
	for i, cmd := range commands {
		if i == 0 || cmd.Category != commands[i-1].Category {
			groups = append(groups, commandGroup{Title: cmp.Or(cmd.Category, untitled)})
			untitled = "Other commands"
		}
		last := &groups[len(groups)-1]
		last.Commands = append(last.Commands, cmd)
	}
	return groups
}

// synopsis returns the usage line, such as "ordeal ctl get KEY [flags]".
func (p *page) synopsis() string {
	words := []string{"ordeal", p.name, p.args}
	if len(p.list.Names()) > 0 {
		words = append(words, "[flags]")
	}
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " ")
}

// helpCommand returns `ordeal help`.
func helpCommand() *urfave.Command {
	c := subcommand{
		name:  "help",
		args:  "[COMMAND]",
		short: "Print the full help of a command, with all of its flags",
		examples: `  ordeal help run
  ordeal help test etcd
  ordeal help ctl bench`,
		flags: noFlags(nil),
	}
	cmd := c.build()
	cmd.Action = func(ctx context.Context, cmd *urfave.Command) error {
		return c.perform(ctx, cmd, func(ctx context.Context, words []string) error {
			return printFullHelp(ctx, cmd.Root(), words)
		})
	}
	return cmd
}

// printFullHelp prints the full help of the command that the words name.
func printFullHelp(ctx context.Context, root *urfave.Command, words []string) error {
	cmd, rest, err := findCommand(root, words)
	switch {
	case err != nil:
		return err
	case len(rest) > 0 && len(cmd.Commands) > 0:
		return unknownCommand(cmd, rest[0])
	case len(rest) > 0:
		return runs.Usagef("help: unexpected argument %q; use `ordeal help %s`", rest[0], pageOf(cmd).name)
	case cmd.SkipFlagParsing: // an adapter in Go prints its own help
		return cmd.Run(ctx, []string{cmd.Name, "help"})
	}
	printHelp(root.Writer, cmd, true /* full */)
	return nil
}

// findCommand returns the command below cmd that the first words name, and the remaining words. It
// loads the command, but not in order to run it.
func findCommand(cmd *urfave.Command, words []string) (found *urfave.Command, rest []string, err error) {
	for len(words) > 0 && cmd.Command(words[0]) != nil {
		cmd = cmd.Command(words[0])
		words = words[1:]
	}
	if load := pageOf(cmd).load; load != nil {
		return load(words, true /* forHelp */)
	}
	return cmd, words, nil
}
