package stress

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

// A test is unsupported only for a cause that its run has shown. All that follows such a cause may be its
// consequence, and some causes end the process. The run therefore starts again without that subtest, so that
// the others still get their verdicts.

// An omission is a test or a subtest that cannot be simulated.
type omission struct {
	// test is "" if the cause has preceded all tests.
	test   string
	reason string
}

// name returns o.test.
func (o omission) name() string { return o.test }

// String returns the name and the reason.
func (o omission) String() string { return o.test + ": " + o.reason }

// omissionFor returns the omission of a test for a notice of the kind Unsupported or Lacking.
func omissionFor(test string, notice simproc.Notice) omission {
	return omission{test: test, reason: notice.Subject + " is not simulated" + describePlace(notice.Stack)}
}

// describePlace returns a phrase such as ", at split_test.go:41" for the first line of the tested code on a stack,
// or "".
func describePlace(stack string) string {
	if frame, found := runs.BlamedFrame(stack); found {
		return ", at " + position(frame)
	}
	return ""
}

// isWhole reports whether an omission leaves nothing of the execution's test.
func (x execution) isWhole(o omission) bool { return o.test == "" || o.test == x.GoTest.Name }

// describeOmissions adds x.omitted to the summary of the execution. Unless mayPass is set, a run that has omitted
// anything does not pass.
func (x execution) describeOmissions(s *runs.Summary, mayPass bool) {
	if len(x.omitted) == 0 {
		return
	}
	list := x.omitted[0].String()
	if others := x.omitted[1:]; len(others) > 0 {
		list += "; also " + phrase.Clip(xslices.Join(others, ", ", omission.name), skippedLineMax)
	}
	switch i := slices.IndexFunc(x.omitted, x.isWhole); {
	case i >= 0:
		x.markInconclusive(s, kindUnsupported, x.omitted[i].reason)
	case s.Verdict == checker.FAIL:
		s.Locations = append(s.Locations, "unsupported, and omitted from the run: "+list)
	case !mayPass:
		x.markInconclusive(s, kindPartlyUnsupported, list)
	}
}

// findUnsupported returns the tests that keep an execution from having a verdict.
func (e *executor) findUnsupported(ctx context.Context, x execution, r *record) ([]omission, error) {
	switch {
	case r.hasFailedTest():
		return e.excuse(ctx, x, r)
	case len(r.unsupported) > 0:
		return r.unsupported, nil
	case r.status == passedStatus && r.hasSkipped(x.GoTest.Name):
		return e.doubtSkip(ctx, x, r)
	case r.status == passedStatus || r.status == killedStatus:
		return nil, nil
	case r.status != simproc.HungStatus:
		return e.excuse(ctx, x, r)
	}

	test := cmp.Or(r.notices[simproc.Hung].Subject, r.latestTest())
	if ends, err := e.endsQuickly(ctx, x, test); ends || err != nil {
		return nil, err
	}
	reason := "a spinning loop, a long computation or a call of C code keeps simulated time from passing"
	return []omission{{test: test, reason: reason + describePlace(r.goroutines)}}, nil
}

// excuse returns the tests that have failed in an execution for lack of something. Either the message quotes the
// error for something that the simulated machine lacks; the mere request is no excuse, because many programs do
// without. Or the run lacks a thread or an omitted test, and the failure occurs only in the simulation.
func (e *executor) excuse(ctx context.Context, x execution, r *record) (found []omission, err error) {
	for _, f := range x.failuresOf(r) {
		test := cmp.Or(f.test, r.latestTest())
		message := f.message + strings.Join(f.details, "\n")
		isQuoted := func(notice simproc.Notice) bool { return strings.Contains(message, notice.Text) }
		if i := slices.IndexFunc(r.lacking, isQuoted); i >= 0 {
			found = append(found, omissionFor(test, r.lacking[i]))
			continue
		}
		var suspect omission
		switch {
		case f.kind == kindRace:
			continue
		case r.has(simproc.LockedThread):
			suspect = omissionFor(test, r.notices[simproc.LockedThread])
		case len(x.omitted) > 0:
			suspect = omission{test: test, reason: "it passes only with the unsupported " + x.omitted[0].test}
		default:
			continue
		}
		differs, err := e.differsInRealTime(ctx, x, f.name, realLimit(f.kind, r.elapsed),
			func(r *record) bool { return x.hasFailure(r, f) },
			func(output string, err error) bool {
				return err == nil || strings.Contains(output, "--- PASS: "+test+" ")
			})
		if err != nil {
			return nil, err
		}
		if differs {
			found = append(found, suspect)
		}
	}
	return found, nil
}

