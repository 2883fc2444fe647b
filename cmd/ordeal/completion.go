package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v3"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/checker/txn"
	"ordeal/cluster/simtest/bugs"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
)

// shells lists the shells for which `ordeal completion` has a script.
var shells = []string{"bash", "zsh", "fish"}

// bashCompletion replaces the script of package urfave, which needs the package bash-completion and
// cannot complete -flag=value.
const bashCompletion = `_ordeal() {
	local line=${COMP_LINE:0:COMP_POINT} words current= request= candidate
	read -ra words <<<"$line"
	if [[ $line != *[[:space:]] ]]; then
		current=${words[${#words[@]}-1]}
		unset "words[${#words[@]}-1]"
	fi
	[[ $current == -* ]] && request=$current
	COMPREPLY=()
	while IFS=: read -r candidate _; do
		# Bash replaces only the text after the last equals sign.
		[[ $candidate == "$current"* ]] && COMPREPLY+=("${candidate#"${current%"${current##*=}"}"}")
	done < <("${words[0]/#\~/$HOME}" "${words[@]:1}" "$request" --generate-shell-completion 2>/dev/null)
	[[ ${COMPREPLY[0]-} == *= ]] && compopt -o nospace 2>/dev/null
	return 0
}
complete -o default -F _ordeal ordeal
`

// configureCompletion turns the command that package urfave adds into `ordeal completion`.
func configureCompletion(cmd *urfave.Command) {
	scripts := &urfave.Command{Commands: cmd.Commands}
	*cmd = *subcommand{
		name:    "completion",
		args:    "SHELL",
		short:   "Print a script that completes commands and flags in bash, zsh or fish",
		choices: shells,
		examples: `  source <(ordeal completion bash)     # in ~/.bashrc
  source <(ordeal completion zsh)      # in ~/.zshrc, after compinit
  ordeal completion fish > ~/.config/fish/completions/ordeal.fish`,
		flags: noFlags(func(ctx context.Context, args []string) error {
			shell, err := oneArgument("completion", "one of "+strings.Join(shells, ", "), args)
			switch {
			case err != nil:
				return err
			case !slices.Contains(shells, shell):
				return runs.Usagef("unknown shell %q %s", shell, phrase.Suggest(shell, shells))
			case shell == "bash":
				_, err = io.WriteString(cmd.Root().Writer, bashCompletion)
				return err
			}
			return scripts.Command(shell).Action(ctx, cmd)
		}),
	}.build()
}

// argsKey is the key of the program's arguments in the Metadata of the root command.
const argsKey = "args"

// printCompletions prints the words that may continue the command line, one per line and with an
// optional description after a colon. The shell selects those that fit. It passes the word at the
// cursor only if that begins with a dash.
func printCompletions(_ context.Context, cmd *urfave.Command) {
	root := cmd.Root()
	args := root.Metadata[argsKey].([]string)
	args = args[:len(args)-1] // the flag that requests completions
	last := ""
	if len(args) > 0 {
		last = args[len(args)-1]
	}
	for _, line := range completions(cmd, last) {
		fmt.Fprintln(root.Writer, line)
	}
}

// completions returns the lines of printCompletions. last is the last argument, or "".
func completions(cmd *urfave.Command, last string) []string {
	root := cmd.Root()
	given := slices.DeleteFunc(cmd.Args().Slice(), func(arg string) bool { return arg == "" })
	if cmd == root.Command("help") {
		// The words name another command, whose subcommands or systems may follow.
		cmd = root
		for len(given) > 0 && cmd.Command(given[0]) != nil {
			cmd = cmd.Command(given[0])
			given = given[1:]
		}
	}
	choices := pageOf(cmd).choices
	cmd, _, err := findCommand(cmd, given)
	if err != nil {
		return nil
	}

	if strings.HasPrefix(last, "-") {
		return flagCompletions(pageOf(cmd), last)
	}
	if len(given) == 0 && choices != nil {
		return choices
	}
	return xslices.Map(cmd.VisibleCommands(), func(c *urfave.Command) string { return c.Name + ":" + c.Usage })
}

// flagCompletions returns the flags that begin with word or, after an equals sign, the flag with
// each of its values. Only the last element of a comma-separated list is completed.
func flagCompletions(p *page, word string) (lines []string) {
	text := strings.TrimLeft(word, "-")
	dashes := strings.TrimSuffix(word, text)
	typed, _, hasValue := strings.Cut(text, "=")
	for _, name := range p.list.Visible().Names() {
		f := p.list.FlagSet.Lookup(name)
		_, usage := flag.UnquoteUsage(f)
		switch {
		case hasValue && name == typed:
			prefix := word[:strings.LastIndexAny(word, "=,")+1]
			values := flagValues(name, strings.TrimPrefix(word, prefix))
			lines = xslices.Map(values, func(value string) string { return prefix + value })
		case hasValue || !strings.HasPrefix(name, typed):
		case isBoolFlag(f):
			lines = append(lines, dashes+name+":"+usage)
		default:
			lines = append(lines, dashes+name+"=:"+usage)
		}
	}
	return lines
}

// flagValues returns the values of a flag, or nil if they are no fixed list. typed is the
// beginning of the value.
func flagValues(name, typed string) []string {
	switch name {
	case "workload":
		return append(workloads.Names(), "all")
	case "nemesis":
		if strings.Contains(typed, "/") {
			return xslices.Map(nemesis.All().Variants(), func(v fault.Variant) string { return v.Name })
		}
		return append(nemesis.All(), "all", "none", cli.ListValue)
	case "bug":
		return append(xslices.Map(bugs.All(), func(b bugs.Bug) string { return b.Name }), cli.ListValue)
	case "model":
		return xslices.Map(formats.Models, func(m *formats.Model) string { return m.Name })
	case "consistency":
		reads := []string{
			"linearizable", string(checker.OwnWrites), string(checker.MonotonicReads), string(checker.StaleReads),
			string(checker.EventualReads),
		}
		return append(reads, strings.Split(strings.Replace(txn.LevelNames(), " or ", ", ", 1), ", ")...)
	}
	return nil
}
