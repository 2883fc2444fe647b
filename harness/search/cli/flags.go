package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Bounds and defaults of the flags.
const (
	// SeedsMax bounds -seeds. It is also the number of seeds of an open-ended search.
	SeedsMax = 1_000_000
	// searchMax bounds -for and -shrink.
	searchMax = 1000 * time.Hour
	// defaultKeep limits the directories of passing runs, which take 1 to 2 MB each.
	defaultKeep = 100
)

// ListValue is the value of a flag that requests a list of the valid values.
const ListValue = "list"

// New returns the command with the given name, and adds the common flags to fs,
// with defaults from c. The flags that fs already has are the system's options, which are recorded
// with each run. Flags that are added later belong to the command, and are not recorded.
func New(name string, fs *flag.FlagSet, c harness.Config) *Command {
	cmd := &Command{
		Searcher:  search.New(name, c.Config),
		System:    c.System,
		FlagSet:   fs,
		Usage:     "Usage:\n  " + name + " [flags]\n  " + name + " replay DIR [flags]\n",
		ShortHelp: slices.Clip(shortFlags),
		options:   FlagsExcept(fs),
	}
	cmd.InProcess = func(c runs.Config) (*runs.Summary, error) { return harness.InProcess(cmd.System)(c) }
	cmd.Defaults = map[string]string{}
	fs.VisitAll(func(f *flag.Flag) { cmd.Defaults[f.Name] = f.DefValue })
	cmd.defineRunFlags(fs)
	cmd.defineSearchFlags(fs)
	cmd.defineOutputFlags(fs)
	cmd.defineAdvancedFlags(fs)
	if cmd.Wall {
		cmd.SetDefault("shrink", 2*search.DefaultShrink)
	}
	return cmd
}

// defineRunFlags defines the flags that select the runs. Like the functions below, it corresponds
// to one group of commonFlags, which must list each of its flags.
func (cmd *Command) defineRunFlags(fs *flag.FlagSet) {
	fs.StringVar(&cmd.Workload, "workload", cmd.Workload,
		"comma-separated workload `names` ("+strings.Join(workloads.Names(), ", ")+
			"), or \"all\" for every workload that the system supports")
	DefineFlag(fs, "nemesis", cmd.Nemesis,
		"comma-separated `names` of fault families or variants, or \"all\" or \"none\"; \"list\" prints them",
		cmd.setNemesis)
	DefineFlag(fs, "seed", cmd.Seed, "first random `seed` to run", Number(&cmd.Seed, 0, math.MaxUint64))
	DefineFlag(fs, "seeds", 1, "`number` of consecutive seeds to run for each workload; 0 runs only the saved regression cases",
		Number(&cmd.Seeds, 0, SeedsMax))
	DefineFlag(fs, "duration", cmd.Duration,
		"`length` of the period of random faults with which each run begins, on the cluster's clock; "+
			"the steps that follow inject further faults, and may take much longer",
		timeFlag(&cmd.Duration, runs.DurationMin, runs.DurationMax))
	DefineFlag(fs, "clients", cmd.Clients, "`number` of concurrent clients", Number(&cmd.Clients, 1, runs.ClientsMax))
}

// defineSearchFlags defines the flags for searching and shrinking.
func (cmd *Command) defineSearchFlags(fs *flag.FlagSet) {
	fs.BoolVar(&cmd.UntilFail, "until-fail", false,
		"run seeds until one fails, ignoring known bugs and behavior that the system documents (at most -seeds, if set)")
	fs.Func("known",
		"ignore failures whose name or description matches this `regexp`, or a rule such as "+
			"'{check: stale read, fault: partition}', and exclude them from the exit code; may be repeated",
		cmd.addKnown)
	fs.StringVar(&cmd.BaseRevision, "base", "",
		"fail only for failures that this `revision` does not have, such as origin/main, and list the others; "+
			"also list the kinds of events whose rates differ")
	fs.StringVar(&cmd.casesPath, "cases", search.CasesDir,
		"`directory` or file of the cases that run first, as regression tests; an empty value skips them")
	DefineFlag(fs, "for", time.Duration(0),
		"`duration` for which to start further runs, up to any given number", timeFlag(&cmd.For, 0, searchMax))
	DefineFlag(fs, "shrink", search.DefaultShrink,
		"maximum CPU `time` for shrinking a failed run, and again for creating its regression case, or elapsed "+
			"time if it ran in real time (0 disables both)",
		timeFlag(&cmd.ShrinkBudget, 0, searchMax))
	DefineFlag(fs, "repeat", 1, "`number` of times to run each seed with the same faults (real-time runs only)",
		Number(&cmd.Repetitions, 1, cases.AttemptsMax))
}

// defineOutputFlags defines the flags that determine what is printed and kept.
func (cmd *Command) defineOutputFlags(fs *flag.FlagSet) {
	fs.StringVar(&cmd.Out, "out", cmp.Or(cmd.Out, runs.DefaultOut), "output `directory`")
	DefineFlag(fs, "keep", defaultKeep,
		"`number` of seeds for which the output of passing runs is kept", Number(&cmd.Keep, 0, SeedsMax))
	fs.BoolVar(&cmd.Verbose, "v", false,
		"print a line for each run, counts of the injected faults and the covered states, and details of failures")
	fs.BoolVar(&cmd.JSON, "json", false, "print only each run's summary, as one JSON object per line")
	fs.StringVar(&cmd.JUnit, "junit", "", "write a JUnit report to this `file`")
}

