package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime" //tidy:sync runs are performed in parallel, each in a world of its own
	"slices"
	"time"

	"ordeal/harness/cases"
	"ordeal/harness/runs"
	"ordeal/workloads"
)

// A Searcher performs many runs of one system: it searches seeds, shrinks and replays failures, and
// reports the results. Package cli connects it to command-line flags. To Run and Shrink, it needs
// only Executor or InProcess.
type Searcher struct {
	// Config is the template of all runs. Its Workload is a list, Seed is the first seed, and Out
	// is the parent of the runs' directories.
	runs.Config
	Flags

	// Name is the command without flags, such as "ordeal test etcd". Summaries record it.
	Name string
	// Stdout receives the results.
	Stdout io.Writer
	// Console receives the progress and errors.
	Console *Console
	// ReplayCommand returns the command that repeats the run in a directory. The default is
	// "NAME replay DIR".
	ReplayCommand func(dir string) string
	// FailingCommand, if not "", is a command that shows a failure. A search that passes suggests it.
	FailingCommand string

	// Failed, if not nil, is a run that has failed while the system was prepared. Unless its
	// failure is known, a search reports it. See also FailedEndsSearch.
	Failed *runs.Summary
	// Unattended is set for a search whose user does not wait for its first failure.
	Unattended bool
	// Stride is the distance between two seeds of a workload; 0 means 1.
	Stride uint64
	// NamedSeeds lists seeds that each workload gets before those that start at Seed. Seeds counts them too.
	NamedSeeds []uint64
	// Selects, if not nil, reports whether a search performs the run of a workload and a seed.
	Selects func(workload string, seed uint64) bool
	// Baseline, if not 0, is the duration of a run without faults that precedes a search, for each
	// workload. If that run fails, the search ends with it.
	Baseline time.Duration
	// SetupCheck, if not nil, returns the run that checks the setup for runs like the given one. The
	// answer "fixed" includes it.
	SetupCheck func(runs.Config) runs.Config
	// Adjust, if not nil, completes the configuration of each run of a seed.
	Adjust func(*runs.Config)
	// Optional lists workloads that the user has not asked for, and whose calls the server may lack. The
	// search leaves such a workload out, and says so, if its calls fail in its run of Baseline.
	Optional []string
	// Opening, if not "", is the plan of a run that follows those of Baseline, and counts like the others.
	// It is for faults that a search must try even if its first seed fails.
	Opening string
	// Suite, if not nil, replaces the default for the workloads of package workloads.
	Suite Suite
	// KeptPerFinding, if not 0, bounds the directories that the runs of a new finding keep.
	KeptPerFinding int
	// FailsOver is set if the system promises to replace a failed leader.
	FailsOver bool
	// SharesCluster is set if the system supports companions, which an open-ended search then adds.
	SharesCluster bool

	// Executor performs the runs, one per processor at a time. If it is nil, InProcess
	// performs them one after another. Close closes it if it is an io.Closer.
	Executor runs.Executor
	// InProcess is as in [runs.Runner].
	InProcess func(runs.Config) (*runs.Summary, error)
	// Interrupted, if not nil, is closed when the program receives a signal.
	Interrupted <-chan struct{}
	// Workers, if not 0, is the number of runs that the Executor performs at a time.
	Workers int
	// Passes shrink the system's own options.
	Passes []runs.ShrinkPass
	// States describes the states that Summary.Reached counts, by name.
	States map[string]string
	// Suffix is appended to the names of the runs' directories.
	Suffix string

	// Build lists the files of the code under test, without their hashes. The default is this program.
	Build runs.Build
	// BuildOf, if not nil, replaces Build in a search whose runs have different executables.
	BuildOf func(runs.Config) runs.Build
	// OpenBuild, if not nil, returns an Executor for the Build of an earlier run. paths maps the path of
	// each needed file to where that file is now. The Executor is closed if it is an io.Closer.
	OpenBuild func(b runs.Build, paths map[string]string) (runs.Executor, error)
	// OpenDebugBuild, if not nil, returns the Executor for runs with a debugger, whose processes must have
	// debug information. It is closed if it is an io.Closer. Otherwise those runs use Executor.
	OpenDebugBuild func(context.Context) (runs.Executor, error)
	// SimulatesProcesses is set if each node is a simulated process of its own.
	SimulatesProcesses bool
	// Defaults has the original default of each of the system's options, by name.
	Defaults map[string]string
	// BuildOptions names the system's options that select a build, and so do not belong to a case.
	BuildOptions []string
	// TestOptions names the system's options that change only how hard it is tested, such as a timeout.
	// A replay that overrides one cannot show a fix.
	TestOptions []string
	// RunOptions names the system's options that the Executor takes from each run's Config.Options. The
	// others are fixed before the first run.
	RunOptions []string
	// Measured names the flags whose values follow from a measurement of the system. Each run records them,
	// but they may differ between the shards and the nights of one series.
	Measured []string
	// Base performs runs on the revision of -base. Close closes it if it is an io.Closer.
	Base runs.Executor

	// overrides names the options to which the user has given other values than a replayed run had.
	overrides []string
	// given names all options that the user has given to a replay. The runs of a case may differ in them.
	given []string
	// corpus holds the cases of -cases, by the paths of their files.
	corpus map[string]*cases.Case
	// files is nil unless New has made the searcher.
	files *fileHashes
	// isBase is set if the Executor is the Base of another searcher, whose Build this one still has.
	isBase bool
	// ownsOut is set while ClaimOut holds the lock of Out.
	ownsOut bool
}

