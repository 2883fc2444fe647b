package driver

import (
	"maps"
	"math"
	"slices"
	"strings"

	"ordeal/harness"
)

// A seed determines the plan of a run: its settings, faults and phases. Computing the plan costs far
// less than the run, so a search can pass over the seeds whose plans promise little. It learns from its
// own runs which traits of a plan lead to rare states. The runs themselves are unchanged, so
// each is still reproducible from its seed.
const (
	// learnEvery is the number of runs between two updates of the weights, and before the first.
	learnEvery = 20
	// lessonsMax bounds the recent runs from which the weights are derived.
	lessonsMax = 1000
	// A plan is chosen if its score is among the best 1/selectivity of the last scoresMax.
	selectivity = 6
	scoresMax   = 120
	// skipsMax bounds the consecutive seeds that are passed over.
	skipsMax = 5 * selectivity
	// One seed in exploreEvery is run whatever its score, since a bug may need no rare state. It is a
	// prime, so that every workload gets such seeds.
	exploreEvery = 17
	// One selected run in reservedEvery has the trait Reserved, if the seeds offer enough of them.
	reservedEvery = 10
	// noiseLevel is the squared z-score of a correlation at which half of it is believed.
	noiseLevel = 4
)

// Traits describes the plan of a run by non-negative numbers, such as the value of a setting or the
// number of faults of a family. A missing trait is 0.
type Traits map[string]float64

// Reserved is the trait of plans whose worth is not in rare states, such as those that check bounds
// under load. Their scores are ignored, and they get a fixed share of the runs.
const Reserved = "reserved"

// A steering selects the runs of a search. It is not safe for concurrent use. A nil steering
// selects all runs.
type steering struct {
	// traitsOf is Driver.Traits.
	traitsOf func(harness.Config) Traits
	// lessons describes the recent runs, oldest first.
	lessons []lesson
	// reachedBy counts, for each goal, the runs that have reached it.
	reachedBy map[string]int
	// runs counts the finished runs.
	runs int
	// weights holds the estimated gain per unit of each scaled trait. It is nil at first.
	weights map[string]float64
	// candidates holds the scaled traits of the recent candidates, oldest first.
	candidates []Traits
	// scores holds their scores.
	scores []float64
	// offered counts all candidates.
	offered int
	// skips counts the candidates that were passed over since the last selected one.
	skips int
	// sinceReserved counts the runs that were selected since the last one with the trait Reserved.
	sinceReserved int
	// reservedInRow counts the plans with that trait that were passed over since any other was offered.
	reservedInRow int
}

// lesson describes a finished run.
type lesson struct {
	// traits holds the scaled traits.
	traits Traits
	// goals lists the states that the run has reached, and the guards that have refused something.
	goals []string
}

// newSteering returns the steering for a search, or nil if the system has no Traits, or if the user
// has asked for certain seeds or faults.
func (d *Driver) newSteering() *steering {
	if d.Traits == nil || !d.IsOpenEnded() || d.Schedule != "" || d.repetitions > 1 {
		return nil
	}
	traitsOf := func(c harness.Config) Traits {
		traits, err := d.recoverTraits(c)
		if err != nil {
			d.Console.Line("ordeal: plan %s seed %d: %v", c.Workload, c.Seed, err)
		}
		return traits
	}
	return &steering{traitsOf: traitsOf, reachedBy: map[string]int{}}
}

// recoverTraits calls Traits, whose panic must not end the search.
func (d *Driver) recoverTraits(c harness.Config) (_ Traits, err error) {
	defer harness.RecoverInternal(&err)
	return d.Traits(c), nil
}

// scaledTraits returns the traits of a run on a logarithmic scale, since settings span many orders of
// magnitude.
func (s *steering) scaledTraits(c harness.Config) Traits {
	scaled := Traits{"workload " + c.Workload: 1}
	for name, value := range s.traitsOf(c) {
		scaled[name] = math.Log1p(value)
	}
	return scaled
}

// Selects reports whether the search should perform a run.
func (s *steering) Selects(c harness.Config) bool {
	if s == nil || s.weights == nil {
		return true
	}
	traits := s.scaledTraits(c)
	if traits[Reserved] > 0 {
		return s.selectsReserved()
	}
	s.reservedInRow = 0
	score := s.score(traits)
	better := 0
	for _, other := range s.scores {
		if other > score {
			better++
		}
	}
	s.candidates = appendRecent(s.candidates, traits, scoresMax)
	s.scores = appendRecent(s.scores, score, scoresMax)
	s.offered++

	promising := better*selectivity < len(s.scores)
	if promising || s.offered%exploreEvery == 0 || s.skips == skipsMax {
		s.skips = 0
		s.sinceReserved++
		return true
	}
	s.skips++
	return false
}

// selectsReserved reports whether the search should perform a run with the trait Reserved.
func (s *steering) selectsReserved() bool {
	// A search that is offered only such plans must not pass over all of them.
	if s.sinceReserved < reservedEvery-1 && s.reservedInRow < skipsMax {
		s.reservedInRow++
		return false
	}
	s.sinceReserved = 0
	return true
}

// score returns the estimated gain of a run, apart from a constant.
func (s *steering) score(traits Traits) (sum float64) {
	for _, name := range slices.Sorted(maps.Keys(traits)) { // equal plans must round equally
		sum += s.weights[name] * traits[name]
	}
	return sum
}

// Learn adds the outcome of a run.
func (s *steering) Learn(sum *harness.Summary) {
	if s == nil {
		return
	}
	l := lesson{traits: s.scaledTraits(sum.Config), goals: goalsOf(sum)}
	for _, goal := range l.goals {
		s.reachedBy[goal]++
	}
	s.lessons = appendRecent(s.lessons, l, lessonsMax)
	s.runs++
	if s.runs%learnEvery != 0 {
		return
	}
	s.weights = regress(s.lessons, s.gains())
	for i, traits := range s.candidates {
		s.scores[i] = s.score(traits)
	}
}

// goalsOf returns the goals that a run has reached. Interruptions of clients are not goals: there
// are several times as many pairs as other states, and they would decide every score.
func goalsOf(sum *harness.Summary) (goals []string) {
	for _, state := range slices.Sorted(maps.Keys(sum.Reached)) {
		if sum.Reached[state] > 0 && !strings.HasPrefix(state, harness.InterruptionPrefix) {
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

// gains returns, for each lesson, the difference between its reward and the mean. Each goal has the
// same reward, which is divided among the runs that have reached it.
func (s *steering) gains() []float64 {
	gains := make([]float64, len(s.lessons))
	total := 0.0
	for i, l := range s.lessons {
		for _, goal := range l.goals {
			gains[i] += 1 / float64(s.reachedBy[goal])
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
func regress(lessons []lesson, gains []float64) map[string]float64 {
	type sums struct{ values, squares, products float64 }
	byTrait := map[string]sums{}
	gainSquares := 0.0
	for i, l := range lessons {
		gainSquares += gains[i] * gains[i]
		for name, value := range l.traits {
			t := byTrait[name]
			t.values += value
			t.squares += value * value
			t.products += value * gains[i]
			byTrait[name] = t
		}
	}

	const roundingError = 1e-6
	n := float64(len(lessons))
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

// appendRecent appends an element, and drops the oldest ones beyond the limit.
func appendRecent[T any](list []T, element T, limit int) []T {
	list = append(list, element)
	return list[max(0, len(list)-limit):]
}
