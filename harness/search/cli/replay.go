package cli

import (
	"flag"
	"path/filepath"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/delve"
)

// The commands that repeat a recorded run.
const (
	replayCommand = "replay"
	debugCommand  = "debug"
)

// The names of the flags that only a replay has, and of those of the command debug.
var (
	observingFlags = []string{"print", "at"}
	debugFlags     = []string{"at", "node", "break", "listen"}
)

// defineInspectFlags defines those of the named flags that the system does not have itself.
func (cmd *Command) defineInspectFlags(names []string) {
	f := &cmd.inspect
	all := flag.NewFlagSet("", flag.ContinueOnError)
	all.Func("print", "print values whenever a node reaches a line, without changing the run; the `statement` is "+
		"'FILE:LINE EXPRESSION, ... [if CONDITION]'; may be repeated; requires Delve",
		func(text string) error {
			statement, err := delve.ParsePrint(text)
			f.Prints = append(f.Prints, statement)
			return err
		})
	all.StringVar(&f.At, "at", "",
		"`point` at which to begin: the number of a step of the report, a time such as 11.3s, or "+search.AtFailure)
	all.StringVar(&f.Node, "node", "", "`name` of the node to debug; the default is the one that the step concerns")
	all.StringVar(&f.BreakAt, "break", "", "continue from that point until the node reaches this `location`, "+
		"which is FILE:LINE or a function")
	all.StringVar(&f.Listen, "listen", "", "wait for an editor at this `address`, such as 127.0.0.1:2345, "+
		"instead of opening a terminal")
	for _, name := range names {
		if defined := all.Lookup(name); cmd.FlagSet.Lookup(name) == nil {
			cmd.FlagSet.Var(defined.Value, name, defined.Usage)
		}
	}
}

// DebugFlagList returns the flags that the command debug accepts.
func (cmd *Command) DebugFlagList() FlagList {
	cmd.defineInspectFlags(debugFlags)
	return FlagList{FlagSet: cmd.FlagSet, Groups: []FlagGroup{{Title: "Flags", Names: debugFlags}}}
}

// Debugs reports whether the command is debug.
func (cmd *Command) Debugs() bool { return cmd.inspect.Debugs }

// AcceptsEditor reports whether a debugger must be reachable from this machine's network.
func (cmd *Command) AcceptsEditor() bool { return cmd.inspect.Listen != "" }

// loadReplay loads the run that ReplayPath names, and gives its options to the system's flags that
// the user has not set.
func (cmd *Command) loadReplay() (err error) {
	err = RejectFlags(cmd.FlagSet, cmd.inspect.IsRequested(), "while a run is observed", "shrink", "repeat")
	if err != nil {
		return err
	}
	given := map[string]string{}
	for _, name := range cmd.options {
		if IsSet(cmd.FlagSet, name) {
			given[name] = cmd.FlagSet.Lookup(name).Value.String()
		}
	}
	if cmd.replayer, err = cmd.LoadReplay(given, cmd.inspect); err != nil {
		return err
	}
	for _, name := range cmd.options {
		value, isRecorded := cmd.Options[name]
		if !isRecorded || IsSet(cmd.FlagSet, name) {
			continue
		}
		if err := cmd.FlagSet.Set(name, value); err != nil {
			return runs.Usagef("%s: -%s=%s: %w", filepath.Join(cmd.ReplayPath, runs.SummaryFile), name, value, err)
		}
	}
	return nil
}
