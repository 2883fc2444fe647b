package harness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
	"ordeal/workloads"
)

// usageStream separates the random numbers of the examples of faults from others of the same seed.
const usageStream = 2

// lateDivisor divides the duration to give the part of it that has faults with Config.LateFaults.
const lateDivisor = 5

// plan is the plan of a run, with the fault families that were considered for it. Once the run has
// begun, it does not change.
type plan struct {
	// Plan lacks the message faults.
	nemesis.Plan
	// whole is the plan with them.
	whole nemesis.Plan
	// given is set if the plan comes from the configuration.
	given bool
	// available holds the variants from which the schedule was generated.
	available nemesis.Selection
	// unavailable has the reason for each requested family or variant that was left out.
	unavailable []string
	// usages is set if Config.ListUsages is.
	usages []generate.Usage
}

// String returns the text of the whole plan.
func (p plan) String() string { return p.whole.String() }

// variants returns the variants from which the plan was generated, or which its entries have.
func (p plan) variants() []fault.Variant {
	planned := xslices.Map(p.whole.Entries(), func(e fault.Entry) string { return fault.VariantOf(e.Fault) })
	return slices.Concat(p.available, planned).Variants()
}

// planner turns the seed of a run into its plan. It reads the capabilities of a system that has
// started, and changes nothing.
type planner struct {
	cfg    Config
	params Parameters
	// load is the main workload.
	load workloads.Workload
	// target receives the faults.
	target target.Target
	// kinds lists the system's kinds of steps.
	kinds []StepKind
	// revise is Extension.Revise, and may be nil.
	revise func(*Draft) error
}

// makePlan parses the given plan, or generates one. Every error is the user's.
func (pl planner) makePlan() (plan, error) {
	selection, _ := nemesis.ParseSelection(pl.cfg.Nemesis) // Config.Validate has reported the error
	draft := Draft{Given: pl.cfg.HasGivenPlan(), Nemesis: selection, Rand: pl.params.FaultRand}
	result := plan{given: draft.Given}
	if draft.Given {
		draft.Plan, _ = nemesis.ParsePlan(pl.cfg.Schedule) // likewise
	} else if err := pl.generate(&draft, &result); err != nil {
		return plan{}, err
	}
	if !pl.load.HasClients() && len(draft.Start)+len(draft.Schedule) > 0 {
		return plan{}, fmt.Errorf("schedule: workload %s has only the faults of its steps; remove the lines "+
			"that have a time", pl.load.Name)
	}
	if pl.revise != nil {
		if err := pl.revise(&draft); err != nil {
			return plan{}, err
		}
	}
	draft.Steps = placeEnding(draft.Steps, pl.kinds)
	result.whole = draft.Plan
	result.Plan = nemesis.Plan{Schedule: draft.Schedule.WithoutMessageFaults(), Steps: draft.Steps}
	return result, checkPlan(draft.Plan, pl.kinds)
}

// generate fills the draft with faults and steps, and records in result which of the requested
// families the system supports. It returns an error if that is none of them.
func (pl planner) generate(draft *Draft, result *plan) error {
	if !pl.load.HasClients() {
		return pl.generateSteps(draft, result)
	}
	c := pl.cfg
	stores := pl.params.Stores
	if stores == 0 {
		stores = len(target.NodesOf(pl.target, target.RoleStore))
	}
	opts := pl.params.FaultOptions
	if opts == nil {
		opts = new(fault.OptionsFor(pl.target))
		opts.Lease = pl.load.Lease
	}
	result.available, result.unavailable = draft.Nemesis.Available(stores, *opts)
	// A system that sets FaultOptions may support the faults with another seed.
	if len(draft.Nemesis) > 0 && len(result.available) == 0 && pl.params.FaultOptions == nil {
		return fmt.Errorf("the system supports none of the requested faults: %s",
			strings.Join(result.unavailable, "; "))
	}
	if c.ListUsages {
		result.usages = generate.Usages(rand.New(rand.NewPCG(c.Seed, usageStream)), stores, *opts)
	}

	draft.Schedule, draft.Episodes = generate.Episodes(draft.Rand, draft.Nemesis, c.Duration, stores, *opts)
	if c.LateFaults {
		isEarly := func(e fault.Entry) bool { return e.At < c.Duration-c.Duration/lateDivisor }
		draft.Schedule, draft.Episodes = slices.DeleteFunc(draft.Schedule, isEarly), nil
	}
	seed := runs.WorkloadSeed(c.Seed, c.Workload)
	draft.Plan = generate.WithUnreliableNetwork(draft.Plan, seed, draft.Nemesis, c.Duration, *opts)
	draft.Steps = chooseSteps(pl.kinds, draft.Nemesis, seed)
	draft.Plan = WithEnding(draft.Plan) // the family crash may have added a kill
	if c.Unhealed {
		draft.Steps = slices.DeleteFunc(draft.Steps, func(step nemesis.Step) bool { return !step.Concurrent })
	}
	return nil
}

// generateSteps is generate for a workload without clients, whose only faults are those of its
// steps.
func (pl planner) generateSteps(draft *Draft, result *plan) error {
	var used nemesis.Selection
	for _, k := range pl.kinds {
		used = slices.Concat(used, k.Needs, k.Uses)
	}
	result.available = draft.Nemesis.Intersect(used)
	if len(draft.Nemesis) > 0 && len(result.available) == 0 {
		return fmt.Errorf("workload %s has none of the requested faults (valid: %v)",
			pl.load.Name, nemesis.All().Intersect(used))
	}
	draft.Steps = chooseSteps(pl.kinds, draft.Nemesis, runs.WorkloadSeed(pl.cfg.Seed, pl.cfg.Workload))
	return nil
}
