package driver

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/harness"
	"ordeal/internal/xrand"
)

// Traits describes the plan of a run by non-negative numbers, such as the value of a setting or the
// number of faults of a family. A missing trait is 0.
type Traits map[string]float64

// Reserved is the trait of plans whose worth is not in rare states, such as those that check bounds
// under load. Their scores are ignored, and they get the same share of the runs as of the seeds.
const Reserved = "reserved"

const (
	// trainEvery is the number of runs between two updates of the weights, and before the first.
	trainEvery = 20
	// samplesMax bounds the recent runs from which the weights are derived.
	samplesMax = 1000
	// noiseLevel is the squared z-score of a correlation at which half of it is believed.
	noiseLevel = 4
)

// An objective names a set of goals that a run can pursue: statesObjective, or a group of situations;
// see harness.SituationSeparator. Plans that lead to the goals of one objective often lead away from
// those of another, and in a common score the largest set would always win.
type objective string

// statesObjective holds the system's states, and its guards if coverage is measured.
const statesObjective objective = ""

// A rewardModel learns from the runs of a search which traits of a plan lead to the rare goals of each
// objective. The reward of a run is higher the fewer other runs have reached its goals, and the model
// is linear in the logarithms of the traits.
type rewardModel struct {
	// samples describes the recent runs, oldest first.
	samples []sample
	// reachedBy counts, for each goal, the runs that have reached it.
	reachedBy map[string]int
	// runs counts the finished runs.
	runs int
	// weights has an entry for each objective of which a run has reached a goal. It is nil at first.
	weights map[objective]traitWeights
}

// traitWeights holds the estimated gain per unit of each scaled trait.
type traitWeights map[string]float64

// sample describes a finished run.
type sample struct {
	// traits holds the scaled traits.
	traits Traits
	// goals lists the goals that the run has reached.
	goals map[objective][]string
}

// newRewardModel returns a model that has seen no run.
func newRewardModel() *rewardModel { return &rewardModel{reachedBy: map[string]int{}} }

// isTrained reports whether the model has seen enough runs to score plans.
func (m *rewardModel) isTrained() bool { return len(m.weights) > 0 }

// chooseWeights returns the weights of a random objective. Half of the choices are statesObjective, and
// the groups of situations share the others. The model must be trained.
func (m *rewardModel) chooseWeights(rng *rand.Rand) traitWeights {
	groups := slices.Sorted(maps.Keys(m.weights))
	groups = slices.DeleteFunc(groups, func(o objective) bool { return o == statesObjective })
	if len(groups) == 0 || xrand.OneIn(rng, 2) {
		return m.weights[statesObjective]
	}
	return m.weights[xrand.Pick(rng, groups...)]
}

// score returns the estimated reward of a plan, apart from a constant.
func (w traitWeights) score(traits Traits) (sum float64) {
	scaled := scale(traits)
	for _, name := range slices.Sorted(maps.Keys(scaled)) { // equal plans must round equally
		sum += w[name] * scaled[name]
	}
	return sum
}

// add records a finished run, and updates the weights if that is due.
func (m *rewardModel) add(traits Traits, goals map[objective][]string) {
	for _, names := range goals {
		for _, goal := range names {
			m.reachedBy[goal]++
		}
	}
	m.samples = append(m.samples, sample{traits: scale(traits), goals: goals})
	m.samples = m.samples[max(0, len(m.samples)-samplesMax):]
	m.runs++
	if m.runs%trainEvery == 0 {
		m.train()
	}
}

// train derives the weights from the samples.
func (m *rewardModel) train() {
	m.weights = map[objective]traitWeights{}
	for _, s := range m.samples {
		for o := range s.goals {
			if m.weights[o] == nil {
				m.weights[o] = regress(m.samples, m.gains(o))
			}
		}
	}
}

// scale returns traits on a logarithmic scale, since settings span many orders of magnitude.
func scale(traits Traits) Traits {
	scaled := Traits{}
	for name, value := range traits {
		scaled[name] = math.Log1p(value)
	}
	return scaled
}

// goalsOf returns the states and situations that a run has reached, and the guards that have refused
// something.
func goalsOf(sum *harness.Summary) map[objective][]string {
	goals := map[objective][]string{}
	for _, name := range slices.Sorted(maps.Keys(sum.Reached)) {
		o := statesObjective
		if group, _, isSituation := strings.Cut(name, harness.SituationSeparator); isSituation {
			o = objective(group)
		}
		if sum.Reached[name] > 0 {
			goals[o] = append(goals[o], name)
		}
	}
	for _, b := range sum.Coverage.Blocks {
		if b.Guard != "" && b.Runs > 0 {
			goals[statesObjective] = append(goals[statesObjective], b.Guard)
		}
	}
	return goals
}

// gains returns, for each sample, the difference between its reward and the mean. Each goal of the
// objective has the same reward, which is divided among the runs that have reached it.
func (m *rewardModel) gains(o objective) []float64 {
	gains := make([]float64, len(m.samples))
	total := 0.0
	for i, s := range m.samples {
		for _, goal := range s.goals[o] {
			gains[i] += 1 / float64(m.reachedBy[goal])
		}
		total += gains[i]
	}
	for i := range gains {
		gains[i] -= total / float64(len(gains))
	}
	return gains
}

// regress returns the slope of the gains, whose mean must be 0, against each trait alone. There are
// more traits than runs at first, so slopes that chance could explain are damped.
func regress(samples []sample, gains []float64) traitWeights {
	type sums struct{ values, squares, products float64 }
	byTrait := map[string]sums{}
	gainSquares := 0.0
	for i, s := range samples {
		gainSquares += gains[i] * gains[i]
		for name, value := range s.traits {
			t := byTrait[name]
			t.values += value
			t.squares += value * value
			t.products += value * gains[i]
			byTrait[name] = t
		}
	}

	const roundingError = 1e-6
	n := float64(len(samples))
	slopes := traitWeights{}
	for name, t := range byTrait {
		spread := t.squares - t.values*t.values/n
		if spread < roundingError || gainSquares == 0 {
			continue
		}
		zSquared := n * t.products * t.products / (spread * gainSquares)
		slopes[name] = t.products / spread * zSquared / (zSquared + noiseLevel)
	}
	return slopes
}
