package driver

import (
	"maps"
	"math"
	"slices"
	"strings"

	"ordeal/harness"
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

// A rewardModel learns from the runs of a search which traits of a plan lead to rare states. The
// reward of a run is higher the fewer other runs have reached its goals, and the model is linear in
// the logarithms of the traits.
type rewardModel struct {
	// samples describes the recent runs, oldest first.
	samples []sample
	// reachedBy counts, for each goal, the runs that have reached it.
	reachedBy map[string]int
	// runs counts the finished runs.
	runs int
	// weights holds the estimated gain per unit of each scaled trait. It is nil at first.
	weights map[string]float64
}

// sample describes a finished run.
type sample struct {
	// traits holds the scaled traits.
	traits Traits
	// goals lists the states that the run has reached, and the guards that have refused something.
	goals []string
}

// newRewardModel returns a model that has seen no run.
func newRewardModel() *rewardModel { return &rewardModel{reachedBy: map[string]int{}} }

// isTrained reports whether the model has seen enough runs to score plans.
func (m *rewardModel) isTrained() bool { return m.weights != nil }

// score returns the estimated reward of a plan, apart from a constant.
func (m *rewardModel) score(traits Traits) (sum float64) {
	scaled := scale(traits)
	for _, name := range slices.Sorted(maps.Keys(scaled)) { // equal plans must round equally
		sum += m.weights[name] * scaled[name]
	}
	return sum
}

// add records a finished run, and updates the weights if that is due.
func (m *rewardModel) add(traits Traits, goals []string) {
	for _, goal := range goals {
		m.reachedBy[goal]++
	}
	m.samples = append(m.samples, sample{traits: scale(traits), goals: goals})
	m.samples = m.samples[max(0, len(m.samples)-samplesMax):]
	m.runs++
	if m.runs%trainEvery == 0 {
		m.weights = regress(m.samples, m.gains())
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

// goalsOf returns the goals that a run has reached. Situations are not goals: there are several
// times as many of them as states, and they would decide every score.
func goalsOf(sum *harness.Summary) (goals []string) {
	for _, state := range slices.Sorted(maps.Keys(sum.Reached)) {
		if sum.Reached[state] > 0 && !strings.Contains(state, harness.SituationSeparator) {
			goals = append(goals, state)
		}
	}
	for _, b := range sum.Coverage.Blocks {
		if b.Guard != "" && b.Runs > 0 {
			goals = append(goals, b.Guard)
		}
	}
	return goals
}

// gains returns, for each sample, the difference between its reward and the mean. Each goal has the
// same reward, which is divided among the runs that have reached it.
func (m *rewardModel) gains() []float64 {
	gains := make([]float64, len(m.samples))
	total := 0.0
	for i, s := range m.samples {
		for _, goal := range s.goals {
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
func regress(samples []sample, gains []float64) map[string]float64 {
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
	slopes := map[string]float64{}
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
