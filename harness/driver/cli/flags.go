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
	"ordeal/harness/driver"
	"ordeal/harness/known"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Bounds and defaults of the flags.
const (
	// SeedsMax bounds -seeds. It is also the number of seeds of an open-ended search.
	SeedsMax = 1_000_000
	// searchMax bounds -for and -shrink.
	searchMax = 1000 * time.Hour
	// defaultKeep limits the directories of passing runs, which take about 2 MB each.
	defaultKeep = 100
)

// ListValue is the value of a flag that requests a list of the valid values.
const ListValue = "list"

// New returns the command with the given name, and adds the common flags to fs,
// with defaults from c. The flags that fs already has are the system's options, which are recorded
// with each run. Flags that are added later belong to the command, and are not recorded.
func New(name string, fs *flag.FlagSet, c harness.Config) *Command {
	d := &Command{
		Driver:    driver.New(name, c),
		FlagSet:   fs,
		Usage:     "Usage:\n  " + name + " [flags]\n  " + name + " replay DIR [flags]\n",
		ShortHelp: slices.Clip(shortFlags),
		options:   FlagsExcept(fs),
	}
	d.Defaults = map[string]string{}
	fs.VisitAll(func(f *flag.Flag) { d.Defaults[f.Name] = f.DefValue })
	d.defineRunFlags(fs)
	d.defineSearchFlags(fs)
	d.defineOutputFlags(fs)
	d.defineAdvancedFlags(fs)
	if d.Wall {
		d.SetDefault("shrink", 2*driver.DefaultShrink)
	}
	return d
}

// defineRunFlags defines the flags that select the runs. Like the functions below, it corresponds
// to one group of commonFlags, which must list each of its flags.
func (d *Command) defineRunFlags(fs *flag.FlagSet) {
	fs.StringVar(&d.Workload, "workload", d.Workload,
		"comma-separated workload `names` ("+strings.Join(workloads.Names(), ", ")+
			"), or \"all\" for every workload that the system supports")
	DefineFlag(fs, "nemesis", d.Nemesis,
		"comma-separated `names` of fault families or variants, or \"all\" or \"none\"; \"list\" prints them",
		d.setNemesis)
	DefineFlag(fs, "seed", d.Seed, "first random `seed` to run", Number(&d.Seed, 0, math.MaxUint64))
	DefineFlag(fs, "seeds", 1, "`number` of consecutive seeds to run for each workload; 0 runs only the cases",
		Number(&d.Seeds, 0, SeedsMax))
	DefineFlag(fs, "duration", d.Duration,
		"`duration` of fault injection in each run", timeFlag(&d.Duration, harness.DurationMin, harness.DurationMax))
	DefineFlag(fs, "clients", d.Clients, "`number` of concurrent clients", Number(&d.Clients, 1, harness.ClientsMax))
}

// defineSearchFlags defines the flags for searching and shrinking.
func (d *Command) defineSearchFlags(fs *flag.FlagSet) {
	fs.BoolVar(&d.UntilFail, "until-fail", false,
		"run seeds until one has a failure that is neither known nor documented (at most -seeds, if set)")
	fs.Func("known",
		"pass over failures whose name or description matches this `regexp`, or a rule such as "+
			"'{check: stale read, fault: partition}', and exclude them from the exit code; may be repeated",
		d.addKnown)
	fs.StringVar(&d.BaseRevision, "base", "",
		"fail only for failures that this `revision` does not have, such as origin/main, and list the others; "+
			"also list the kinds of events whose rates differ")
	fs.StringVar(&d.casesPath, "cases", driver.CasesDir,
		"`directory` or file of the cases that run first, as regression tests; an empty value skips them")
	DefineFlag(fs, "for", time.Duration(0),
		"keep running seeds for this `duration` (at most -seeds, if set)", timeFlag(&d.For, 0, searchMax))
	DefineFlag(fs, "shrink", driver.DefaultShrink,
		"maximum processor `time` for shrinking a failed run, and again for making its case, or elapsed time if "+
			"it ran in real time (0 disables both)",
		timeFlag(&d.ShrinkBudget, 0, searchMax))
	DefineFlag(fs, "repeat", 1, "`number` of times to run each seed with the same faults (real-time runs only)",
		Number(&d.Repetitions, 1, cases.AttemptsMax))
}

