package main

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v3"

	"ordeal/cluster/simtest/runner"
	"ordeal/cmd/internal/stress"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/servers/adapters"
)

// replayCommand is `ordeal replay`. It finds out which system a run has tested, and passes its
// flags on to the searcher of that system.
var replayCommand = subcommand{
	name:       "replay",
	args:       "DIR|CASE [SYSTEM]",
	ownSignals: true,
	short:      "Repeat a recorded run, or check whether its failure is fixed",
	details: `The new run is written to DIR/replay. You can edit DIR/schedule.txt first, in which case the traces
will differ. A real-time run that failed is tried up to 5 times to reproduce the failure.

A seed reproduces a run only on the same build. On another build, the command runs the failure's
case with many timings, and then tries new seeds. A case is a small regression test that provokes
the failure; DIR/case.yaml is created if necessary, and CASE is a copy of such a file. The result is
"still fails" (exit code 1), "fixed" (0) or "cannot tell" (3).

SYSTEM replaces the system of a run of ` + "`ordeal test`" + `: with another version, or with your copy of its
ordeal.yaml. Likewise, a flag of the system replaces the recorded value. For a Go test, SYSTEM is a
directory in your copy of its module.

-print observes the recorded run itself, on the build that has performed it. The printed
values also appear in the logs and the report in DIR/replay. They end soon after the failure, unless
-at is later. Each execution of the line takes about 3 ms, so use -at for a line that runs often.`,
	examples: `  ordeal replay out/register-7
  ordeal replay out/register-7 -shrink=5m
  ordeal replay out/register-7 -print='kv.go:120 req.Key, s.term if req.Key == "k3"'
  ordeal replay out/register-7 etcd@v3.7.4
  ordeal replay testdata/cases/lost-write.yaml`,
	hiddenFlags: contributorFlags,
}

// buildReplay returns the command for package urfave.
func buildReplay() *urfave.Command {
	c := replayCommand
	c.load = func(args []string, _ bool) (*urfave.Command, []string, error) {
		list := replayFlags()
		run := func(_ context.Context, args []string) error { return replayRun(c.name, args, list.FlagSet) }
		return replayCommand.bind(list, run), args, nil
	}
	return c.build()
}

// replayUsage describes the flags that mean something else in a replay than in a search, or whose
// description depends on the system.
var replayUsage = map[string]string{
	"shrink": "maximum CPU `time` to search for a smaller run with the same failure, which is written to " +
		"DIR/shrunk, and again to create its regression case",
	"repeat": "maximum `number` of attempts to reproduce a failure in real time or on a changed build",
	"for":    "maximum `duration` of checking a fix; the same command then continues",
	"v":      "print the logs of the nodes",
	"json":   "print only the two summaries, as one JSON object",
	"nodes":  "`number` of nodes that store data",
	"set":    "`settings`, as for the command that has recorded the run",
	"bug":    "`name` of a planted bug; -bug= replays the run without its bug",
	"at":     "with -print, the `moment` at which to begin: the number of a step of the report, or a time such as 11.3s",
}

// replayFlags returns the flags that the replay of some system accepts. They only store their text.
func replayFlags() cli.FlagList {
	store := storeReplayFlags(storeReplayCLI())
	file := anyFileCLI().ReplayFlagList()
	common := cli.FlagGroup{Title: "Flags"}
	storeOnly := cli.FlagGroup{Title: "For runs of ordeal run"}
	fileOnly := cli.FlagGroup{Title: "For runs of ordeal test"}
	fs := flag.NewFlagSet("replay", flag.ContinueOnError)
	for _, name := range slices.Concat(store.Names(), file.Names()) {
		if fs.Lookup(name) != nil {
			continue
		}
		group := &common
		original := store.FlagSet.Lookup(name)
		if !slices.Contains(file.Names(), name) {
			group = &storeOnly
		} else if !slices.Contains(store.Names(), name) {
			group = &fileOnly
			original = file.FlagSet.Lookup(name)
		}
		group.Names = append(group.Names, name)

		usage, isReworded := replayUsage[name]
		if !isReworded {
			usage = original.Usage
		}
		switch {
		case isBoolFlag(original):
			fs.Bool(name, false, usage)
		case name == "print":
			fs.Var(new(repeatedFlag), name, usage)
		default:
			fs.String(name, "", usage)
		}
	}
	short := []string{"shrink", "print", "at", "v", "json", "bug", "repeat", "for", "bin", "upgrade-to"}
	return cli.FlagList{FlagSet: fs, Groups: []cli.FlagGroup{common, storeOnly, fileOnly}, Short: short}
}

// repeatedFlag is a flag.Value that keeps the text of each of its occurrences.
type repeatedFlag []string

// String implements flag.Value.
func (f *repeatedFlag) String() string { return strings.Join(*f, " ") }

// Set implements flag.Value.
func (f *repeatedFlag) Set(text string) error {
	*f = append(*f, text)
	return nil
}

