package stress

import (
	"context"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

// Unlike `go test`, a run has one test, and gives it virtual paths. A test that fails only for one of these reasons
// gets what it needs from then on.
//
// Emulating the real paths in the simulated kernel would not suffice, because tests also compute
// with paths, and store them in symbolic links.

// probeSeeds is the number of seeds with which a failure must occur, and with which a change must remove it. A flaky
// test does both by chance at most once in 4,096 times.
const probeSeeds = 6

// probe returns the execution with another seed, on an idle machine.
func (x execution) probe(seed uint64) execution {
	x.Seed, x.SecondSeed, x.stall = seed, 0, 0
	return x
}

// with returns the execution for another form of its test.
func (x execution) with(test runs.GoTest) execution {
	x.GoTest, x.omitted = &test, nil
	return x
}

// withOthers returns a test that runs in one process with some others.
func withOthers(test runs.GoTest, others []runs.GoTest) runs.GoTest {
	for _, other := range others {
		test.Run += "|" + other.Run
		test.Skip = strings.Trim(test.Skip+"|"+other.Skip, "|")
		test.Needs = append(slices.Clip(test.Needs), other.Name)
	}
	return test
}

// simulateFirst is simulate for a run that is no replay. It also chooses the failure that the run reports.
func (e *executor) simulateFirst(ctx context.Context, x execution) (execution, *record, error) {
	state := e.stateOf(x.GoTest)
	for {
		needs := state.needs.Load()
		next := *x.GoTest
		if needs != nil && isTogether(next) {
			next.RealPaths = true // its selection changes during the search
		} else if needs != nil {
			next = *needs
		}
		last, r, err := e.simulate(ctx, x.with(next))
		if err != nil || !r.hasFailed() || slices.ContainsFunc(last.omitted, last.isWhole) {
			return last, r, err
		}
		failures := last.failuresOf(r)
		f := state.choose(failures)
		if err := e.findNeeds(ctx, last, f, needs); err != nil {
			return x, nil, err
		}
		if state.needs.Load() == needs {
			state.count(failures, f)
			last.GoTest.Failure = checksum(f.label())
			return last, r, nil
		}
	}
}

// findNeeds sets testState.needs if a test has a failure only because it runs alone, or has virtual paths. needs is
// the value of that field with which the failure has occurred.
func (e *executor) findNeeds(ctx context.Context, x execution, f failure, needs *runs.GoTest) error {
	state := e.stateOf(x.GoTest)
	state.needsMu.Lock()
	defer state.needsMu.Unlock()
	if state.hasPassed.Load() || state.examined[f.name] || state.needs.Load() != needs {
		return nil
	}
	state.examined[f.name] = true

	if test := *x.GoTest; !test.RealPaths {
		test.RealPaths = true
		if isCure, err := e.cures(ctx, x, test, f); isCure || err != nil {
			state.needs.Store(&test)
			return err
		}
	}
	others := xslices.Filter(e.selected, func(other runs.GoTest) bool {
		isIncluded := other.Name == x.GoTest.Name || slices.Contains(x.GoTest.Needs, other.Name)
		return other.Package == x.GoTest.Package && !isTogether(other) && !isIncluded
	})
	if len(others) == 0 || isTogether(*x.GoTest) {
		return nil
	}
	if isCure, err := e.cures(ctx, x, withOthers(*x.GoTest, others), f); !isCure {
		return err
	}
	// Drop halves of the others, then quarters, and so on down to single ones.
	for size := len(others) / 2; size > 0; size /= 2 {
		for start := 0; start < len(others); {
			end := min(start+size, len(others))
			fewer := slices.Delete(slices.Clone(others), start, end)
			switch avoids, err := e.avoids(ctx, x.with(withOthers(*x.GoTest, fewer)).probe(1), f); {
			case err != nil:
				return err
			case avoids:
				others = fewer
			default:
				start = end
			}
		}
	}
	state.needs.Store(new(withOthers(*x.GoTest, others)))
	return nil
}

// cures reports whether an execution has a failure with all probeSeeds, and another form of its test with none.
func (e *executor) cures(ctx context.Context, x execution, other runs.GoTest, f failure) (bool, error) {
	for seed := uint64(1); seed <= probeSeeds; seed++ {
		r, err := e.perform(ctx, x.probe(seed))
		if err != nil || !x.hasFailure(r, f) {
			return false, err
		}
		if avoids, err := e.avoids(ctx, x.with(other).probe(seed), f); !avoids {
			return false, err
		}
	}
	return true, nil
}

// avoids reports whether an execution completes the test of a failure without that failure, or finds it unsupported.
func (e *executor) avoids(ctx context.Context, x execution, f failure) (bool, error) {
	x, r, err := e.simulate(ctx, x)
	if err != nil {
		return false, err
	}
	isOmitted := slices.ContainsFunc(x.omitted, func(o omission) bool { return o.test == f.test })
	// The failure of another test may end the process early, and none is recorded after an unsupported feature.
	isComplete := r.status == failedStatus && !r.has(simproc.Unsupported) && slices.Contains(r.started, f.test)
	return isOmitted || r.status == passedStatus || (isComplete && !x.hasFailure(r, f)), nil
}

// describeNeeds returns a line for each need of a workload's test.
func describeNeeds(workload string, test *runs.GoTest) (lines []string) {
	if len(test.Needs) > 0 {
		lines = append(lines, workload+" fails alone, so it runs with "+strings.Join(test.Needs, ", "))
	}
	if test.RealPaths {
		lines = append(lines, workload+" needs the real paths of its directories, and replays exactly only with those")
	}
	return lines
}
