package search

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// A selector decides which runs a search performs. It only chooses among workloads and seeds, and
// never changes how a seed generates its run, so each run can be replayed from its own summary.
//
// A search with -seeds performs every seed of every workload, and the workloads take turns. An
// open-ended search makes three choices for each run:
//
//  1. The group of workloads that has had the fewest runs. The key-value workloads form one group,
//     because they run nearly the same code of a server. The workload pd takes turns with them.
//     Every other workload has an interface of its own, and is a group of its own.
//  2. The workload of that group that has had the fewest runs, with its next seed.
//  3. The companions, if the system can run several workloads on one cluster.
//
// No choice depends on the result of a run, so a search performs the same runs on any number of cores.
//
// Designs that learn from results have gained too little:
//
//   - Shares by the code coverage of each workload are nearly those of the groups, and cost a run
//     of each workload first.
//   - Running the best of eight rated plans reaches rare states at most 1.1 times as often.
//   - Branching, which repeats a run up to a rare state and continues with other faults, needs 0.94
//     to 1.12 times as long for the hardest planted bugs. Go cannot fork, so each branch repeats
//     its prefix, and most missed bugs need particular settings. Code coverage as the guide is
//     untested.

// One run in soloOdds has no companions, because some bugs need a system that is idle at times.
const soloOdds = 5

// selector is the state of that selection. It is not safe for concurrent use.
type selector struct {
	*Searcher
	// hooks know the runs of earlier searches.
	hooks Hooks
	// sources has an element for each of Searcher.Workloads, in the same order.
	sources []*seedSource
	// groups partitions the sources.
	groups []*workloadGroup
}

// seedSource offers the seeds of one workload in ascending order.
type seedSource struct {
	// workload is the name of the workload.
	workload string
	// group is the group that the workload belongs to.
	group *workloadGroup
	// offered counts the seeds that have been run or skipped, up to Flags.Seeds.
	offered int
	// selected is set once the workload has had a run.
	selected bool
}

// workloadGroup is a set of workloads that together get one share of the runs.
type workloadGroup struct {
	members []*seedSource
	// runs counts the runs that were selected from the members.
	runs int
}

// IsOpenEnded reports whether the search runs until a failure or a time limit, rather than for a
// number of seeds.
func (sr *Searcher) IsOpenEnded() bool { return (sr.UntilFail || sr.For > 0) && !sr.SeedsGiven }

// Configs yields the runs that the flags select, until the -for duration has elapsed. It
// interleaves the workloads, so that a bug that only one of them finds is found early. With
// -workload=register,scan -seeds=2, the order is register-1, scan-1, register-2, scan-2. In an
// open-ended search, some workloads get more seeds than others, and runs may have companions.
func (sr *Searcher) Configs(yield func(runs.Config) bool) {
	newSelector(sr, Hooks{}).configs(yield)
}

// newSelector returns a selector that omits the runs for which Hooks.IsDone is true.
func newSelector(sr *Searcher, hooks Hooks) *selector {
	s := &selector{Searcher: sr, hooks: hooks}
	keyValue := new(workloadGroup)
	for _, name := range sr.Workloads() {
		group := new(workloadGroup)
		load, err := workloads.ByName(name) // a Suite may have other workloads
		if err == nil && sr.IsOpenEnded() && (load.IsKeyValue() || !load.HasClients()) {
			group = keyValue
		}
		if len(group.members) == 0 {
			s.groups = append(s.groups, group)
		}
		source := &seedSource{workload: name, group: group}
		group.members = append(group.members, source)
		s.sources = append(s.sources, source)
	}
	return s
}

// workloadNamed returns one of Searcher.Workloads.
func workloadNamed(name string) workloads.Workload {
	load, _ := workloads.ByName(name) // CheckWorkloads has reported the error
	return load
}

// configs yields the selected runs, until the seeds or the -for duration are used up.
func (s *selector) configs(yield func(runs.Config) bool) {
	began := time.Now()
	expired := func() bool {
		incomplete := s.TestsEachWorkload && s.firstUntested() != nil
		return s.For > 0 && time.Since(began) >= s.For && !incomplete
	}
	for sources := s.nextSources(); sources != nil; sources = s.nextSources() {
		next, found := s.selectFrom(sources)
		if !found {
			continue // an earlier search has done the remaining seeds of these sources
		}
		for n := range s.Repetitions {
			if !yield(repetition(next, n)) || expired() {
				return
			}
		}
	}
}

