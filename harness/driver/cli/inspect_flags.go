package cli

import (
	"flag"
	"path/filepath"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/internal/delve"
)

// The commands that repeat a recorded run.
const (
	replayCommand = "replay"
	debugCommand  = "debug"
)

// The names of the flags that only a replay has, and of those of the command debug.
var (
	observingFlags = []string{"print", "at", "capture"}
	debugFlags     = []string{"at", "node", "break", "listen"}
)

// defineInspectFlags defines those of the named flags that the system does not have itself.
func (d *Command) defineInspectFlags(names []string) {
	f := &d.inspect
	all := flag.NewFlagSet("", flag.ContinueOnError)
	all.Func("print", "print values whenever a node reaches a line, without changing the run; the `statement` is "+
		"'FILE:LINE EXPRESSION, ... [if CONDITION]'; may be repeated; requires Delve",
		func(text string) error {
			print, err := delve.ParsePrint(text)
			f.Prints = append(f.Prints, print)
			return err
		})
	all.StringVar(&f.At, "at", "", "`moment` at which to begin: the number of a step of the report, a time such as 11.3s, or "+
		driver.AtFailure)
	all.StringVar(&f.Capture, "capture", "", "write the packets between simulated servers to this `file`, for Wireshark")
	all.StringVar(&f.Node, "node", "", "`name` of the node to debug; the default is the one that the step concerns")
	all.StringVar(&f.BreakAt, "break", "", "continue from that moment until the node reaches this `location`, "+
		"which is FILE:LINE or a function")
	all.StringVar(&f.Listen, "listen", "", "wait for an editor at this `address`, such as 127.0.0.1:2345, "+
		"instead of opening a terminal")
	for _, name := range names {
		if defined := all.Lookup(name); d.FlagSet.Lookup(name) == nil {
			d.FlagSet.Var(defined.Value, name, defined.Usage)
		}
	}
}

// DebugFlagList returns the flags that the command debug accepts.
func (d *Command) DebugFlagList() FlagList {
	d.defineInspectFlags(debugFlags)
	return FlagList{FlagSet: d.FlagSet, Groups: []FlagGroup{{Title: "Flags", Names: debugFlags}}}
}

// Debugs reports whether the command is debug.
func (d *Command) Debugs() bool { return d.inspect.Debugs }

// AcceptsEditor reports whether a debugger must be reachable from this machine's network.
func (d *Command) AcceptsEditor() bool { return d.inspect.Listen != "" }

// loadReplay loads the run that ReplayPath names, and gives its options to the system's flags that
// the user has not set.
func (d *Command) loadReplay() (err error) {
	if err := RejectFlags(d.FlagSet, d.inspect.IsRequested(), "while a run is observed", "shrink", "repeat"); err != nil {
		return err
	}
	given := map[string]string{}
	for _, name := range d.options {
		if IsSet(d.FlagSet, name) {
			given[name] = d.FlagSet.Lookup(name).Value.String()
		}
	}
	if d.replayer, err = d.LoadReplay(given, d.inspect); err != nil {
		return err
	}
	for _, name := range d.options {
		value, isRecorded := d.Options[name]
		if !isRecorded || IsSet(d.FlagSet, name) {
			continue
		}
		if err := d.FlagSet.Set(name, value); err != nil {
			return harness.Usagef("%s: -%s=%s: %w", filepath.Join(d.ReplayPath, harness.SummaryFile), name, value, err)
		}
	}
	return nil
}