// defineOutputFlags defines the flags that determine what is printed and kept.
func (d *Command) defineOutputFlags(fs *flag.FlagSet) {
	fs.StringVar(&d.Out, "out", cmp.Or(d.Out, harness.DefaultOut), "output `directory`")
	DefineFlag(fs, "keep", defaultKeep,
		"`number` of seeds for which the output of passing runs is kept", Number(&d.Keep, 0, SeedsMax))
	fs.BoolVar(&d.Verbose, "v", false, "print a line for each run, tables of faults and states, and details of failures")
	fs.BoolVar(&d.JSON, "json", false, "print only each run's summary, as one JSON object per line")
	fs.StringVar(&d.JUnit, "junit", "", "write a JUnit report to this `file`")
}

// defineAdvancedFlags defines the run options that most users do not need.
func (d *Command) defineAdvancedFlags(fs *flag.FlagSet) {
	fs.Func("with", "comma-separated `names` of workloads that share the cluster of each run; "+
		"an open-ended search chooses them unless this is set, even to nothing",
		func(list string) error {
			d.Companions = strings.Fields(strings.ReplaceAll(list, ",", " "))
			return nil
		})
	fs.Var(&checkedFlag{set: d.readSchedule}, "schedule",
		"read all faults and steps from this `file`, such as the schedule.txt of an earlier run")
	DefineFlag(fs, "second-seed", d.SecondSeed,
		"secondary `seed`, which varies all random choices except the configuration and the fault schedule",
		Number(&d.SecondSeed, 0, math.MaxUint64))
	fs.BoolVar(&d.Unhealed, "no-heal", d.Unhealed,
		"end each run after the fault phase, without checking that the system recovers")
	DefineFlag(fs, "checks", cmp.Or(d.Checks, allChecks),
		"`set` of checks: all, or history, which mutes all but those of histories and panics", d.setChecks)
	fs.IntVar(&d.Knobs.Rate, "rate", d.Knobs.Rate,
		fmt.Sprintf("total `operations` per second across all clients, %d to %d (0 uses the system's default)",
			workloads.RateMin, workloads.RateMax))
	fs.IntVar(&d.Knobs.Readers, "readers", d.Knobs.Readers,
		"`number` of read-only clients (0 uses the system's default, -1 means none)")
	fs.Var(&checkedFlag{set: d.setConsistency}, "consistency",
		"`level` to check instead of the one that the system declares. For reads of registers: linearizable, "+
			"own-writes, monotonic or stale. For transactions: "+txn.LevelNames()+
			". To set both, separate them with a comma")
}

// addKnown adds the rule in a value of -known, unless it is a duplicate.
func (d *Command) addKnown(text string) error {
	rule, err := known.ParseRule(text)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(d.Known, func(r known.Rule) bool { return r.String() == rule.String() }) {
		d.Known = append(slices.Clip(d.Known), rule)
	}
	if !slices.Contains(d.KnownLabels, rule.Label()) {
		d.KnownLabels = append(d.KnownLabels, rule.Label())
	}
	return nil
}

// setConsistency parses the value of -consistency. A level that it omits keeps its value.
func (d *Command) setConsistency(list string) error {
	reads, isolation, err := ParseConsistency(list)
	if err != nil {
		return err
	}
	if checker.Reads(reads) == checker.EventualReads {
		return errors.New("only `ordeal check` supports this level, for recorded histories")
	}
	d.Reads = cmp.Or(checker.Reads(reads), d.Reads)
	d.Consistency = cmp.Or(isolation, d.Consistency)
	d.choseIsolation = d.choseIsolation || isolation != ""
	return nil
}

