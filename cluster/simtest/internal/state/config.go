package state

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest/bugs"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/kv/setting"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Config is a harness.Config with the store's options parsed. Decode and Encode convert between
// the two.
type Config struct {
	// Workload is one of Workloads.
	Workload string
	// Seed determines the shape, the knobs, the faults and the operations.
	Seed uint64
	// SecondSeed varies the simulator's own choices, such as message delays, while the shape, the
	// knobs and the plan stay the same.
	SecondSeed uint64
	// Nemesis holds the requested faults; it may be empty.
	Nemesis nemesis.Selection
	// Duration is the virtual time for which the workload runs under faults.
	Duration time.Duration
	// Clients is the number of the workload's clients, at most ClientsMax.
	Clients int
	// Unhealed ends the run after the faults, without healing or final reads.
	Unhealed bool
	// Schedule is the run's plan, in the format of nemesis.ParsePlan. If it is "", the plan is
	// generated from the seed.
	Schedule string
	// ListNodeEvents makes the summary of a failed run list when its nodes reached coverage states.
	ListNodeEvents bool

	// Stores is the number of stores, including those that join. Decode replaces 0 with a number
	// that it generates from the seed.
	Stores int
	// AnySize makes large clusters, and the later steps, as frequent as in a nightly run.
	AnySize bool
	// Replicas is the number of replicas per region. Decode replaces 0 as it does for Stores.
	Replicas int
	// Regions is the initial number of regions. Decode replaces 0 as it does for Stores.
	Regions int
	// Join is the number of stores that join while clients are running. GenerateShape sets it.
	Join int
	// Bug is the planted bug to enable, "" for none.
	Bug string
	// Defaults holds the groups of knobs in -set, which get their simplest values, and knobs.Random;
	// see knobs.Params.Defaults.
	Defaults []string
	// Pins holds the settings to which -set gives a value.
	Pins setting.Values
	// Size is knobs.SizeReal or knobs.SizeSmall, or "" to let the seed choose.
	Size string
	// Checker selects the history checker. The empty value means checker.Auto.
	Checker checker.Engine
}

// These are the upper bounds of the options. A simulated cluster runs in one process, which limits
// its memory and speed.
const (
	StoresMax   = 25
	ReplicasMax = 7
	ClientsMax  = 256
)

// The largest run in which all regions must hibernate. In a larger one, PD may keep moving some.
const (
	boundedRegions  = 4
	boundedClients  = 8
	boundedDuration = 10 * time.Second
)

// CheckerUsage is the help text of the -checker flag.
const CheckerUsage = "`name` of the linearizability checker: auto (fast, falling back to frontier), " +
	"porcupine, frontier or fast"

// Special values of options.
const (
	// RandomValue means that the value is generated from the seed.
	RandomValue = knobs.Random
	// AnyValue is like RandomValue, and sets Config.AnySize.
	AnyValue = "any"
)

// Workloads returns the names of the workloads that a run may have.
func Workloads() []string { return append(workloads.ForStore(), workloads.PD) }

