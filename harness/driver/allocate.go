package driver

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/workloads"
)

// Many workloads run nearly the same code of a server, so equal turns would spend most of a search
// on that code. An open-ended search therefore starts with a survey: one short run of each workload,
// alone and undisturbed, which shows the basic blocks that the workload reaches. Each block is then
// worth the same share of the runs, divided among the workloads that reach it, up to a limit.
//
// Ordinary runs cannot serve as the survey, because their faults, settings and generated operations
// vary the blocks more than the workload does. The allocation also does not depend on the order in
// which parallel runs finish, so a search always selects the same runs.
const (
	// surveyDuration is the length of a run of the survey.
	surveyDuration = time.Second
	// evenShare is the part of the runs that is divided equally. Workloads that reach the same code
	// still check different properties.
	evenShare = 0.25
	// weightShareMax bounds a workload's weight, as a part of the blocks that it reaches. The survey
	// shows reliably that a workload has code of its own, but not how much, since most of that code
	// needs faults or another seed.
	weightShareMax = 0.015
	// One run in soloOdds has no companions, because some bugs need a system that is idle at times.
	soloOdds = 5
)

// allocation holds each workload's share of the runs, in the order of Driver.Workloads. The shares
// add up to 1.
type allocation []float64

// newAllocation returns the allocation for workloads with the given weights, which may all be 0.
func newAllocation(weights []float64) (a allocation) {
	total := 0.0
	for _, weight := range weights {
		total += weight
	}
	for _, weight := range weights {
		share := 1 / float64(len(weights))
		if total > 0 {
			share = evenShare*share + (1-evenShare)*weight/total
		}
		a = append(a, share)
	}
	return a
}

// weighByBlocks returns the weights of workloads, given the Summary.Entered of each. A block that
// most of them reach has no weight, since any allocation tests it often.
func weighByBlocks(entered [][]byte) []float64 {
	reachedBy := map[int]int{}
	for _, blocks := range entered {
		for block, mark := range blocks {
			reachedBy[block] += int(mark)
		}
	}
	weights := make([]float64, len(entered))
	for i, blocks := range entered {
		for block, mark := range blocks {
			if mark != 0 && 2*reachedBy[block] <= len(entered) {
				weights[i] += 1 / float64(reachedBy[block])
			}
		}
		reached := bytes.Count(blocks, []byte{1})
		weights[i] = min(weights[i], weightShareMax*float64(reached))
	}
	return weights
}

// weighByInterface estimates the weights without a survey. It assumes that all key-value workloads
// reach the same code, and that each other workload reaches as much code of its own.
func weighByInterface(loads []workloads.Workload) (weights []float64) {
	others := slices.DeleteFunc(slices.Clone(loads), workloads.Workload.IsKeyValue)
	for _, load := range loads {
		if load.IsKeyValue() {
			weights = append(weights, 1/float64(len(loads)-len(others)))
		} else {
			weights = append(weights, 1)
		}
	}
	return weights
}

// next returns the index of the workload that is furthest behind its share, given the number of
// seeds that each has had. Every workload gets one seed before any gets a second.
func (a allocation) next(used []uint64) (index int) {
	for i, share := range a {
		if float64(used[i])/share < float64(used[index])/a[index] {
			index = i
		}
	}
	return index
}

// companions chooses the companions of a run. It takes each workload that is compatible with those
// before it. Paced workloads come first, because they lose nothing as companions, and the order is
// otherwise random and favors large shares.
func (a allocation) companions(loads []workloads.Workload, main int, seed uint64) (names []string) {
	rng := rand.New(rand.NewPCG(seed, uint64(main)))
	if rng.IntN(soloOdds) == 0 {
		return nil
	}
	// Among exponential delays, each is the shortest with a probability proportional to its rate.
	delays := map[string]float64{}
	for i, load := range loads {
		delays[load.Name] = rng.ExpFloat64() / a[i]
	}
	left := slices.SortedFunc(slices.Values(loads), func(x, y workloads.Workload) int {
		switch {
		case x.Paced && !y.Paced:
			return -1
		case y.Paced && !x.Paced:
			return 1
		}
		return cmp.Compare(delays[x.Name], delays[y.Name])
	})
	for taken := loads[main]; ; {
		left = slices.DeleteFunc(left, func(w workloads.Workload) bool { return !w.CanShare(taken) })
		if len(left) == 0 {
			slices.Sort(names)
			return names
		}
		taken = left[0]
		names = append(names, taken.Name)
	}
}

// IsOpenEnded reports whether the search runs until a failure or a time limit, rather than for a
// number of seeds.
func (d *Driver) IsOpenEnded() bool { return (d.untilFail || d.For > 0) && !IsSet(d.FlagSet, "seeds") }

// loads returns the workloads that -workload selects.
func (d *Driver) loads() (all []workloads.Workload) {
	for _, name := range d.Workloads() {
		load, _ := workloads.ByName(name) // CheckWorkloads has reported the error
		all = append(all, load)
	}
	return all
}

// allocate sets the shares if the search is open-ended and has several workloads. It reports whether a
// run of the survey has a new failure.
func (s *search) allocate(ctx context.Context) (failed bool, err error) {
	loads := s.loads()
	if !s.IsOpenEnded() || len(loads) == 1 {
		return false, nil
	}
	s.shares = newAllocation(weighByInterface(loads))
	if !s.Surveys {
		return false, nil
	}

	var configs []harness.Config
	for _, load := range loads {
		c := s.withoutFaults(load.Name, surveyDuration, "-survey")
		c.Survey = true
		c.Unhealed = true
		c.Companions = nil
		configs = append(configs, c)
	}
	entered := make([][]byte, len(loads))
	s.Console.Status("measuring the code that each workload reaches")
	var addErr error
	err = s.Each(ctx, slices.Values(configs), func(i int, sum *harness.Summary) bool {
		entered[i] = sum.Entered
		failed = failed || isNewFailure(sum)
		addErr = s.addPreliminary(ctx, sum, isNewFailure(sum))
		recordsBlocks := len(sum.Entered) > 0
		return addErr == nil && recordsBlocks && !(failed && s.untilFail)
	})
	if !slices.ContainsFunc(entered, func(blocks []byte) bool { return len(blocks) == 0 }) {
		s.shares = newAllocation(weighByBlocks(entered))
		s.printShares()
	}
	return failed, cmp.Or(err, addErr)
}

// printShares prints the result of the survey.
func (d *Driver) printShares() {
	var parts []string
	for i, name := range d.Workloads() {
		parts = append(parts, fmt.Sprintf("%s %.0f%%", name, 100*d.shares[i]))
	}
	d.Console.Line("%s", Wrap("shares of the runs, by the code reached: "+strings.Join(parts, ", "), lineWidth, 2))
}
