package harness

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"ordeal/harness/shrink"
	"ordeal/nemesis"
)

// Bounds of the flags.
const (
	SeedsMax    = 1_000_000
	DurationMax = 24 * time.Hour
)

// ListValue is the value of a flag that asks for a list of the others.
const ListValue = "list"

// RunFlags are the common flags that have an effect only if runs are made.
var RunFlags = []string{"workload", "seed", "seeds", "second-seed", "duration", "clients", "no-heal", "schedule", "out",
	"until-fail", "for", "shrink", "again", "rate", "readers", "reads", "consistency"}

// Flags are the flags of every command that makes runs, of our own store or of any other system: `ordeal run`, `ordeal
// test`, `ordeal nightly`, `go test ./workloads`, Main and Test. Their defaults are what the fields hold when they are
// defined.
type Flags struct {
	// Workload and Nemesis are names joined by commas, or all. Nemesis may also be none, or ListValue.
	Workload, Nemesis string
	// Seed is the first of Seeds consecutive seeds.
	Seed, SecondSeed uint64
	Seeds            int
	Duration         time.Duration
	Clients          int
	Unhealed         bool
	// Schedule is the text of the file that -schedule names.
	Schedule string
	// Out is the folder for the folders of the runs.
	Out string
	// UntilFail and For go on with new seeds until a run fails, or for so long on our clock.
	UntilFail bool
	For       time.Duration
	// Shrink is how long the first run that fails is shrunk.
	Shrink time.Duration
}

// Define adds the flags that say which runs are made. workloads are the names for the help; a system may lack some.
func (f *Flags) Define(fs *flag.FlagSet, workloads []string) {
	fs.StringVar(&f.Workload, "workload", f.Workload,
		"what clients do, each in runs of its own: `names` joined by commas, of "+strings.Join(workloads, ", ")+"; or all")
	DefineFlag(fs, "nemesis", f.Nemesis, "families of faults: `names` joined by commas, or all, or none; list prints them",
		func(list string) (err error) {
			if f.Nemesis = list; list != ListValue {
				_, err = nemesis.ParseFamilies(list)
			}
			return err
		})
	DefineFlag(fs, "seed", f.Seed, "the first `seed`, a whole number", Number(&f.Seed, 0, math.MaxUint64))
	DefineFlag(fs, "seeds", f.Seeds, fmt.Sprintf("`how many` consecutive seeds, 1 to %d", SeedsMax), Number(&f.Seeds, 1, SeedsMax))
	DefineFlag(fs, "second-seed", f.SecondSeed, "`number` that draws everything anew but settings and faults, which are the seed's",
		Number(&f.SecondSeed, 0, math.MaxUint64))
	DefineFlag(fs, "duration", f.Duration, fmt.Sprintf("`time` under faults, %v to %v", shrink.DurationMin, DurationMax),
		timeFlag(&f.Duration, shrink.DurationMin, DurationMax))
	DefineFlag(fs, "clients", f.Clients, "`how many` clients", Number(&f.Clients, 1, clientsMax))
	fs.BoolVar(&f.Unhealed, "no-heal", f.Unhealed, "end runs with their faults, without checking whether the system recovers")
	fs.Var(&checkedFlag{set: f.readSchedule}, "schedule",
		"`file` with the faults to carry out, such as schedule.txt of an earlier run; the seed draws all else")
	fs.StringVar(&f.Out, "out", f.Out, "`folder` for the folders of the runs")
}

// DefineSearch adds the flags of commands that search for a failure and shrink it.
func (f *Flags) DefineSearch(fs *flag.FlagSet) {
	fs.BoolVar(&f.UntilFail, "until-fail", false, "try one seed after another until a run fails; -seeds is then the most")
	DefineFlag(fs, "for", f.For, "try one seed after another for this `time`; -seeds is then the most", timeFlag(&f.For, 0, searchMax))
	DefineFlag(fs, "shrink", f.Shrink, "`time` to shrink the first run that fails, 0 for not at all", timeFlag(&f.Shrink, 0, searchMax))
}

// searchMax bounds -for and -shrink.
const searchMax = 1000 * time.Hour

// Check checks how the parsed flags go together. A search without -seeds gets as many as given here.
func (f *Flags) Check(fs *flag.FlagSet, searchSeeds int) error {
	if (f.UntilFail || f.For > 0) && !IsSet(fs, "seeds") {
		f.Seeds = int(min(uint64(searchSeeds-1), math.MaxUint64-f.Seed)) + 1
	}
	if f.Seed+uint64(f.Seeds-1) < f.Seed {
		return fmt.Errorf("-seed=%d -seeds=%d: the last seed would be larger than %d", f.Seed, f.Seeds, uint64(math.MaxUint64))
	}
	return cmp.Or(
		RejectFlags(fs, f.Schedule != "", "with -schedule, which lists the faults", "nemesis"),
		RejectFlags(fs, f.Nemesis == ListValue, "with -nemesis=list", RunFlags...),
	)
}

func (f *Flags) readSchedule(file string) error {
	if f.Schedule = ""; file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	if f.Schedule = string(text); err == nil {
		_, err = nemesis.ParseSchedule(f.Schedule)
	}
	if err == nil && f.Schedule == "" {
		return errors.New("the file is empty; use -nemesis=none for a run without faults")
	}
	return err
}

func timeFlag(to *time.Duration, lo, hi time.Duration) func(string) error {
	return func(text string) (err error) {
		if *to, err = time.ParseDuration(text); err != nil || *to < lo || *to > hi {
			return fmt.Errorf("want a time from %v to %v, such as 30s or 2m", lo, hi)
		}
		return nil
	}
}