// defineAdvancedFlags defines the run options that most users do not need.
func (cmd *Command) defineAdvancedFlags(fs *flag.FlagSet) {
	fs.Var(&checkedFlag{set: cmd.readSchedule}, "schedule",
		"read all faults and steps from this `file`, such as the schedule.txt of an earlier run")
	DefineFlag(fs, "checks", cmp.Or(cmd.Checks, allChecks),
		"`set` of checks: all, or history, which checks only the history and panics", cmd.setChecks)
	fs.IntVar(&cmd.Knobs.Rate, "rate", cmd.Knobs.Rate,
		fmt.Sprintf("total `operations` per second across all clients, %d to %d (0 uses the system's default)",
			workloads.RateMin, workloads.RateMax))
	fs.Var(&checkedFlag{set: cmd.setConsistency}, "consistency",
		"`level` to check instead of the one that the system declares. For reads of registers: linearizable, "+
			"own-writes, monotonic or stale. For transactions: "+txn.LevelNames()+
			". To set both, separate them with a comma")
}

// addKnown adds the rule in a value of -known, unless it is a duplicate.
func (cmd *Command) addKnown(text string) error {
	rule, err := known.ParseRule(text)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(cmd.Known, func(r known.Rule) bool { return r.String() == rule.String() }) {
		cmd.Known = append(slices.Clip(cmd.Known), rule)
	}
	if !slices.Contains(cmd.KnownLabels, rule.Label()) {
		cmd.KnownLabels = append(cmd.KnownLabels, rule.Label())
	}
	return nil
}

// setConsistency parses the value of -consistency. A level that it omits keeps its value.
func (cmd *Command) setConsistency(list string) error {
	reads, isolation, err := ParseConsistency(list)
	if err != nil {
		return err
	}
	if checker.Reads(reads) == checker.EventualReads {
		return errors.New("only `ordeal check` supports this level, for recorded histories")
	}
	cmd.Reads = cmp.Or(checker.Reads(reads), cmd.Reads)
	cmd.Consistency = cmp.Or(isolation, cmd.Consistency)
	cmd.choseIsolation = cmd.choseIsolation || isolation != ""
	return nil
}

// SetDefault changes the default of a flag. It has no effect on a flag that the user has set. The
// flag must exist. Its value changes too, but [IsSet] still reports false.
func (cmd *Command) SetDefault(name string, value any) {
	if f := cmd.FlagSet.Lookup(name); !IsSet(cmd.FlagSet, name) {
		f.DefValue = fmt.Sprint(value)
		_ = f.Value.Set(f.DefValue) // an invalid default is reported where it is used
	}
}

// CheckFlags checks the parsed flags without building or starting anything. It loads the run that
// ReplayPath names, records the system's options in Options, and then calls Validate. Open calls
// it.
func (cmd *Command) CheckFlags() error {
	if err := cmd.checkFlags(); err != nil {
		return runs.Usagef("%w", err)
	}
	if cmd.ReplayPath != "" {
		if err := cmd.loadReplay(); err != nil {
			return err
		}
	}
	if err := cmd.LoadCases(cmd.casesPath, cmd.casesPath == cmd.FlagSet.Lookup("cases").DefValue); err != nil {
		return err
	}

	// Only options that differ from their original defaults are recorded. A default that SetDefault
	// has changed therefore counts as a choice.
	cmd.Options = map[string]string{}
	for _, name := range cmd.options {
		if value := cmd.FlagSet.Lookup(name).Value.String(); value != cmd.Defaults[name] {
			cmd.Options[name] = value
		}
	}

	if cmd.Validate != nil {
		return cmd.Validate()
	}
	return nil
}

// Open calls CheckFlags and Prepare. Close must be called unless Open fails. Execute calls Open;
// other callers need it only if they perform the runs themselves.
func (cmd *Command) Open(ctx context.Context) error {
	if err := cmd.CheckFlags(); err != nil {
		return err
	}
	// An unusable path must be reported before the build and the runs, and not after them.
	if err := checkOutDir(cmd.Out); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(cmd.JUnit), 0o755); err != nil {
		return runs.Usagef("-junit=%s: %w", cmd.JUnit, err)
	}
	if cmd.Prepare != nil {
		if err := cmd.Prepare(ctx); err != nil {
			return err
		}
	} else if cmd.Executor == nil {
		if err := cmd.OmitUnsupported(ctx); err != nil {
			return err
		}
	}
	if err := cmd.checkPrepared(); err != nil {
		closeErr := cmd.Close()
		return errors.Join(err, closeErr)
	}
	return nil
}