// nextSources returns the sources that supply the next run, or nil if none has seeds left. Every
// workload gets one run before any gets a second.
func (s *selector) nextSources() []*seedSource {
	if source := s.firstUntested(); source != nil {
		return []*seedSource{source}
	}
	var next *workloadGroup
	for _, group := range s.groups {
		if slices.ContainsFunc(group.members, s.hasSeeds) && (next == nil || group.runs < next.runs) {
			next = group
		}
	}
	if next == nil {
		return nil
	}
	return next.members
}

// firstUntested returns the first source that has seeds left and has had no run, or nil.
func (s *selector) firstUntested() *seedSource {
	return xslices.Find(s.sources, func(source *seedSource) bool { return !source.selected && s.hasSeeds(source) })
}

// hasSeeds reports whether a source has seeds left to offer.
func (s *selector) hasSeeds(source *seedSource) bool { return source.offered < s.Seeds }

// retire ends the runs of a workload, and returns the number of its seeds that will not be run.
func (s *selector) retire(workload string) (omitted int) {
	source := xslices.Find(s.sources, func(source *seedSource) bool { return source.workload == workload })
	omitted = s.Seeds - source.offered
	source.offered = s.Seeds
	return omitted
}

// seedAt returns the seed of a workload's run with the given index.
func (sr *Searcher) seedAt(index int) uint64 {
	if index < len(sr.NamedSeeds) {
		return sr.NamedSeeds[index]
	}
	return sr.Seed + uint64(index-len(sr.NamedSeeds))*max(1, sr.Stride)
}

// plannedRuns returns the number of runs that the flags select. For an open-ended search, it is a bound.
func (sr *Searcher) plannedRuns() (n int) {
	if sr.Selects == nil || sr.IsOpenEnded() {
		return sr.Seeds * len(sr.Workloads()) * sr.Repetitions
	}
	for range sr.Configs {
		n++
	}
	return n
}

// selectFrom selects the next run that no earlier search has done. The sources take turns. It returns
// false if they have no seeds left.
func (s *selector) selectFrom(sources []*seedSource) (_ runs.Config, found bool) {
	for {
		source := slices.MinFunc(sources, func(a, b *seedSource) int { return cmp.Compare(a.offered, b.offered) })
		if !s.hasSeeds(source) {
			return runs.Config{}, false
		}
		seed := s.seedAt(source.offered)
		source.offered++
		if s.Selects != nil && !s.Selects(source.workload, seed) {
			continue
		}
		c := s.ConfigFor(source.workload, seed)
		if s.hooks.isDone(c) {
			continue
		}
		// No flag selects companions, so only its directory can repeat such a run.
		if s.IsOpenEnded() && s.SharesCluster && s.Out != "" {
			c.Companions = s.companions(source, c.Seed)
		}
		source.selected = true
		source.group.runs++
		return c, true
	}
}

// companions chooses the companions of a run. It takes each workload that is compatible with those
// before it. Paced workloads come first, because they lose nothing as companions. The order is
// otherwise random, and each group is equally likely to come next.
func (s *selector) companions(main *seedSource, seed uint64) (names []string) {
	rng := rand.New(rand.NewPCG(seed, uint64(slices.Index(s.sources, main))))
	if xrand.OneIn(rng, soloOdds) {
		return nil
	}
	// Among exponential delays, each is the shortest with a probability inverse to its mean.
	delays := map[string]float64{}
	var left []workloads.Workload
	for _, source := range s.sources {
		delays[source.workload] = rng.ExpFloat64() * float64(len(source.group.members))
		left = append(left, workloadNamed(source.workload))
	}
	slices.SortFunc(left, func(x, y workloads.Workload) int {
		switch {
		case x.Paced && !y.Paced:
			return -1
		case y.Paced && !x.Paced:
			return 1
		}
		return cmp.Compare(delays[x.Name], delays[y.Name])
	})
	for taken := workloadNamed(main.workload); ; {
		left = slices.DeleteFunc(left, func(w workloads.Workload) bool { return !w.CanShare(taken) })
		if len(left) == 0 {
			slices.Sort(names)
			return names
		}
		taken = left[0]
		names = append(names, taken.Name)
	}
}
