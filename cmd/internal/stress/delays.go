package stress

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

// Almost any test fails if some goroutine is late enough, so its author must learn how late. The failed run is
// repeated with fewer and shorter stalls, for as long as it still fails at the same line.

const (
	// Shrinking ends after shrinkAttemptsMax attempts, or once they have used shrinkBudget of processor time.
	shrinkAttemptsMax = 200
	shrinkBudget      = 15 * time.Second
	// All failures of a search share shrinkPerSeed for each of its seeds. Otherwise a single pass of a suite
	// with a few flaky tests would cost three times as much.
	shrinkPerSeed = time.Second
	// An attempt has passed once it has lasted horizonFactor times as long as the original took to fail.
	horizonFactor = 2
	// stallPrecision is the unit of a shrunk stall.
	stallPrecision = time.Millisecond
	// stallsShownMax bounds the stalls that a failure names.
	stallsShownMax = 3
)

// A stallShrinker finds the stalls that a failure needs.
type stallShrinker struct {
	// attempt repeats the run with some stalls. If it has the failure, occurred holds those that preceded it.
	attempt func(stalls []simproc.Stall) (occurred []simproc.Stall, fails bool)
	// isSpent reports whether no further attempt may be made.
	isSpent func() bool
	// needed holds the stalls of the latest attempt that has failed.
	needed []simproc.Stall
}

// shrink reduces s.needed. If more stalls remain than a failure names, their exact lengths would tell little.
func (s *stallShrinker) shrink() {
	s.remove()
	if len(s.needed) > stallsShownMax {
		return
	}
	for _, stall := range slices.Clone(s.needed) {
		s.shorten(stall)
	}
}

// try reports whether the failure occurs with some stalls, which then replace s.needed.
func (s *stallShrinker) try(stalls []simproc.Stall) bool {
	if s.isSpent() {
		return false
	}
	occurred, fails := s.attempt(stalls)
	if fails {
		s.needed = occurred
	}
	return fails
}

// remove drops all stalls, then halves of them, and so on down to single ones.
func (s *stallShrinker) remove() {
	for size := len(s.needed); size > 0; size = min(size/2, len(s.needed)) {
		for start := 0; start < len(s.needed); {
			end := min(start+size, len(s.needed))
			if !s.try(slices.Delete(slices.Clone(s.needed), start, end)) {
				start = end
			}
		}
	}
}

// shorten bisects the length of a stall. It begins with the least one, which suffices for a mere race.
func (s *stallShrinker) shorten(stall simproc.Stall) {
	failsWith := func(units time.Duration) bool {
		stalls := slices.Clone(s.needed)
		i := slices.IndexFunc(stalls, func(other simproc.Stall) bool { return other.ID == stall.ID })
		if i < 0 {
			return true // it no longer occurs
		}
		stalls[i].Length = units * stallPrecision
		return s.try(stalls)
	}
	passes, fails := time.Duration(0), roundUp(stall.Length)/stallPrecision
	for next := time.Duration(1); next > passes && next < fails; next = (passes + fails) / 2 {
		if failsWith(next) {
			fails = next
		} else {
			passes = next
		}
	}
}

// roundUp returns the least multiple of stallPrecision that is at least d.
func roundUp(d time.Duration) time.Duration { return (d + stallPrecision - 1).Truncate(stallPrecision) }

// findDelays returns the stalls that the failure of a run needs. isComplete is false if fewer may suffice.
func (e *executor) findDelays(
	ctx context.Context, x execution, failed *runs.Summary,
) (needed []simproc.Stall, isComplete bool, err error) {
	if x.policy().StallOdds == 0 {
		return nil, true, nil
	}
	e.status("looking for the delay that " + failed.Title() + " needs")
	x, original, err := e.simulate(ctx, x)
	if err != nil {
		return nil, false, err
	}

	wanted, _ := x.failureOf(original)
	if failed.Kind != kindTimeout { // an attempt that is cut short would look like one
		x.horizon = time.Duration(failed.Times.Failure)*horizonFactor + x.stall
	}
	attempts, spent := 0, time.Duration(0)
	s := stallShrinker{needed: original.stalls}
	defer func() { e.shrinkLeft -= spent }()
	s.isSpent = func() bool {
		// The first attempt has no stalls, and is always worth its cost.
		return err != nil || attempts >= shrinkAttemptsMax || (attempts > 0 && spent >= min(shrinkBudget, e.shrinkLeft))
	}
	s.attempt = func(stalls []simproc.Stall) ([]simproc.Stall, bool) {
		x.stalls = append([]simproc.Stall{}, stalls...) // nil would select random ones
		var r *record
		if r, err = e.perform(ctx, x); err != nil {
			return nil, false
		}
		attempts++
		spent += r.processorTime
		return r.stalls, x.hasFailure(r, wanted)
	}
	s.shrink()
	return s.needed, !s.isSpent(), err
}

// describeDelays returns the sentence for a result of findDelays.
func describeDelays(stalls []simproc.Stall, isComplete bool) string {
	if len(stalls) == 0 {
		return "fails even if no goroutine is late"
	}
	// The longest ones probably matter most.
	shown := slices.SortedStableFunc(slices.Values(stalls), func(a, b simproc.Stall) int {
		return int(roundUp(b.Length) - roundUp(a.Length))
	})[:min(len(stalls), stallsShownMax)]
	line := "fails if " + xslices.Join(shown, ", and ", describeStall)
	if rest := len(stalls) - len(shown); rest > 0 {
		line += ", with " + phrase.Plural(rest, "more delay")
	}
	if !isComplete {
		line += "; less may suffice"
	}
	return line
}

// creatorLine captures the position of the go statement at the end of a stack.
var creatorLine = regexp.MustCompile(`created by .*\n.*/(.*:\d+)`)

// describeStall returns a clause such as "the goroutine at x.go:41 is 23 ms late (after 0.150 s)".
func describeStall(stall simproc.Stall) string {
	goroutine := "the main goroutine"
	if frames := slices.DeleteFunc(runs.BlamedFrames(stall.Stack), isGenerated); len(frames) > 0 {
		// The directory of a downloaded module has its version. The user knows the callers of such code better.
		own := slices.IndexFunc(frames, func(f report.Frame) bool { return !strings.Contains(f.File, "@v") })
		goroutine = "the goroutine at " + position(frames[max(0, own)])
	} else if creator := creatorLine.FindStringSubmatch(stall.Stack); creator != nil {
		goroutine = "the goroutine that was started at " + creator[1]
	}
	milliseconds := roundUp(stall.Length).Milliseconds()
	return fmt.Sprintf("%s is %d ms late (after %.3f s)", goroutine, milliseconds, stall.At.Seconds())
}

// describeLateness returns the line that qualifies a passing result, given the value of -stall.
func describeLateness(stall time.Duration) string {
	const busier = 250 * time.Millisecond
	line := fmt.Sprintf("goroutines were up to %v late", stall)
	if stall < busier {
		line += fmt.Sprintf("; for a busier machine, search with -stall=%v", busier)
	}
	return line
}