// setFlags returns the flags that are set in fs, as arguments.
func setFlags(fs *flag.FlagSet) (args []string) {
	fs.Visit(func(f *flag.Flag) {
		values := []string{f.Value.String()}
		if repeated, ok := f.Value.(*repeatedFlag); ok {
			values = *repeated
		}
		for _, value := range values {
			args = append(args, "-"+f.Name+"="+value)
		}
	})
	return args
}

// storeReplayCLI returns the command that replays a run of the simulated store.
func storeReplayCLI() *cli.Command {
	d := storeCLI()
	defineTrace(d)
	return d
}

// storeReplayFlags returns the flags that the result of storeReplayCLI accepts.
func storeReplayFlags(d *cli.Command) cli.FlagList {
	list := d.ReplayFlagList()
	list.Groups = append(list.Groups, cli.FlagGroup{Names: []string{"trace"}})
	return list
}

// replayRun performs the command replay or debug for the run in args[0], and passes on the flags
// that are set in fs. It returns a usage error for a flag that does not apply to the run's system,
// and for a run that another program has recorded. Otherwise the result carries the exit code of
// the replay.
func replayRun(command string, args []string, fs *flag.FlagSet) error {
	if len(args) == 0 || len(args) > 2 {
		return runs.Usagef("%s takes a run directory or a case, and optionally a system; got %d arguments",
			command, len(args))
	}
	dir := args[0]
	system, err := systemToReplay(dir, args[1:])
	if err != nil {
		return err
	}
	passed := append([]string{command, dir}, setFlags(fs)...)

	var d *cli.Command
	switch name, version := adapters.SplitVersion(system); {
	case system == simulatedStore:
		d = storeReplayCLI()
		others := cli.FlagsExcept(fs, storeReplayFlags(d).Names()...)
		err = cli.RejectFlags(fs, command == replayCommand.name, "to runs recorded by ordeal run", others...)
	case system == stress.Program:
		d = stressReplayCLI(args[1:])
		others := cli.FlagsExcept(fs, d.ReplayFlagList().Names()...)
		err = cli.RejectFlags(fs, command == replayCommand.name, "to runs recorded by "+stress.Program, others...)
	case isAdapter(name):
		return execAdapter(name, version, passed)
	default:
		if d, err = newTestCLI(name, version); err != nil {
			return err
		}
		others := cli.FlagsExcept(fs, cli.FlagsExcept(d.ReplayFlagList().FlagSet)...)
		err = cli.RejectFlags(fs, command == replayCommand.name, "to runs recorded by ordeal test", others...)
	}
	if err != nil {
		return err
	}
	d.ReplayCommand = replayAnywhere
	return cli.Exit(d.Main(passed))
}

// systemToReplay returns the system that the run in dir has tested, or the one that the user has
// named instead. named has at most one element.
func systemToReplay(dir string, named []string) (string, error) {
	summary, recordedCase, err := search.ReadRecorded(dir)
	if err != nil {
		return "", err
	}
	if recordedCase != nil && recordedCase.Program == "" {
		return systemOfCase(dir, named)
	}
	system, isTest := strings.CutPrefix(summary.Program, runs.TestPrefix)
	switch {
	case summary.Program == stress.Program:
		return stress.Program, nil
	case !isTest && summary.Program != runner.Program:
		return "", runs.Usagef("%s was recorded by another program; replay it with: %s", dir, summary.Replay)
	case !isTest && len(named) > 0:
		return "", runs.Usagef("unexpected argument %q: %s is a run of the simulated store", named[0], dir)
	case !isTest:
		return simulatedStore, nil
	case len(named) > 0:
		return named[0], nil
	}
	if name, _ := adapters.SplitVersion(system); filepath.IsAbs(name) {
		if _, err := os.Stat(name); err != nil {
			local := "." + strings.TrimPrefix(system, filepath.Dir(name))
			return "", runs.Usagef("the run tested %s, which does not exist here; next to your copy, run: "+
				"ordeal replay %s %s", name, runs.ShellQuote(runs.Absolute(dir)), runs.ShellQuote(local))
		}
	}
	return system, nil
}

// systemOfCase returns the user's system for the case in a file. Unless the user has named it, that
// is the nearest ordeal.yaml in or above the directory of the case, or else that of the working
// directory.
func systemOfCase(path string, named []string) (string, error) {
	if len(named) > 0 {
		return named[0], nil
	}
	for dir := runs.Absolute(path); dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		if file := adapters.File(dir); file != "" {
			return file, nil
		}
	}
	if file := adapters.File("."); file != "" {
		return runs.Absolute(file), nil
	}
	return "", runs.Usagef("%s is a case of your own system, whose ordeal.yaml was not found; name it: "+
		"ordeal replay %[1]s SYSTEM", path)
}

// replayAnywhere returns a command that replays the run in dir, whatever the working directory. It
// selects the same Go if the user has chosen one, since a replay may compile the server.
func replayAnywhere(dir string) string {
	command := runs.Command() + " replay " + runs.ShellQuote(runs.Absolute(dir))
	if toolchain := os.Getenv("GOTOOLCHAIN"); strings.HasPrefix(toolchain, "go") {
		return "GOTOOLCHAIN=" + runs.ShellQuote(toolchain) + " " + command
	}
	return command
}
