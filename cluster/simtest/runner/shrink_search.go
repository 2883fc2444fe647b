package runner

import (
	"context"
	"fmt"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/harness/shrink"
	"ordeal/nemesis"
)

// TryRuns makes runs until one of them fits, and returns its index and summary; no summary if none does, or if ctx
// ended first. It may make several at a time, but asks whether they fit one after another.
type TryRuns func(ctx context.Context, cfgs []simtest.Config, fits func(*simtest.Summary) bool) (int,
	*simtest.Summary, error)

// Shrinker makes a failing run of our own store smaller. The search is that of package harness/shrink; here is what only
// our clusters have: regions, stores and knobs. Its fields are set before Shrink and not changed afterwards.
type Shrinker struct {
	Run TryRuns
	// Told, if not nil, is called after each run, and whenever a smaller one was found.
	Told func(ShrinkProgress)
}

type (
	// FailedRun is a run that fails.
	FailedRun = shrink.Found[simtest.Config, simtest.Summary]
	// ShrinkProgress is how far a search is.
	ShrinkProgress = shrink.Progress[simtest.Config, simtest.Summary]
)

// Shrink returns the smallest run found that fails as the given one does, when nothing can be made smaller or ctx
// ends. The run must have failed, and its configuration must hold its schedule. An error is that of a run that could
// not be made.
func (s *Shrinker) Shrink(ctx context.Context, from FailedRun) (FailedRun, error) {
	if from.Summary.Verdict != checker.FAIL {
		return from, simtest.Usagef("the run ended %s: only one that failed can be made smaller",
			from.Summary.Verdict)
	}
	schedule, err := nemesis.ParseSchedule(from.Config.Schedule)
	if err != nil {
		return from, simtest.Usagef("%v", err)
	}
	search := shrink.Shrinker[simtest.Config, simtest.Summary]{
		Run: s.Run, With: with, Outcome: (*simtest.Summary).Outcome, Alike: harness.SameFailure, Passes: passes, Told: s.Told,
	}
	c := &from.Config
	c.Out, c.Trace = "", ""
	return search.Shrink(ctx, from, shrink.Common{
		Duration: c.Duration, Clients: c.Clients, Schedule: schedule, SecondSeed: c.SecondSeed, Unhealed: c.Unhealed,
	})
}

// with returns a run with these settings, which trials of every system have.
func with(c simtest.Config, common shrink.Common) simtest.Config {
	c.Duration, c.Clients, c.SecondSeed, c.Unhealed = common.Duration, common.Clients, common.SecondSeed,
		common.Unhealed
	if c.Schedule = common.Schedule.String(); c.Schedule == "" {
		c.Nemesis = nil // or faults would be drawn
	}
	return c
}

// Size says how large a run was, in words.
func Size(f FailedRun) string {
	return fmt.Sprintf("%s, %s, %s", f.Summary.Size(f.Config.Clients, f.Config.Duration),
		nemesis.Plural(uint64(f.Config.Stores), "store"), nemesis.Plural(uint64(f.Config.Regions), "region"))
}
