package simrun

import (
	"fmt"
	"time"

	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/machines"
	"ordeal/harness/process/internal/simulated"
	"ordeal/workloads"
	"ordeal/world"
)

// simulatedSetting returns the guest's setting of simulated.Variable. It has the same length for each
// cut, so that the guest's memory has the same layout.
func simulatedSetting(cutAt world.Time) string {
	return fmt.Sprintf("%s=%019d", simulated.Variable, int64(cutAt))
}

// runPlan is the configuration passed to a simulated run. Equal plans produce identical runs.
type runPlan struct {
	harness.Config
	// The next four fields are those of the same name in machines.Config.
	Settings process.Settings
	Upgrade  *machines.Upgrade `json:",omitempty"`
	Nodes    int
	Timeout  time.Duration
	// Pauses is the value of -pauses. Only the host uses that, but it distinguishes plans.
	Pauses int
}

// worldSeed returns the seed for all randomness except the fault schedule.
func (p runPlan) worldSeed() uint64 { return harness.WorldSeed(p.seed(), p.SecondSeed) }

// seed returns the seed for the run's faults, load and network latency.
func (p runPlan) seed() uint64 { return harness.WorkloadSeed(p.Seed, p.Workload) }

// guestResults holds what the guest passes to the host in addition to its summary.
type guestResults struct {
	// Script is Summary.Script.
	Script *workloads.Script
	// Origin is the start of the run's clock on that of the world.
	Origin time.Duration
}

// The guest reports its outcome on its standard output. Any other output is the text of an error.
const (
	// doneLine is the last line if the guest has written a summary.
	doneLine = "done\n"
	// usagePrefix precedes a usage error.
	usagePrefix = "usage: "
)
