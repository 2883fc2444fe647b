// Package simtest runs one simulated trial of this repository's store: it starts a cluster, lets clients work while
// faults strike, heals it, reads everything back and judges the run, in one process and on one goroutine.
//
// A run is made of a Config and ends in a Summary; the same Config in the same binary gives the same trace. `ordeal
// run` and `go test` both start runs. They share the flags of this package, and package cluster/simtest/runner, which
// spreads many runs over processes.
package simtest

import (
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/coverage"
	"ordeal/pd/schedule"
)

// Config is everything that determines a run.
type Config struct {
	Workload string `json:"workload,omitempty"`
	Seed     uint64 `json:"seed,omitempty"`
	// Nemesis is the fault families to draw from, in the order of nemesis.Families; none if empty.
	Nemesis []string `json:"nemesis"`
	// Duration is how long clients work under faults, in virtual time.
	Duration time.Duration `json:"duration_ns"`
	Stores   int           `json:"stores"`
	Replicas int           `json:"replicas"`
	Regions  int           `json:"regions"`
	Clients  int           `json:"clients"`
	// Join is how many of the stores join while clients work and the others are full.
	Join int `json:"join,omitempty"`
	// Bug is the planted bug to switch on, "" for none.
	Bug string `json:"bug,omitempty"`
	// SecondSeed draws everything anew but knobs and faults, which are the seed's alone; 0 for the seed's own run.
	SecondSeed uint64 `json:"second_seed,omitempty"`
	// Defaults are groups of knobs, of KnobGroups, that get their simplest values, whatever the seed draws. With
	// "drawn" among them, the seed gives some other knobs their production values.
	Defaults []string `json:"defaults,omitempty"`
	// Checker judges the history; "" is checker.Auto.
	Checker checker.Engine `json:"checker,omitempty"`
	// Unhealed ends the run with its faults: the cluster is neither healed nor probed. Up to there it is the same run.
	// It goes on behind a promise that stores broke: clients may not have seen the consequences yet.
	Unhealed bool `json:"unhealed,omitempty"`
	// Out is the folder that the run writes its files to; it exists. "" writes none.
	Out string `json:"out,omitempty"`
	// FailedOnly leaves the folder unwritten if the run ends OK.
	FailedOnly bool `json:"failed_only,omitempty"`
	// Schedule is the text of the schedule to run; "" draws one from the seed.
	Schedule string `json:"schedule,omitempty"`
	// Trace is a file for a line for every event that goes into the trace hash; "" for none.
	Trace string `json:"trace,omitempty"`
}

// Flags is what a summary keeps of the configuration, beside workload and seed: with the schedule it repeats the run.
func (c Config) Flags() Config {
	c.Workload, c.Seed, c.Out, c.FailedOnly, c.Schedule, c.Trace = "", 0, "", false, "", ""
	return c
}

// Name is workload-seed, or workload-seed-bug: the name of the run's folder.
func (c Config) Name() string {
	name := fmt.Sprintf("%s-%d", c.Workload, c.Seed)
	if c.Bug != "" {
		name += "-" + c.Bug
	}
	return name
}

// Summary is the result of a run. It is written to the run's folder as summary.json.
type Summary struct {
	harness.Summary
	Flags Config `json:"flags"`
	// Rests is how many peers hibernated at some moments of the run.
	Rests []HibernationSample `json:"hibernation,omitempty"`
	// Operators counts the operators that PD has begun, by kind.
	Operators map[schedule.Kind]int `json:"operators,omitempty"`
	// Reached counts how often the run came to each declared state; nil if it died.
	Reached coverage.Counts `json:"reached,omitempty"`
	// Costs are those that the run has measured, by the names of Costs.
	Costs map[string]float64 `json:"costs,omitempty"`
	// Balance says how peers were moved, if stores joined and the run came to its end.
	Balance *Balance `json:"balance,omitempty"`
}

// These types are shared with trials of other systems.
type (
	Ops      = harness.Ops
	Fault    = harness.Fault
	Progress = harness.Progress
)

// UsageError is a mistake of the user: one line that says what is wrong and what is allowed.
type UsageError struct{ text string }

func (e *UsageError) Error() string { return e.text }

// Usagef returns a UsageError.
func Usagef(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...)}
}

// IsUsage says whether err is, or wraps, a UsageError.
func IsUsage(err error) bool {
	var usage *UsageError
	return errors.As(err, &usage)
}
