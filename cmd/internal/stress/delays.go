package stress

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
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

// shrink reduces s.needed.
func (s *stallShrinker) shrink() {
	s.remove()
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
	ctx context.Context, x execution, failed *harness.Summary,
) (needed []simproc.Stall, isComplete bool, err error) {
	if x.policy().StallOdds == 0 {
		return nil, true, nil
	}
	e.status("looking for the delay that " + failed.Title() + " needs")
	x, original, err := e.simulate(ctx, x)
	if err != nil {
		return nil, false, err
	}

	attempts, spent := 0, time.Duration(0)
	s := stallShrinker{needed: original.stalls}
	s.isSpent = func() bool { return err != nil || attempts >= shrinkAttemptsMax || spent >= shrinkBudget }
	s.attempt = func(stalls []simproc.Stall) ([]simproc.Stall, bool) {
		x.stalls = append([]simproc.Stall{}, stalls...) // nil would select random ones
		var r *record
		if r, err = e.perform(ctx, x); err != nil {
			return nil, false
		}
		attempts++
		spent += r.processorTime
		again := x.summarize(r)
		return r.stalls, again.Verdict == checker.FAIL && again.Failures[0].Name == failed.Failures[0].Name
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
		line += "; shrinking ran out of time, so less may suffice"
	}
	return line
}

// describeStall returns a clause such as "the goroutine at x.go:41 is 23 ms late (after 0.150 s)".
func describeStall(stall simproc.Stall) string {
	goroutine := "a goroutine of the standard library"
	if frames := slices.DeleteFunc(harness.BlamedFrames(stall.Stack), isGenerated); len(frames) > 0 {
		// The directory of a downloaded module has its version. The user knows the callers of such code better.
		own := slices.IndexFunc(frames, func(f report.Frame) bool { return !strings.Contains(f.File, "@v") })
		goroutine = "the goroutine at " + position(frames[max(0, own)])
	} else if _, creator, found := strings.Cut(stall.Stack, "created by "); found {
		goroutine = "a goroutine of " + strings.Fields(creator)[0]
	}
	milliseconds := roundUp(stall.Length).Milliseconds()
	return fmt.Sprintf("%s is %d ms late (after %.3f s)", goroutine, milliseconds, stall.At.Seconds())
}
