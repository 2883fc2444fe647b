package cases

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

// A longer sleep passes every attempt whose delays it outlasts. Once the attempts have passed, they are
// therefore repeated with longer and longer delays, which shows the margin of the new build.

// A Staller is an Executor whose runs stall goroutines at random, as a busy machine does.
type Staller interface {
	// WithLongerStalls multiplies the limit of a run's stalls, and also returns the new limit. That is 0 if
	// the run cannot have such stalls.
	WithLongerStalls(c runs.Config, factor int) (runs.Config, time.Duration)
	// DelayOf returns the total length of the stalls that the failure of a run needs.
	DelayOf(ctx context.Context, failed *runs.Summary) (time.Duration, error)
}

var (
	// stallFactors multiply the limit of the stalls, in turn.
	stallFactors = []int{4, 16, 64, 256, 1024}
	// pauseFactors multiply the pauses of a plan.
	pauseFactors = []int{4, 16, 64}
)

const (
	// ampleMargin is the delay from which a test may fail and yet be fixed, unless it sleeps for that long.
	// Even a correct test gives up waiting at some time.
	ampleMargin = time.Second
	// pauseWindow is the period from the start of a pause that grows with it, as a multiple of its length.
	pauseWindow = 4
)

// attemptLongerDelays finds the margin of a build whose attempts have passed.
func (v *verification) attemptLongerDelays(ctx context.Context) error {
	if passes, _ := v.evidence(); v.KeepsDelays || passes < v.needed {
		return nil
	}
	v.Status("lengthening the delay")
	if staller, ok := v.Runner.Executor.(Staller); ok {
		return v.attemptLongerStalls(ctx, staller)
	}
	return v.attemptLongerPauses(ctx)
}

// attemptLengthened performs the attempts for one length of the delays, and reports whether any has passed.
// take receives each run.
func (v *verification) attemptLengthened(
	ctx context.Context, lengthen func(Timeline) runs.Config, take func(*runs.Summary),
) (hasPassed bool, err error) {
	outcomes := tally{wasted: map[string]int{}}
	err = v.perform(ctx, series{
		config: func(n int) runs.Config { return lengthen(v.Attempt(5*firstAnswerAttempt + uint64(n))) },
		take: func(s *runs.Summary) {
			outcomes.add(s, flawOf(s))
			take(s)
		},
		isOver: func() bool {
			isSpent := outcomes.spent > v.Budget/4 && outcomes.attempts >= v.needed/4
			return isSpent || outcomes.attempts >= v.needed
		},
	})
	return outcomes.passes > 0, err
}

// attemptLongerStalls lengthens the random stalls of a test. Almost any test fails somewhere if they are
// long enough, so only the failure of the case counts.
func (v *verification) attemptLongerStalls(ctx context.Context, staller Staller) error {
	take := func(s *runs.Summary) {
		v.cost += s.Cost()
		if v.failed == nil && v.Failure.In(s) {
			v.failed, v.isExact = s, false
		}
	}
	for _, factor := range stallFactors {
		_, limit := staller.WithLongerStalls(v.Config, factor)
		if limit == 0 {
			return nil
		}
		lengthen := func(t Timeline) runs.Config {
			c, _ := staller.WithLongerStalls(t.Run(), factor)
			return c
		}
		hasPassed, err := v.attemptLengthened(ctx, lengthen, take)
		if err == nil && v.failed != nil {
			return v.judgeMargin(ctx, staller)
		}
		if err != nil || !hasPassed {
			return err
		}
		v.margin = "with goroutines that were up to " + describeDelay(limit) + " late"
	}
	return nil
}

// judgeMargin describes the delay that the failed run needs. The run no longer counts if that is ample.
func (v *verification) judgeMargin(ctx context.Context, staller Staller) error {
	delay, err := staller.DelayOf(ctx, v.failed)
	if err != nil {
		return err
	}
	v.failedLate = v.failed
	v.margin = "if a goroutine is " + describeDelay(delay) + " late"
	if v.DelayBefore != nil {
		if before, isKnown := v.DelayBefore(); isKnown {
			v.margin += ", instead of " + describeDelay(before)
		}
	}
	// A sleep makes the passing attempts last about as long as the margin, whereas a timeout does not.
	if delay >= ampleMargin && delay.Seconds() > 2*v.longestPassS {
		v.failed, v.hasAmpleMargin = nil, true
	}
	return nil
}

// describeDelay returns a text such as "101 ms".
func describeDelay(d time.Duration) string { return fmt.Sprint(d.Milliseconds(), " ms") }

// attemptLongerPauses lengthens the pauses on which the failure of a server depends. No pause excuses an
// anomaly or a crash, whereas it may explain any other failure.
func (v *verification) attemptLongerPauses(ctx context.Context) error {
	first := slices.IndexFunc(v.Plan.Schedule, v.isNeededPause)
	if first < 0 || !v.Check.Absolute {
		return nil
	}
	pause := v.Plan.Schedule[first].Fault.(catalog.PauseGoroutine)
	for _, factor := range pauseFactors {
		lengthen := func(t Timeline) runs.Config { return v.withLongerPauses(t, factor).Run() }
		hasPassed, err := v.attemptLengthened(ctx, lengthen, v.takeVariation)
		longer := describeDelay(time.Duration(factor) * pause.Length)
		if v.failed != nil {
			v.failedLate = v.failed
			v.margin = fmt.Sprintf("if the goroutine in %s is %s late, instead of %s",
				pause.Function, longer, describeDelay(pause.Length))
		}
		if err != nil || v.isDecided() || !hasPassed {
			return err
		}
		v.margin = fmt.Sprintf("with a pause of %s in %s", longer, pause.Function)
	}
	return nil
}

// isNeededPause reports whether an entry of the plan is a pause that every failed attempt has had.
func (c *Case) isNeededPause(e fault.Entry) bool {
	p, ok := e.Fault.(catalog.PauseGoroutine)
	return ok && c.Needs[fault.Text(p)] > 0
}

// withLongerPauses multiplies the needed pauses of an attempt, and the times of all that happens during them.
func (c *Case) withLongerPauses(t Timeline, factor int) Timeline {
	for i := range t.Plan.Schedule {
		e := t.Plan.Schedule[i]
		if !c.isNeededPause(e) {
			continue
		}
		pause := e.Fault.(catalog.PauseGoroutine)
		window := pauseWindow * pause.Length
		pause.Length *= time.Duration(factor)
		t = t.WithFault(i, pause).Retimed(func(at time.Duration) time.Duration {
			return at + time.Duration(factor-1)*min(max(0, at-e.At), window)
		})
	}
	return t
}

// describeMargin returns a clause about the margin of a fixed build, or "" if that is unknown.
func (v *verification) describeMargin() string {
	switch {
	case v.hasAmpleMargin:
		return "; the test still fails " + v.margin
	case v.margin != "":
		return "; the failure did not recur " + v.margin
	}
	return ""
}
