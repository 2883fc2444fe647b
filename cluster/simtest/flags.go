package simtest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Options is what the command line asks for: runs of some workloads with some seeds.
type Options struct {
	// Workloads are names in the order of the list of workloads.
	Workloads []string
	// Seed is the first of Seeds consecutive seeds.
	Seed  uint64
	Seeds int
	// Out is the folder that holds the runs' folders.
	Out string
	// Keep is for how many seeds, the first ones, successful runs keep their folders. Failed runs always do.
	Keep int
	// ListBugs and ListFaults ask for the list of planted bugs, or of families of faults, and no run.
	ListBugs, ListFaults bool
	// Base is common to all runs; its Workload, Seed and Out are empty.
	Base Config
}

// Configs returns one configuration a run, seed by seed, without Out. Some bugs show in one workload only: with the
// workloads interleaved, the first failure comes soon.
func (o Options) Configs() []Config {
	var all []Config
	for i := range o.Seeds {
		for _, w := range o.Workloads {
			all = append(all, o.Base.For(w, o.Seed+uint64(i)))
		}
	}
	return all
}

// Bounds of the flags. A simulated cluster lives in one process, which bounds memory and time.
const (
	StoresMax   = 25
	ReplicasMax = 7
	RegionsMax  = workloads.RegionsMax
	ClientsMax  = 256
	// searchSeeds is how many seeds -until-fail and -for try at most, unless -seeds is given. Nights have no such bound.
	searchSeeds = 10_000
)

// CheckerUsage describes the flag that chooses the checker.
const CheckerUsage = "`name` of what judges histories: auto (fast, and frontier where that cannot decide), " +
	"porcupine, frontier or fast"

// Special values of flags that take names.
const (
	allNames = "all"
	noNames  = "none"
	// drawnValue leaves a number to the seed.
	drawnValue = "drawn"
)

// FlagSet holds the flags of every system, and those of our own store.
type FlagSet struct {
	harness.Flags
	set     *flag.FlagSet
	options Options
}

// RegisterFlags adds the flags to fs, to be parsed with it.
func RegisterFlags(fs *flag.FlagSet) *FlagSet {
	f := &FlagSet{set: fs, Flags: harness.Flags{
		Workload: joinNames(workloads.Usual()), Nemesis: allNames, Seed: 1, Seeds: 5, Duration: harness.DefaultDuration,
		Clients: 8, Out: harness.DefaultOut, Shrink: harness.DefaultShrink,
	}}
	f.Define(fs, workloads.OfStore())
	o, c := &f.options, &f.options.Base
	define := func(name string, value any, usage string, set func(string) error) {
		harness.DefineFlag(fs, name, value, usage, set)
	}
	define("stores", drawnValue, fmt.Sprintf("`how many` stores, 1 to %d; or %s by the seed, %d to %d",
		StoresMax, drawnValue, drawnStoresMin, drawnStoresMax), numberOrDrawn(&c.Stores, StoresMax))
	define("replicas", drawnValue, fmt.Sprintf("`how many` replicas of each region, 1 to %d, at most as many as stores; or "+
		"%s by the seed, %d or %d", ReplicasMax, drawnValue, usualReplicas, usualStores), numberOrDrawn(&c.Replicas, ReplicasMax))
	define("regions", 4, fmt.Sprintf("`how many` regions to begin with, 1 to %d", RegionsMax), harness.Number(&c.Regions, 1, RegionsMax))
	define("joining-stores", 0, "`how many` of the stores join while clients work and the others are full; PD's balancing "+
		"is then judged strictly", harness.Number(&c.Join, 0, StoresMax))
	define("bug", "", "`name` of a planted bug to switch on, or list", f.bug)
	define("defaults", drawnValue, "`names` of groups of knobs that get their simplest values, whatever the seed draws, joined by "+
		"commas, of "+strings.Join(KnobGroups(), ", ")+fmt.Sprintf("; or all, or none. With %s each other knob has its production "+
		"value in one run of %d, and all have in every %dth seed", drawnValue, productionOdds, productionEvery), f.defaults)
	define("checker", checker.Auto, CheckerUsage, f.checker)
	define("keep", 100, "for `how many` seeds successful runs keep their folders, some 2 MB each; failed runs always do",
		harness.Number(&o.Keep, 0, harness.SeedsMax))
	return f
}

// Options checks how the parsed flags go together. Every error is a UsageError of one line.
func (f *FlagSet) Options() (Options, error) {
	o, c := f.options, &f.options.Base
	own := []string{"stores", "replicas", "regions", "joining-stores", "defaults", "checker", "keep"}
	if err := cmp.Or(f.Check(f.set, searchSeeds),
		harness.RejectFlags(f.set, f.Nemesis == harness.ListValue, "with -nemesis=list", append(own, "bug")...),
		harness.RejectFlags(f.set, o.ListBugs, "with -bug=list", slices.Concat(own, harness.RunFlags, []string{"nemesis"})...),
	); err != nil {
		return o, Usagef("%v", err)
	}
	if err := names("workload", &o.Workloads, workloads.OfStore())(f.Workload); err != nil {
		return o, Usagef("-workload=%s: %v", f.Workload, err)
	}
	o.Seed, o.Seeds, o.Out, o.ListFaults = f.Seed, f.Seeds, f.Out, f.Nemesis == harness.ListValue
	families, _ := nemesis.ParseFamilies(f.Nemesis) // the flag has checked it
	o.Base.Nemesis, o.Base.Schedule = familyNames(families), f.Schedule
	o.Base.Duration, o.Base.Clients, o.Base.SecondSeed, o.Base.Unhealed = f.Duration, f.Clients, f.SecondSeed, f.Unhealed
	joinMax := max(cmp.Or(c.Stores, usualStores)-cmp.Or(c.Replicas, usualReplicas), 0)
	switch {
	case f.Clients > ClientsMax:
		return o, Usagef("-clients=%d: want a whole number from 1 to %d", f.Clients, ClientsMax)
	case c.Stores > 0 && c.Replicas > c.Stores:
		return o, Usagef("-replicas=%d: there are only %d stores; want at most as many replicas as stores", c.Replicas, c.Stores)
	case c.Join > joinMax:
		return o, Usagef("-joining-stores=%d: want a whole number from 0 to %d", c.Join, joinMax)
	case o.Out == "":
		return o, Usagef("-out= is empty: want a folder, such as -out=%s", harness.DefaultOut)
	}
	return o, nil
}