// SetDefault changes the default of a flag. It has no effect on a flag that the user has set. The
// flag must exist. Its value changes too, but [IsSet] still reports false.
func (d *Command) SetDefault(name string, value any) {
	if f := d.FlagSet.Lookup(name); !IsSet(d.FlagSet, name) {
		f.DefValue = fmt.Sprint(value)
		_ = f.Value.Set(f.DefValue) // an invalid default is reported where it is used
	}
}

// CheckFlags checks the parsed flags without building or starting anything. It loads the run that
// ReplayPath names, records the system's options in Options, and then calls Validate. Open calls it.
func (d *Command) CheckFlags() error {
	if err := d.checkFlags(); err != nil {
		return harness.Usagef("%w", err)
	}
	if d.ReplayPath != "" {
		if err := d.loadReplay(); err != nil {
			return err
		}
	}
	if err := d.LoadCases(d.casesPath, d.casesPath == d.FlagSet.Lookup("cases").DefValue); err != nil {
		return err
	}

	// Only options that differ from their original defaults are recorded. A default that SetDefault
	// has changed therefore counts as a choice.
	d.Options = map[string]string{}
	for _, name := range d.options {
		if value := d.FlagSet.Lookup(name).Value.String(); value != d.Defaults[name] {
			d.Options[name] = value
		}
	}

	if d.Validate != nil {
		return d.Validate()
	}
	return nil
}

// Open calls CheckFlags and Prepare. Close must be called unless Open fails. Execute calls Open; other
// callers need it only if they perform the runs themselves.
func (d *Command) Open(ctx context.Context) error {
	if err := d.CheckFlags(); err != nil {
		return err
	}
	// An unusable path must be reported before the build and the runs, and not after them.
	if err := checkOutDir(d.Out); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(d.JUnit), 0o755); err != nil {
		return harness.Usagef("-junit=%s: %w", d.JUnit, err)
	}
	if d.Prepare != nil {
		if err := d.Prepare(ctx); err != nil {
			return err
		}
	} else if d.Executor == nil {
		if err := d.OmitUnsupported(ctx); err != nil {
			return err
		}
	}
	if err := d.checkPrepared(); err != nil {
		closeErr := d.Close()
		return errors.Join(err, closeErr)
	}
	return nil
}

// checkPrepared returns a usage error for a flag that does not apply to the system as Prepare has left it.
func (d *Command) checkPrepared() error {
	if d.Repetitions > 1 && !d.Wall && d.ReplayPath == "" {
		return harness.Usagef("-repeat does not apply to simulated runs, which are deterministic; use -seeds=%d",
			d.Repetitions)
	}
	if d.BaseRevision != "" && d.Base == nil {
		return harness.Usagef("-base does not apply to a system that Ordeal does not build; remove it")
	}
	return nil
}

// checkOutDir returns a usage error if a file is in the way of the directory of -out.
func checkOutDir(dir string) error {
	for path := dir; path != filepath.Dir(path) && dir != ""; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return harness.Usagef("%s is a file, so the runs cannot be written to %s; choose a directory with -out",
				path, dir)
		}
	}
	return nil
}

// commonExcept returns the names of the common flags, except for the given ones.
func commonExcept(except ...string) (names []string) {
	for _, g := range commonFlags {
		names = append(names, g.Names...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(except, name) })
}

// SearchesByDefault reports whether DefaultSearch applies, because no flag selects the runs or
// their length.
func (d *Command) SearchesByDefault() bool {
	selecting := []string{"seed", "seeds", "duration", "schedule", "repeat", "for", "until-fail"}
	isSet := func(name string) bool { return IsSet(d.FlagSet, name) }
	return d.DefaultSearch > 0 && d.ReplayPath == "" && !slices.ContainsFunc(selecting, isSet)
}

