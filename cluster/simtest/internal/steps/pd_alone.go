package steps

import (
	"ordeal/checker"
	"ordeal/cluster/simtest/internal/apiclient"
	"ordeal/cluster/simtest/internal/pdcheck"
	"ordeal/harness"
	"ordeal/harness/calls"
)

// PDKind describes a kind of step of the workload pd, which has no cluster. Each such step starts
// PD with an empty disk, and stops it again.
type PDKind struct {
	// StepKind lacks Run.
	harness.StepKind
	// Perform performs a step in a proc on cluster.ProbeNode. Its result is that of a
	// harness.Check.
	Perform func(pdcheck.Env) error
}

// PDAlone lists the kinds of steps of the workload pd, which run in a random order.
var PDAlone = []PDKind{
	{
		Name:      "pd-mock-stores",
		About:     "mock stores report rare states to PD, and then calm down until PD has finished its work",
		PerRun:    8,
		Uses:      pdcheck.StoreVariants,
		Selective: true,
		Perform:   pdcheck.Exercise,
	},
	{
		Name:      "pd-mock-members",
		About:     "a PD member among mock members receives changes that a real group would not survive",
		PerRun:    5,
		Uses:      pdcheck.GroupVariants,
		Selective: true,
		Perform:   pdcheck.ExerciseGroup,
	},
	{
		Name:      "pd-registry",
		About:     "PD receives the generated calls that would damage a real cluster",
		PerRun:    3,
		Uses:      apiclient.RegistryVariants,
		Selective: true,
		Perform:   checkRegistry,
	},
}

// checkRegistry sends the requests that callPD must avoid.
func checkRegistry(env pdcheck.Env) (violation error) {
	property := checkPDCalls.Property
	client := apiclient.Env{World: env.World, Property: property, OnCheck: func() { env.Checked(property) }}
	runner := calls.NewRunner(env.Step, env.World.Now, func(v *checker.Violation) { violation = v })
	if err := apiclient.CheckRegistry(env.Proc, client, env.Step, runner, env.Events); err != nil && violation == nil {
		return harness.StepCallsSucceed.Violation("run PD: %v", err)
	}
	return violation
}