// Flags holds the values of the flags that concern a series of runs. Config holds the others.
type Flags struct {
	// Seeds is the number of consecutive seeds.
	Seeds int
	// Repetitions is the number of runs per seed. More than 1 requires real time.
	Repetitions int
	// UntilFail stops at the first failure that is not known.
	UntilFail bool
	// For, if not 0, is the time after which no run starts.
	For time.Duration
	// TestsEachWorkload prolongs the search beyond For until each workload has had a run.
	TestsEachWorkload bool
	// ShrinkBudget limits the shrinking of the first failure; see Searcher.Shrink.
	ShrinkBudget time.Duration
	// BaseRevision, if not "", is the revision whose failures do not count.
	BaseRevision string
	// KnownLabels has the labels of the rules that the user has passed with -known.
	KnownLabels []string
	// ReplayPath is the directory of the run to repeat or the file of a case, "" for a search.
	ReplayPath string
	// Keep is the number of initial seeds whose passing runs keep their directories.
	Keep int
	// JUnit names the file for a JUnit report; "" writes none.
	JUnit string
	// JSON prints each summary as a line of JSON, and nothing else.
	JSON bool
	// Verbose prints a line for each run, and tables of faults and states.
	Verbose bool

	// SeedsGiven and RepeatGiven are set if the user has given -seeds and -repeat.
	SeedsGiven, RepeatGiven bool
}

// NoFaults is the value of -nemesis for runs without faults.
const NoFaults = "none"

// New returns a Searcher for the command with the given name, which prints to standard output and
// standard error. c is the template of its runs.
func New(name string, c runs.Config) *Searcher {
	return &Searcher{
		Config:        c.WithDefaults(),
		Flags:         Flags{Seeds: 1, Repetitions: 1},
		Name:          name,
		Stdout:        os.Stdout,
		Console:       NewConsole(os.Stderr),
		ReplayCommand: func(dir string) string { return runs.ShellProgram(name) + " replay " + runs.ShellQuote(dir) },
		files:         newFileHashes(),
	}
}

// Workloads returns the names that -workload selects.
func (sr *Searcher) Workloads() []string { return workloads.Select(sr.Workload) }

// Close releases the Executor and Base.
func (sr *Searcher) Close() (err error) {
	for _, executor := range []runs.Executor{sr.Executor, sr.Base} {
		if c, ok := executor.(io.Closer); ok {
			err = errors.Join(err, c.Close())
		}
	}
	return err
}

// ConfigFor returns the configuration of one run. Its directory is a subdirectory of Out, such as
// register-7. If the run passes, -keep decides whether that directory is kept.
func (sr *Searcher) ConfigFor(workload string, seed uint64) runs.Config {
	c := sr.Config
	c.Workload = workload
	c.Seed = seed
	if sr.Adjust != nil {
		sr.Adjust(&c)
	}
	c.ConfirmExcuses, c.KeepsFailure = true, true
	c.FailedOnly = (seed-sr.Seed)/max(1, sr.Stride) >= uint64(sr.Keep)
	if slices.Contains(sr.NamedSeeds, seed) {
		c.FailedOnly = sr.Keep == 0
	}
	if c.Out != "" {
		c.Out = filepath.Join(c.Out, fmt.Sprintf("%s-%d%s", workload, seed, sr.Suffix))
	}
	return c
}

// repetition returns the configuration of run n of a seed, counting from 0. Each run after the
// first has a directory of its own, which it keeps only if it is not OK.
func repetition(c runs.Config, n int) runs.Config {
	if n > 0 && c.Out != "" {
		c.Out = fmt.Sprintf("%s-repeat-%d", c.Out, n+1)
		c.FailedOnly = true
	}
	return c
}

// Run performs one run and maintains its directory; see [runs.Runner.Run].
func (sr *Searcher) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	return sr.Runner().Run(ctx, c)
}

// Runner returns a Runner with the current fields of sr.
func (sr *Searcher) Runner() runs.Runner {
	return runs.Runner{
		Name:          sr.Name,
		ReplayCommand: sr.ReplayCommand,
		Executor:      sr.Executor,
		InProcess:     sr.InProcess,
		Workers:       sr.workers(),
		Build:         sr.verifier().keepBuild,
		OnMoved:       sr.noteMoved,
		Interrupted:   sr.Interrupted,
	}
}

// noteMoved prints the new directory of an earlier failure, and removes the page of the earlier search,
// whose link to that failure would lead to another run.
func (sr *Searcher) noteMoved(dir string) {
	_ = os.Remove(filepath.Join(filepath.Dir(dir), searchPageFile)) // a search may have had no page
	if sr.Console != nil {
		sr.Console.Line("an earlier failure was moved to %s", dir)
	}
}

// workers returns the number of runs that are performed at a time.
func (sr *Searcher) workers() int {
	if sr.Executor == nil {
		return 1
	}
	return cmp.Or(sr.Workers, Parallel())
}

// Parallel returns the number of runs that an Executor performs at a time. It respects the
// processor limit of a container.
func Parallel() int { return runtime.GOMAXPROCS(0) }
