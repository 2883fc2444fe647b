package steps

import (
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/nemesis/steps"
	"ordeal/system/store"
	"ordeal/workloads"
)

const (
	pairedStep = "paired-interruptions"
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

// pairedInterruptions returns the kind of step that replaces interruptions in the later runs of a night.
func pairedInterruptions() harness.StepKind {
	kind := harness.InterruptionsStep
	kind.Name = pairedStep
	kind.About = "like interruptions, with a second fault during each recovery, rarer changes, and twice the rounds"
	kind.Uses = append(slices.Clip(kind.Uses), "net/link")
	return kind
}

// runInterruptions performs the step interruptions, or its paired form.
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
	return step.Interrupt(steps.Interruptions{LongAbsence: longest + k.Elections(1), Paired: step.Name == pairedStep})
}
