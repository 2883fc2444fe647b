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

// makePlan parses the given plan, or generates one from the seed. It reads the capabilities of a system
// that has started, and changes nothing. kinds lists the system's kinds of steps. Every error is the user's.
func (p *player) makePlan(kinds []StepKind) (plan, error) {
	load := p.record.main().Load
	selection, _ := nemesis.ParseSelection(p.cfg.Nemesis) // Config.Validate has reported the error
	draft := Draft{Given: p.cfg.HasGivenPlan(), Nemesis: selection, Rand: p.params.FaultRand}
	result := plan{given: draft.Given}
	if draft.Given {
		draft.Plan, _ = nemesis.ParsePlan(p.cfg.Schedule) // likewise
	} else if err := p.generate(kinds, &draft, &result); err != nil {
		return plan{}, err
	}
	if !load.HasClients() && len(draft.Start)+len(draft.Schedule) > 0 {
		return plan{}, fmt.Errorf("schedule: workload %s has only the faults of its steps; remove the lines "+
			"that have a time", load.Name)
	}
	if p.extension.Revise != nil {
		if err := p.extension.Revise(&draft); err != nil {
			return plan{}, err
		}
	}
	draft.Steps = placeEnding(draft.Steps, kinds)
	result.whole = draft.Plan
	result.Plan = nemesis.Plan{Schedule: draft.Schedule.WithoutMessageFaults(), Steps: draft.Steps}
	return result, checkPlan(draft.Plan, kinds)
}

// generate fills the draft with faults and steps, and records in result which of the requested
// families the system supports. It returns an error if that is none of them.
func (p *player) generate(kinds []StepKind, draft *Draft, result *plan) error {
	c, load := p.cfg, p.record.main().Load
	if !load.HasClients() {
		return p.generateSteps(kinds, draft, result)
	}
	stores := p.params.Stores
	if stores == 0 {
		stores = len(target.NodesOf(p.env.target, target.RoleStore))
	}
	opts := p.params.FaultOptions
	if opts == nil {
		opts = new(fault.OptionsFor(p.env.target))
		opts.Lease = load.Lease
	}
	result.available, result.unavailable = draft.Nemesis.Available(stores, *opts)
	// A system that sets FaultOptions may support the faults with another seed.
	if len(draft.Nemesis) > 0 && len(result.available) == 0 && p.params.FaultOptions == nil {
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
	draft.Steps = chooseSteps(kinds, draft.Nemesis, seed)
	draft.Plan = WithEnding(draft.Plan) // the family crash may have added a kill
	if c.Unhealed {
		draft.Steps = slices.DeleteFunc(draft.Steps, func(step nemesis.Step) bool { return !step.Concurrent })
	}
	return nil
}

// generateSteps is generate for a workload without clients, whose only faults are those of its
// steps.
func (p *player) generateSteps(kinds []StepKind, draft *Draft, result *plan) error {
	var used nemesis.Selection
	for _, k := range kinds {
		used = slices.Concat(used, k.Needs, k.Uses)
	}
	result.available = draft.Nemesis.Intersect(used)
	if len(draft.Nemesis) > 0 && len(result.available) == 0 {
		return fmt.Errorf("workload %s has none of the requested faults (valid: %v)",
			p.record.main().Load.Name, nemesis.All().Intersect(used))
	}
	draft.Steps = chooseSteps(kinds, draft.Nemesis, runs.WorkloadSeed(p.cfg.Seed, p.cfg.Workload))
	return nil
}
