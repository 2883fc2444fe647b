package harness

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker/txn"
	"ordeal/workloads"
)

// options are what the flags of Main say, which Test finds in its environment.
type options struct {
	// Trial is the first one, once the flags are read.
	Trial
	common Flags
	// program is what stands in front of the flags.
	program string
	// again is how often each trial is made.
	again int
	// shrunk says that a failure was shrunk.
	shrunk bool
	flags  *flag.FlagSet
}

// newOptions defines the flags. Their defaults are those of the trial, and those given.
func newOptions(fs *flag.FlagSet, t Trial, seeds int, shrink time.Duration) *options {
	if t.Wall {
		shrink = shrinkWall
	}
	o := &options{Trial: t, flags: fs, common: Flags{
		Workload: t.Workload, Nemesis: t.Nemesis, Seed: t.Seed, SecondSeed: t.SecondSeed, Seeds: seeds, Duration: t.Duration,
		Clients: t.Clients, Unhealed: t.Unhealed, Schedule: t.Schedule, Out: cmp.Or(t.Out, DefaultOut), Shrink: shrink,
	}}
	o.common.Define(fs, workloads.Names())
	o.common.DefineSearch(fs)
	fs.StringVar((*string)(&o.Reads), "reads", string(o.Reads),
		"what the system promises of reads of registers: linearizable, own-writes, monotonic or stale")
	fs.StringVar(&o.Consistency, "consistency", o.Consistency,
		"what the system promises of transactions: "+txn.LevelNames()+"; \"\" for what it says itself")
	fs.IntVar(&o.again, "again", 1,
		"how often to make each run in wall time, with the same faults: it is said in how many it failed")
	fs.IntVar(&o.Knobs.Rate, "rate", o.Knobs.Rate, fmt.Sprintf(
		"how many operations a second all clients do together, %d to %d; 0 for as many as they can",
		workloads.RateMin, workloads.RateMax))
	fs.IntVar(&o.Knobs.Readers, "readers", o.Knobs.Readers,
		"how many of the clients only read; 0 for a third of those of a real system, -1 for none")
	return o
}

// read parses what was given.
func (o *options) read(arguments []string) error {
	rest, err := ParseArgs(o.flags, arguments)
	if err != nil {
		return err
	}
	if len(rest) > 0 {
		return fmt.Errorf("unexpected argument %q: see -help", rest[0])
	}
	f := &o.common
	o.Workload, o.Nemesis, o.Seed, o.SecondSeed, o.Schedule = f.Workload, f.Nemesis, f.Seed, f.SecondSeed, f.Schedule
	o.Duration, o.Clients, o.Unhealed = f.Duration, f.Clients, f.Unhealed
	o.Trial = o.withDefaults()                           // a 0 that was given stands for them, too
	transactions, keyValue := o.Workload == "all", false // "all" has txn if the system supports it
	for _, name := range workloads.Select(o.Workload) {
		load, err := workloads.ByName(name)
		if err != nil {
			return err
		}
		transactions, keyValue = transactions || load.Transactions, keyValue || load.Final == nil
	}
	return cmp.Or(f.Check(o.flags, SeedsMax), o.checkAgain(),
		RejectFlags(o.flags, !transactions, "without -workload=txn", "consistency"),
		RejectFlags(o.flags, !keyValue, "to -workload="+o.Workload, "readers"))
}

// folder is that of a trial.
func (o *options) folder(name string) string {
	if o.common.Out == "" {
		return ""
	}
	return filepath.Join(o.common.Out, name)
}

// given are the flags that were given, with others in their place. Those that say what is so anyway are left out.
func (o *options) given(instead map[string]string) string {
	all := map[string]string{}
	o.flags.Visit(func(f *flag.Flag) { all[f.Name] = f.Value.String() })
	maps.Copy(all, instead)
	if all["schedule"] != "" {
		delete(all, "nemesis")
	}
	var words []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if name == "seed" || all[name] != o.flags.Lookup(name).DefValue {
			words = append(words, "-"+name+"="+shellWord(all[name]))
		}
	}
	return strings.Join(words, " ")
}

// shellWord quotes a value that a shell would split or expand.
func shellWord(value string) string {
	if !strings.ContainsAny(value, " \t\n\"'`$&|;<>()*?[]{}\\#~!") {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// flagsOf are the flags that make a trial again which has been made smaller. What it leaves goes into its own folder,
// so that the files of the large one stay, and it is not made smaller once more.
func flagsOf(t Trial) map[string]string {
	schedule := filepath.Join(t.Out, ScheduleFile)
	if t.Schedule == "" {
		schedule = ""
	}
	return map[string]string{
		"duration": t.Duration.String(), "clients": fmt.Sprint(t.Clients), "second-seed": fmt.Sprint(t.SecondSeed),
		"no-heal": fmt.Sprint(t.Unhealed), "nemesis": t.Nemesis, "schedule": schedule, "out": t.Out, "shrink": "0s",
	}
}

// BuiltVariable tells a trial in simulated time that an earlier one has just built what it needs.
const BuiltVariable = "ORDEAL_BUILT"