// doubtSkip returns the test of an execution that has skipped it, if `go test` would run it. It may have looked for a
// server or for more processors.
func (e *executor) doubtSkip(ctx context.Context, x execution, r *record) ([]omission, error) {
	test := x.GoTest.Name
	differs, err := e.differsInRealTime(ctx, x, kindSkipped, realLimit(kindSkipped, r.elapsed),
		func(r *record) bool { return r.hasSkipped(test) },
		func(output string, err error) bool {
			return err != nil || strings.Contains(output, "--- PASS: "+test+" ")
		})
	if !differs {
		return nil, err
	}
	reason := strings.TrimSpace("it runs in real time, but skips itself in the simulation " + r.skipped[test])
	return []omission{{test: test, reason: reason}}, nil
}

// differsInRealTime reports whether a test has a named outcome with all probeSeeds, and not in real time. has and
// lacks recognize these results.
func (e *executor) differsInRealTime(
	ctx context.Context, x execution, outcome string, limit time.Duration,
	has func(*record) bool, lacks func(output string, err error) bool,
) (bool, error) {
	state := e.stateOf(x.GoTest)
	state.mu.Lock()
	defer state.mu.Unlock()
	key := x.GoTest.Run + " " + outcome
	if differs, isKnown := state.differs[key]; isKnown {
		return differs, nil
	}
	state.differs[key] = false
	for seed := uint64(1); seed <= probeSeeds; seed++ {
		if r, err := e.perform(ctx, x.probe(seed)); err != nil || !has(r) {
			return false, err
		}
	}
	_, output, err := e.runInRealTime(ctx, x, limit)
	state.differs[key] = ctx.Err() == nil && lacks(string(output), err)
	return state.differs[key], ctx.Err()
}

const (
	// spinSeeds is the number of other seeds with which a test must hang too, if it is to be unsupported.
	spinSeeds = 6
	// A test ends quickly within this part of execution.turnMax. A computation that takes about as long as
	// that limit is thus never mistaken for a loop.
	quickDivisor = 5
)

// endsQuickly reports whether a test or a subtest that has hung passes quickly with some other seed. Only that
// distinguishes an endless loop from a long computation.
func (e *executor) endsQuickly(ctx context.Context, x execution, test string) (bool, error) {
	state := e.stateOf(x.GoTest)
	state.mu.Lock()
	defer state.mu.Unlock()
	if ends, isKnown := state.endsQuickly[test]; isKnown || e.spinsFail {
		return ends || e.spinsFail, nil
	}

	x.SecondSeed = 0
	x.turnMax /= quickDivisor
	ends := false
	for x.Seed = 1; x.Seed <= spinSeeds && !ends; x.Seed++ {
		r, err := e.perform(ctx, x)
		if err != nil {
			return false, err
		}
		ends = r.hasPassed(test)
	}
	state.endsQuickly[test] = ends
	return ends, nil
}

// noteQuickEnd records the tests of an execution that has passed, for endsQuickly.
func (e *executor) noteQuickEnd(x execution, r *record) {
	if r.status != passedStatus || r.processorTime > x.turnMax/quickDivisor {
		return
	}
	state := e.stateOf(x.GoTest)
	state.mu.Lock()
	defer state.mu.Unlock()
	for _, test := range r.unskipped() {
		state.endsQuickly[test] = true
	}
}
