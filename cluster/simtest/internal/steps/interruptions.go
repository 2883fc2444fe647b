package steps

import (
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/system/store"
	"ordeal/workloads"
)

const (
	// workloadLead is the number of turns by which each default workload is ahead of the previous one. It
	// spreads them evenly over the table, which has about 80 turns.
	workloadLead = 16
	// reachableTimeoutMax bounds the other timeouts that a long absence outlasts. Production's minutes would
	// cost too much, so runs test those with the short ones that the seed selects.
	reachableTimeoutMax = 5 * time.Second
)

// interruptionsTurn returns the run's turn in the table of interruptions.
func (r *Set) interruptionsTurn() uint64 {
	return r.Config.Seed + workloadLead*uint64(max(0, slices.Index(workloads.Defaults(), r.Workload.Name)))
}

// runInterruptions performs the step interruptions.
func (r *Set) runInterruptions(step *harness.StepRun) error {
	k := &r.Knobs
	longest := max(k.Elections(store.TimeoutElectionsMax),
		k.Ticks(k.Store.StaleCheckTicks), k.Ticks(k.Store.DownPeerTicks))
	for _, timeout := range []time.Duration{
		k.Ticks(k.Store.LogGraceTicks), k.PD.StoreDisconnectAfter, k.PD.StoreDownAfter, k.PD.OperatorTimeout,
	} {
		if timeout <= reachableTimeoutMax {
			longest = max(longest, timeout)
		}
	}
	return step.Interrupt(longest + k.Elections(1))
}