// DefineOptions adds the store's options to fs, as flags that set the fields of c.
func (c *Config) DefineOptions(fs *flag.FlagSet) {
	storesUsage := fmt.Sprintf("`number` of nodes that store data, 1 to %d; %s picks %d to %d based on the seed, "+
		"and %s picks them, and the steps, as a nightly run does",
		StoresMax, RandomValue, RandomStoresMin, RandomStoresMax, AnyValue)
	cli.DefineFlag(fs, "nodes", RandomValue, storesUsage, c.setStores)

	replicasUsage := fmt.Sprintf("`number` of replicas per region, 1 to %d; %s picks %d or %d based on the seed",
		ReplicasMax, RandomValue, DefaultReplicas, randomReplicasMax)
	cli.DefineFlag(fs, "replicas", RandomValue, replicasUsage, numberOrRandom(&c.Replicas, ReplicasMax))

	regionsUsage := fmt.Sprintf("initial `number` of regions (shards); %s picks %d, but %d for one seed in %d, and %d for "+
		"one in %d. With %[3]d to %[7]d, odd seeds start up to %d spare nodes empty, and check how PD fills them",
		RandomValue, defaultRegions, joinRegionsMin, joinEvery, largeRegions, largeEvery, knobs.ManyRegions, joinMax)
	cli.DefineFlag(fs, "regions", RandomValue, regionsUsage, numberOrRandom(&c.Regions, workloads.RegionsMax))
	cli.DefineFlag(fs, "bug", "",
		"`name` of a planted bug to enable, or list to print the names; requires Go", c.setBug)

	c.Defaults = []string{RandomValue}
	fs.Var(&setFlag{config: c}, "set", setUsage)

	sizeUsage := fmt.Sprintf("`size` of the store's limits: %s keeps the production ratios and ends each run under "+
		"continuous load, %s never does; %s picks %[1]s for about %[4]d%% of the runs with faults",
		knobs.SizeReal, knobs.SizeSmall, RandomValue, 100/knobs.RealSizeEvery)
	cli.DefineFlag(fs, "size", RandomValue, sizeUsage, c.setSize)

	cli.DefineFlag(fs, "checker", checker.Auto, CheckerUsage, func(name string) (err error) {
		c.Checker, err = checker.ParseEngine(name)
		return err
	})
}

// Decode parses and checks the options of a run, and generates the numbers of regions, stores and
// replicas if they are not given. Every error is a usage error.
// An option that h omits has the default value of its flag.
func Decode(h runs.Config) (Config, error) {
	selection, err := nemesis.ParseSelection(h.Nemesis)
	if err != nil {
		return Config{}, runs.Usagef("%w", err)
	}
	c := Config{
		Workload:       h.Workload,
		Seed:           h.Seed,
		SecondSeed:     h.SecondSeed,
		Duration:       h.Duration,
		Clients:        h.Clients,
		Unhealed:       h.Unhealed,
		Schedule:       h.Schedule,
		ListNodeEvents: h.ListNodeEvents,
		Nemesis:        selection,
	}

	// The options are parsed by the same code as the command line.
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	c.DefineOptions(fs)
	for _, name := range slices.Sorted(maps.Keys(h.Options)) {
		if err := fs.Set(name, h.Options[name]); err != nil {
			return c, runs.Usagef("-%s=%s: %w", name, h.Options[name], err)
		}
	}

	switch {
	case !slices.Contains(Workloads(), c.Workload):
		return c, runs.Usagef("-workload=%s: want all, or a list of %s",
			c.Workload, strings.Join(Workloads(), ","))
	case c.Clients > ClientsMax:
		return c, runs.Usagef("-clients=%d: want an integer from 1 to %d", c.Clients, ClientsMax)
	case c.Stores > 0 && c.Replicas > c.Stores:
		return c, runs.Usagef("-replicas=%d: want at most the number of nodes (%d)", c.Replicas, c.Stores)
	case c.Workload == workloads.PD && len(c.Pins) > 0:
		return c, runs.Usagef("-workload=%s chooses its own settings; remove it, or the values in -set", c.Workload)
	}
	c.GenerateShape()
	if err := knobs.CheckPins(c.KnobParams()); err != nil {
		return c, runs.Usagef("-set: %w", err)
	}
	if c.Size == knobs.SizeReal && !c.KnobParams().IsRealSize() {
		return c, runs.Usagef("-size=%s: want %s", c.Size, knobs.RealSizeRequirements)
	}
	return c, nil
}