// checkFlags validates the combination of flags. A search without -seeds uses SeedsMax seeds. A
// flag that would have no effect is an error, so that no request is silently ignored.
func (d *Command) checkFlags() error {
	fs := d.FlagSet
	d.SeedsGiven = IsSet(fs, "seeds")
	d.RepeatGiven = IsSet(fs, "repeat")
	d.WithGiven = IsSet(fs, "with")
	if d.SearchesByDefault() {
		d.For = d.DefaultSearch
		d.TestsEachWorkload = true // a limit that the user has not chosen must leave none untested
		d.UntilFail = true
	}
	if d.IsOpenEnded() {
		// Use as many seeds as fit without an overflow of the last one.
		d.Seeds = int(min(SeedsMax-1, math.MaxUint64-d.Seed)) + 1
	}
	if d.Seeds > 0 && d.Seed+uint64(d.Seeds-1) < d.Seed {
		return fmt.Errorf("-seed=%d -seeds=%d: the last seed would be larger than %d",
			d.Seed, d.Seeds, uint64(math.MaxUint64))
	}
	d.Workload = strings.ReplaceAll(d.Workload, " ", "")
	// Shrinking prints text and needs a directory, and a replay shrinks only on request.
	if d.JSON || d.ReplayPath != "" || d.Out == "" {
		d.SetDefault("shrink", time.Duration(0))
	}
	tooManyReaders := d.Knobs.Readers > d.Clients && IsSet(fs, "readers")
	if d.Knobs.Readers < -1 || tooManyReaders {
		return fmt.Errorf("-readers=%d: want -1 to %d (the number of clients)", d.Knobs.Readers, d.Clients)
	}

	err := RejectFlags(fs, !d.SharesCluster, "to this system, which does not declare `shared: true`", "with")
	if err != nil {
		return err
	}
	if !d.ChoosesWorkload || IsSet(fs, "workload") {
		if err := d.CheckWorkloads(); err != nil {
			return err
		}
	}

	return cmp.Or(
		RejectFlags(fs, d.ReplayPath != "", "to a replay, which uses the recorded settings",
			commonExcept(replayFlags...)...),
		RejectFlags(fs, d.Nemesis == ListValue, "with -nemesis=list", commonExcept("nemesis", "v", "json")...),
		RejectFlags(fs, d.Schedule != "", "with -schedule, which already specifies the faults", "nemesis"),
		RejectFlags(fs, d.JSON, "with -json", "v"),
		RejectFlags(fs, d.JSON && d.ShrinkBudget > 0, "with -json", "shrink"),
		RejectFlags(fs, d.Out == "", "with an empty -out", "keep"),
		RejectFlags(fs, d.Out == "" && d.ShrinkBudget > 0, "with an empty -out", "shrink"))
}

// setNemesis parses the value of -nemesis. It only validates the list, and also accepts ListValue.
func (d *Command) setNemesis(list string) (err error) {
	d.Nemesis = list
	if list != ListValue {
		_, err = nemesis.ParseSelection(list)
	}
	return err
}

// readSchedule reads and validates the file that -schedule names. It rejects an empty file, because
// an empty Schedule would generate the faults from the seed.
func (d *Command) readSchedule(file string) error {
	d.Schedule = ""
	if file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	d.Schedule = string(text)
	if d.Schedule == "" {
		return errors.New("the file is empty; use -nemesis=none for a run without faults")
	}
	_, err = nemesis.ParsePlan(d.Schedule)
	return err
}

// allChecks is the value of -checks that mutes nothing.
const allChecks = "all"

// setChecks parses the value of -checks.
func (d *Command) setChecks(value string) error {
	switch value {
	case allChecks:
		d.Checks = ""
	case harness.HistoryChecks:
		d.Checks = value
	default:
		return fmt.Errorf("want %s or %s", allChecks, harness.HistoryChecks)
	}
	return nil
}
