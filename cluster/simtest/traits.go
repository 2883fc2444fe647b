package simtest

import (
	"reflect"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/nemesis"
)

// Traits implements driver.Driver.Traits. It describes what Explain prints, and returns nil for an
// invalid configuration, whose run reports the error.
func Traits(h harness.Config) driver.Traits {
	cfg, err := state.Decode(h)
	if err != nil {
		return nil
	}
	r := plannedRun(cfg)
	traits := driver.Traits{"stores": float64(r.Config.Stores), "replicas": float64(r.Config.Replicas)}
	for name, value := range r.Knobs.All() {
		traits["knob "+name] = magnitude(reflect.ValueOf(value))
	}
	if r.Knobs.RealSize.Enabled {
		traits[driver.Reserved] = 1
	}
	for _, e := range r.episodes {
		traits["pattern "+string(e.Pattern)]++
	}
	for _, e := range r.Plan.Start {
		traits["loss at the start"] += magnitude(reflect.ValueOf(e.Fault).FieldByName("Loss"))
	}
	for _, e := range r.Plan.Schedule {
		if nemesis.IsMessageFault(e.Fault) {
			traits["unreliable network"] += magnitude(reflect.ValueOf(e.Fault))
		}
		traits["faults"]++
		traits["family "+nemesis.FamilyOf(e.Fault)]++
	}
	for _, p := range r.phases() {
		if p.selected {
			traits["phase "+p.name] = 1
		}
	}
	for _, step := range r.Plan.Steps {
		traits["step "+step.Name]++
	}
	return traits
}

// plannedRun returns a run that has its knobs and its plan. Unlike prepare, it creates no cluster,
// which would take most of the time.
func plannedRun(cfg Config) *run {
	r := assembleRun(cfg)
	var params harness.Parameters
	system{r}.Configure(&params)
	families, _ := nemesis.ParseFamilies(cfg.Encode().Nemesis) // Decode has checked them
	r.Plan.Schedule, r.episodes = nemesis.GenerateEpisodes(params.FaultRand, families, cfg.Duration, cfg.Stores,
		r.FaultOptions)
	r.Plan = r.Plan.WithUnreliableNetwork(cfg.RandSeed(), families, cfg.Duration, r.FaultOptions)
	r.Plan.Steps = harness.ChooseSteps(r.StepKinds(), families, cfg.RandSeed())
	return r
}

// magnitude returns a non-negative number for the value of a knob. That of a composite value is the
// sum of its parts.
func magnitude(v reflect.Value) (sum float64) {
	switch {
	case v.CanInt():
		return max(0, float64(v.Int()))
	case v.CanUint():
		return float64(v.Uint())
	case v.CanFloat():
		return max(0, v.Float())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			sum += magnitude(v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			sum += magnitude(v.Index(i))
		}
	case !v.IsZero():
		return 1
	}
	return sum
}
