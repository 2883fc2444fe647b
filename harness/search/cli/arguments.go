package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
)

// Parse parses the arguments of a program that has only this searcher: flags, or "replay DIR" with
// flags. It returns flag.ErrHelp for -h, and otherwise a usage error.
//
// It uses package flag, because the processes of simulated runs import this package, and everything
// that they import is compiled again on each machine.
func (cmd *Command) Parse(args []string) error {
	list := cmd.flagListFor(args)
	cmd.FlagSet.SetOutput(io.Discard)
	parseFlags := func(args []string) error {
		err := cmd.FlagSet.Parse(args)
		if err != nil && !errors.Is(err, flag.ErrHelp) {
			return list.UsageError(err)
		}
		return err
	}
	if isReplay(args) {
		if err := parseFlags(args[1:]); err != nil {
			return err
		}
		if cmd.FlagSet.NArg() == 0 {
			return runs.Usagef("%s takes one argument, a run directory or a case; got 0", args[0])
		}
		cmd.inspect.Debugs = args[0] == debugCommand
		cmd.ReplayPath = cmd.FlagSet.Arg(0)
		args = cmd.FlagSet.Args()[1:] // package flag stops at an argument
	}
	if err := parseFlags(args); err != nil {
		return err
	}
	if cmd.FlagSet.NArg() > 0 {
		return runs.Usagef("unexpected argument %q (only flags are accepted; see -h)", cmd.FlagSet.Arg(0))
	}
	return nil
}

// isReplay reports whether the arguments of a program request a replay, with or without a debugger.
func isReplay(args []string) bool {
	return len(args) > 0 && (args[0] == replayCommand || args[0] == debugCommand)
}

// flagListFor returns the flags that a program with the given arguments accepts.
func (cmd *Command) flagListFor(args []string) FlagList {
	switch {
	case !isReplay(args):
		return cmd.FlagList()
	case args[0] == debugCommand:
		return cmd.DebugFlagList()
	}
	return cmd.ReplayFlagList()
}

// unknownLevel returns the error for a name that is neither a level of reads nor an isolation
// level.
func unknownLevel(name string) error {
	valid := []string{"linearizable", "own-writes", "monotonic", "stale", "eventual"}
	advice := fmt.Sprintf("for reads, want %s; for transactions, want %s", strings.Join(valid, ", "), txn.LevelNames())
	for level := txn.StrictSerializable; level <= txn.ReadUncommitted; level++ {
		valid = append(valid, level.String())
	}
	return fmt.Errorf("unknown level %q %s", name, phrase.SuggestOr(name, valid, advice))
}

// ParseConsistency parses a value of -consistency: a level of reads, an isolation level, or one of
// each with a comma between them. It returns the names, or "" for a level that is not given.
func ParseConsistency(list string) (reads, isolation string, err error) {
	for _, name := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		level := &isolation
		if _, err := checker.ParseReads(name); err == nil {
			level = &reads
		} else if _, err := txn.ParseLevel(name); err != nil {
			return "", "", unknownLevel(name)
		}
		if *level != "" {
			return "", "", errors.New("want at most one level of reads and one isolation level")
		}
		*level = name
	}
	return reads, isolation, nil
}

// checkedFlag is a flag.Value that validates and stores its text by calling set.
type checkedFlag struct {
	// text is the last value that was set, even if it was invalid.
	text string
	// set validates and stores a value.
	set func(text string) error
}

// String implements flag.Value. It returns the text as it was given, not the parsed value.
func (v *checkedFlag) String() string { return v.text }

// Set implements flag.Value.
func (v *checkedFlag) Set(text string) error {
	v.text = text
	return v.set(text)
}

// DefineFlag defines a flag whose text is validated and stored by set. It calls set with the
// default immediately and ignores the error, because the default is validated where it is used.
func DefineFlag(fs *flag.FlagSet, name string, value any, usage string, set func(text string) error) {
	v := &checkedFlag{set: set}
	_ = v.Set(fmt.Sprint(value))
	fs.Var(v, name, usage)
}

// Number returns a set function for DefineFlag that parses an integer in [lo, hi] into *to. It
// leaves *to unchanged after an error. hi must fit in T.
func Number[T int | uint64](to *T, lo, hi uint64) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n < lo || n > hi {
			return fmt.Errorf("want an integer from %d to %d", lo, hi)
		}
		*to = T(n)
		return nil
	}
}

// timeFlag returns a set function for DefineFlag that parses a duration in [lo, hi] into *to.
func timeFlag(to *time.Duration, lo, hi time.Duration) func(string) error {
	return func(text string) (err error) {
		*to, err = time.ParseDuration(text)
		if err != nil || *to < lo || *to > hi {
			return fmt.Errorf("want a duration from %v to %v, such as 30s or 2m", lo, hi)
		}
		return nil
	}
}

// IsSet reports whether the named flag was set on the command line. A default from SetDefault does
// not count.
func IsSet(fs *flag.FlagSet, name string) (set bool) {
	fs.Visit(func(f *flag.Flag) { set = set || f.Name == name })
	return set
}

// RejectFlags returns an error if one of the named flags was given although the condition makes it
// meaningless. The message is "-NAME does not apply " followed by context, such as "with -json". It
// returns nil if condition is false, so that a list of calls can be combined with cmp.Or.
func RejectFlags(fs *flag.FlagSet, condition bool, context string, names ...string) (err error) {
	fs.Visit(func(f *flag.Flag) {
		if condition && err == nil && slices.Contains(names, f.Name) {
			err = runs.Usagef("-%s does not apply %s; remove it", f.Name, context)
		}
	})
	return err
}

// FlagsExcept returns the names of the flags of fs other than the given ones. With RejectFlags it
// lists the flags that do apply, so that a flag added later is rejected by default.
func FlagsExcept(fs *flag.FlagSet, names ...string) (others []string) {
	fs.VisitAll(func(f *flag.Flag) {
		if !slices.Contains(names, f.Name) {
			others = append(others, f.Name)
		}
	})
	return others
}