// Encode returns c as the configuration of a search.Searcher.
func (c Config) Encode() runs.Config {
	h := runs.Config{
		Workload:   c.Workload,
		Seed:       c.Seed,
		SecondSeed: c.SecondSeed,
		Duration:   c.Duration,
		Clients:    c.Clients,
		Unhealed:   c.Unhealed,
		Schedule:   c.Schedule,
		Observers:  runs.Observers{ListNodeEvents: c.ListNodeEvents},
		Nemesis:    c.Nemesis.String(),
		Options: map[string]string{
			"nodes":    fmt.Sprint(c.Stores),
			"replicas": fmt.Sprint(c.Replicas),
			"regions":  fmt.Sprint(c.Regions),
			"bug":      c.Bug,
			"size":     c.Size,
			"checker":  string(c.Checker),
			"set":      c.encodeSet(),
		},
	}
	// Options with their default values are omitted, which keeps stored runs short.
	maps.DeleteFunc(h.Options, func(_, value string) bool {
		return value == "" || value == "0" || value == string(checker.Auto)
	})
	return h
}

// numberOrRandom returns a flag parser that accepts a number from 1 to hi. The parser also accepts
// RandomValue, which it stores as 0.
func numberOrRandom(to *int, hi uint64) func(string) error {
	return func(text string) error {
		*to = 0
		if text == RandomValue {
			return nil
		}
		if err := cli.Number(to, 1, hi)(text); err != nil {
			return fmt.Errorf("%w, or %s", err, RandomValue)
		}
		return nil
	}
}

// setStores parses the value of -nodes.
func (c *Config) setStores(text string) error {
	c.AnySize = text == AnyValue
	if c.AnySize {
		text = RandomValue
	}
	return numberOrRandom(&c.Stores, StoresMax)(text)
}

// setSize parses the value of -size.
func (c *Config) setSize(size string) error {
	switch size {
	case RandomValue:
		c.Size = ""
	case knobs.SizeReal, knobs.SizeSmall:
		c.Size = size
	default:
		return fmt.Errorf("want %s, %s or %s", knobs.SizeReal, knobs.SizeSmall, RandomValue)
	}
	return nil
}

// setBug parses the value of -bug.
func (c *Config) setBug(name string) error {
	c.Bug = name
	if name == "" || name == cli.ListValue {
		return nil
	}
	valid := xslices.Map(bugs.All(), func(b bugs.Bug) string { return b.Name })
	if !slices.Contains(valid, name) {
		return fmt.Errorf("unknown bug %q %s", name, phrase.SuggestOr(name, valid, "-bug=list prints the names"))
	}
	return nil
}

// KnobParams returns the parts of c that the knobs depend on.
func (c Config) KnobParams() knobs.Params {
	return knobs.Params{
		Workload: c.Workload,
		Seed:     c.Seed,
		Stores:   c.Stores,
		Join:     c.Join,
		Replicas: c.Replicas,
		Regions:  c.Regions,
		Clients:  c.Clients,
		Faults:   len(c.Nemesis) > 0,
		Defaults: c.Defaults,
		Size:     c.Size,
		Pins:     c.Pins,
	}
}

// Bounded reports whether the run is small enough for the checks of an idle cluster.
func (c Config) Bounded() bool {
	light := c.Regions <= boundedRegions && c.Clients <= boundedClients && c.Duration <= boundedDuration
	usualShape := c.Stores <= RandomStoresMax && c.Replicas >= DefaultReplicas && c.Replicas <= randomReplicasMax
	return light && usualShape && c.Join == 0
}

// HasSlowChecks reports whether the run includes the checks that take too long for every run. The
// seed selects a third of all runs.
func (c Config) HasSlowChecks() bool { return c.RandSeed()%3 == 0 }

// RandSeed returns the seed for all random choices of a run.
// It mixes in the workload's name, so that the workloads of one seed explore different knobs and
// faults.
func (c Config) RandSeed() uint64 { return runs.WorkloadSeed(c.Seed, c.Workload) }

// Rand returns one of the independent random streams of a run; see knobs.Params.Rand.
func (c Config) Rand(stream uint64) *rand.Rand { return c.KnobParams().Rand(stream) }