// ParseFlags parses arguments with one or two dashes and checks them; other arguments are returned in rest. fs may
// hold further flags of the caller. Every error is a UsageError but flag.ErrHelp.
func ParseFlags(fs *flag.FlagSet, args []string) (opts Options, rest []string, err error) {
	f := RegisterFlags(fs)
	if rest, err = harness.ParseArgs(fs, args); errors.Is(err, flag.ErrHelp) {
		return Options{}, nil, err
	} else if err != nil {
		return Options{}, nil, Usagef("%v", err)
	}
	opts, err = f.Options()
	return opts, rest, err
}

// numberOrDrawn reads a number; 0 leaves it to the seed.
func numberOrDrawn(to *int, hi uint64) func(string) error {
	return func(text string) error {
		if *to = 0; text == drawnValue {
			return nil
		}
		if err := harness.Number(to, 1, hi)(text); err != nil {
			return fmt.Errorf("%w, or %s", err, drawnValue)
		}
		return nil
	}
}

// names reads a list of names, or all, in the order of those allowed.
func names(what string, to *[]string, allowed []string) func(string) error {
	return func(list string) error {
		if strings.TrimSpace(list) == allNames {
			*to = slices.Clone(allowed)
			return nil
		}
		var chosen []string
		for _, name := range strings.Split(list, ",") {
			name = strings.TrimSpace(name)
			if !slices.Contains(allowed, name) {
				return fmt.Errorf("unknown %s %q: want all, or a list of %s", what, name, strings.Join(allowed, ","))
			}
			chosen = append(chosen, name)
		}
		*to = slices.DeleteFunc(slices.Clone(allowed), func(n string) bool { return !slices.Contains(chosen, n) })
		return nil
	}
}

func (f *FlagSet) defaults(list string) error {
	if f.options.Base.Defaults = nil; strings.TrimSpace(list) == noNames {
		return nil
	}
	return names("defaults", &f.options.Base.Defaults, append([]string{drawnValue}, KnobGroups()...))(list)
}

func (f *FlagSet) bug(name string) error {
	f.options.ListBugs, f.options.Base.Bug = name == harness.ListValue, ""
	if name == "" || name == harness.ListValue {
		return nil
	}
	if !slices.ContainsFunc(Bugs(), func(b Bug) bool { return b.Name == name }) {
		return fmt.Errorf("unknown bug: want one of %s, or list", bugNames())
	}
	f.options.Base.Bug = name
	return nil
}

func (f *FlagSet) checker(name string) error {
	engine, err := checker.ParseEngine(name)
	if f.options.Base.Checker = engine; engine == checker.Auto {
		f.options.Base.Checker = ""
	}
	return err
}

func nemesisNames() []string { return familyNames(nemesis.Families()) }

func familyNames(families []nemesis.Family) []string {
	names := []string{}
	for _, f := range families {
		names = append(names, f.Name)
	}
	return names
}

// joinNames formats a list of names as a flag's value.
func joinNames(names []string) string {
	if len(names) == 0 {
		return noNames
	}
	return strings.Join(names, ",")
}

func decimal[T int | uint64](n T) string { return fmt.Sprint(n) }

// Args returns the flags that repeat a run of this configuration, apart from its schedule.
func (c Config) Args() []string {
	args := []string{
		"-workload=" + c.Workload, "-seed=" + decimal(c.Seed), "-seeds=1", "-nemesis=" + c.nemesisArg(),
		"-duration=" + c.Duration.String(), "-stores=" + orDrawn(c.Stores), "-replicas=" + orDrawn(c.Replicas),
		"-regions=" + decimal(c.Regions), "-clients=" + decimal(c.Clients),
	}
	for _, f := range []struct{ name, value, unset string }{
		{"joining-stores", decimal(c.Join), "0"}, {"bug", c.Bug, ""}, {"second-seed", decimal(c.SecondSeed), "0"},
		{"defaults", joinNames(c.Defaults), drawnValue}, {"checker", string(c.Checker), ""},
		{"no-heal", fmt.Sprint(c.Unhealed), "false"},
	} {
		if f.value != f.unset {
			args = append(args, "-"+f.name+"="+f.value)
		}
	}
	return args
}

func (c Config) nemesisArg() string {
	if slices.Equal(c.Nemesis, nemesisNames()) {
		return allNames
	}
	return joinNames(c.Nemesis)
}