// checkPrepared returns a usage error for a flag that does not apply to the system as Prepare has
// left it.
func (cmd *Command) checkPrepared() error {
	if cmd.Repetitions > 1 && !cmd.Wall && cmd.ReplayPath == "" {
		return runs.Usagef("-repeat does not apply to simulated runs, which are deterministic; use -seeds=%d",
			cmd.Repetitions)
	}
	if cmd.BaseRevision != "" && cmd.Base == nil {
		return runs.Usagef("-base does not apply to a system that Ordeal does not build; remove it")
	}
	return nil
}

// checkOutDir returns a usage error if a file is in the way of the directory of -out.
func checkOutDir(dir string) error {
	for path := dir; path != filepath.Dir(path) && dir != ""; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return runs.Usagef("%s is a file, so the runs cannot be written to %s; choose a directory with -out",
				path, dir)
		}
	}
	return nil
}

// commonExcept returns the names of the common flags, except for the given ones.
func commonExcept(except ...string) []string {
	return xslices.Difference(FlagList{Groups: commonFlags}.Names(), except)
}

// SearchesByDefault reports whether DefaultSearch applies, because no flag selects the runs or
// their length.
func (cmd *Command) SearchesByDefault() bool {
	selecting := []string{"seed", "seeds", "duration", "schedule", "repeat", "for", "until-fail"}
	isSet := func(name string) bool { return IsSet(cmd.FlagSet, name) }
	return cmd.DefaultSearch > 0 && cmd.ReplayPath == "" && !slices.ContainsFunc(selecting, isSet)
}

// checkFlags validates the combination of flags. A search without -seeds uses SeedsMax seeds. A
// flag that would have no effect is an error, so that no request is silently ignored.
func (cmd *Command) checkFlags() error {
	fs := cmd.FlagSet
	cmd.SeedsGiven = IsSet(fs, "seeds")
	cmd.RepeatGiven = IsSet(fs, "repeat")
	if cmd.SearchesByDefault() {
		cmd.For = cmd.DefaultSearch
		cmd.TestsEachWorkload = true // a limit that the user has not chosen must leave none untested
		cmd.UntilFail = true
	}
	if cmd.IsOpenEnded() {
		// Use as many seeds as fit without an overflow of the last one.
		cmd.Seeds = int(min(SeedsMax-1, math.MaxUint64-cmd.Seed)) + 1
	}
	if cmd.Seeds > 0 && cmd.Seed+uint64(cmd.Seeds-1) < cmd.Seed {
		return fmt.Errorf("-seed=%d -seeds=%d: the last seed would be larger than %d",
			cmd.Seed, cmd.Seeds, uint64(math.MaxUint64))
	}
	cmd.Workload = strings.ReplaceAll(cmd.Workload, " ", "")
	// Shrinking prints text and needs a directory, and a replay shrinks only on request.
	if cmd.JSON || cmd.ReplayPath != "" || cmd.Out == "" {
		cmd.SetDefault("shrink", time.Duration(0))
	}
	if !cmd.ChoosesWorkload || IsSet(fs, "workload") {
		if err := cmd.CheckWorkloads(); err != nil {
			return err
		}
	}

	return cmp.Or(
		RejectFlags(fs, cmd.ReplayPath != "", "to a replay, which uses the recorded settings",
			commonExcept(replayFlags...)...),
		RejectFlags(fs, cmd.Nemesis == ListValue, "with -nemesis=list", commonExcept("nemesis", "v", "json")...),
		RejectFlags(fs, cmd.Schedule != "", "with -schedule, which already specifies the faults", "nemesis"),
		RejectFlags(fs, cmd.JSON, "with -json", "v"),
		RejectFlags(fs, cmd.JSON && cmd.ShrinkBudget > 0, "with -json", "shrink"),
		RejectFlags(fs, cmd.Out == "", "with an empty -out", "keep"),
		RejectFlags(fs, cmd.Out == "" && cmd.ShrinkBudget > 0, "with an empty -out", "shrink"))
}

// setNemesis parses the value of -nemesis. It only validates the list, and also accepts ListValue.
func (cmd *Command) setNemesis(list string) (err error) {
	cmd.Nemesis = list
	if list != ListValue {
		_, err = nemesis.ParseSelection(list)
	}
	return err
}

// readSchedule reads and validates the file that -schedule names, and adds the ending of a run to its
// plan. It rejects an empty file, because an empty Schedule would generate the faults from the seed.
func (cmd *Command) readSchedule(file string) error {
	cmd.Schedule = ""
	if file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	cmd.Schedule = string(text)
	if cmd.Schedule == "" {
		return errors.New("the file is empty; use -nemesis=none for a run without faults")
	}
	plan, err := nemesis.ParsePlan(cmd.Schedule)
	if err != nil {
		return err
	}
	if complete := harness.WithEnding(plan); len(complete.Steps) > len(plan.Steps) {
		cmd.Schedule = complete.String()
	}
	return nil
}

// allChecks is the value of -checks that mutes nothing.
const allChecks = "all"

// setChecks parses the value of -checks.
func (cmd *Command) setChecks(value string) error {
	switch value {
	case allChecks:
		cmd.Checks = ""
	case runs.HistoryChecks:
		cmd.Checks = value
	default:
		return fmt.Errorf("want %s or %s", allChecks, runs.HistoryChecks)
	}
	return nil
}
