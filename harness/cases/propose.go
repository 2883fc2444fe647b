package cases

import (
	"cmp"
	"slices"
	"time"

	"ordeal/harness/internal/shrink"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
)

const (
	// caseCallsMax bounds the calls of a case, which must stay readable. A failure that needs more gets
	// generated calls.
	caseCallsMax = 500
	// caseTail is added to a run that ends without healing, since the failure may come later in another
	// attempt or build.
	caseTail = 300 * time.Millisecond
	// caseLag is the time after a failure that its timeline includes, because a check may need later
	// responses to name an anomaly.
	caseLag = 500 * time.Millisecond
)

// timelineOf returns a failed run without what follows its failure, and without its random numbers.
func timelineOf(s *runs.Summary) (Timeline, error) {
	c, plan, err := shrink.Trim(s, caseLag)
	if err != nil {
		return Timeline{}, err
	}
	t := Timeline{Config: c.WithoutFiles(), Plan: plan}
	t.Schedule = ""
	t.SecondSeed = 0
	t.ListNodeEvents = false
	pinChoices(&t.Config, s)
	if !t.Wall { // only a search could find out that the later stages fail more often
		t.LastStage = lastStageOf(s)
	}
	if t.Unhealed {
		t.Duration += caseTail
	}
	if t.Script == nil || len(t.Script.Lines) > caseCallsMax {
		t.Script = nil
		return t, nil
	}
	lines := slices.Clone(t.Script.Lines)
	for i := range lines {
		lines[i].Random = nil
		lines[i].Result = workloads.CallResult{}
	}
	t.Script = &workloads.Script{Version: workloads.ScriptVersion, Lines: lines}
	return t, nil
}

// startingTimelines returns the timelines from which the search for a case starts, the smallest first.
// Shrinking may have kept a run that failed only by luck, so larger ones follow.
func startingTimelines(original, small *runs.Summary) ([]Timeline, error) {
	smallest, smallErr := timelineOf(small)
	whole, wholeErr := timelineOf(original)
	if err := cmp.Or(smallErr, wholeErr); err != nil {
		return nil, err
	}
	all := []Timeline{smallest}
	// A step begins on a healed system. Shrinking keeps what precedes it if a single attempt without that passes.
	if steps := smallest.Plan.Steps; small.FailedIn != nil && small.FailedIn.Step > 0 && len(steps) > 0 {
		alone := smallest
		alone.Plan = nemesis.Plan{Steps: steps[len(steps)-1:]}
		alone.Script, alone.Duration = nil, min(alone.Duration, caseTail)
		all = append(all, alone)
	}
	if smallest.Script != nil && len(smallest.Times()) > 0 {
		generated := smallest
		generated.Script = nil
		all = append(all, generated)
	}
	if smallest.Clients < whole.Clients || smallest.Knobs.Rate != whole.Knobs.Rate {
		loaded := smallest
		loaded.Script = nil
		loaded.Clients = whole.Clients
		loaded.Knobs.Rate = whole.Knobs.Rate
		all = append(all, loaded)
	}
	if small != original {
		all = append(all, whole)
	}
	return all, nil
}

// awaitedBy returns the texts of the entries of a plan that wait for an event or cause one.
func awaitedBy(plan nemesis.Plan) (texts []string) {
	for _, e := range plan.Schedule {
		switch e.Fault.(type) {
		case catalog.Await, catalog.PauseGoroutine, catalog.HoldGoroutine:
			texts = append(texts, fault.Text(e.Fault))
		}
	}
	return texts
}

// A failedAttempt is a failed run of a timeline. Its methods propose timelines that may fail more often.
type failedAttempt struct {
	timeline Timeline
	// performed is the attempt of the timeline that has failed.
	performed Timeline
	summary   *runs.Summary
}

// suspectsPerRound is the number of events that each round of the search adds to its suspects.
const suspectsPerRound = 6

// propose returns the proposals of a round of the search, counting from 0. The likeliest come first.
func (fa *failedAttempt) propose(round int) []Timeline {
	return slices.Concat(fa.withOtherPauses(), interleave(fa.proposeAnchors(round), fa.widened()))
}

// proposeAnchors returns those proposals of a round that can help even if the timeline fails only by luck.
func (fa *failedAttempt) proposeAnchors(round int) []Timeline {
	var anchored []Timeline
	for _, m := range fa.suspects(suspectsPerRound * (round + 1)) {
		anchored = append(anchored, fa.dependingOn(m)...)
	}
	return interleave(anchored, fa.withOtherSteps())
}

const (
	// pauseGrowth is the factor by which a proposal prolongs the pause of a goroutine.
	pauseGrowth = 4
	// pauseLengthMax bounds that pause.
	pauseLengthMax = 4 * time.Second
)

// withOtherPauses returns the timeline with one of its pauses made longer, rarer or more frequent. A rarer
// pause falls on a later operation of its function.
func (fa *failedAttempt) withOtherPauses() (all []Timeline) {
	for i, e := range fa.timeline.Plan.Schedule {
		p, ok := e.Fault.(catalog.PauseGoroutine)
		if !ok {
			continue
		}
		longer := p
		longer.Length *= pauseGrowth
		if longer.Length <= pauseLengthMax {
			t := fa.timeline.WithFault(i, longer)
			if isAwaited := e.For < p.Length; isAwaited {
				t = delayedAfter(t, e.At+e.For+p.Length, longer.Length-p.Length)
			}
			all = append(all, t)
		}
		for _, odds := range []uint64{p.Odds / 2, p.Odds * 2} {
			if odds > 0 {
				other := p
				other.Odds = odds
				all = append(all, fa.timeline.WithFault(i, other))
			}
		}
	}
	return all
}

// delayedAfter returns a timeline in which all that follows a time is delayed.
func delayedAfter(t Timeline, after, delay time.Duration) Timeline {
	return t.Retimed(func(at time.Duration) time.Duration {
		if at > after {
			return at + delay
		}
		return at
	})
}

const (
	// gapsMax is the number of a timeline's times up to which each gap between them is changed by itself.
	gapsMax = 12
	// gapGrowthMin is the minimum time by which a gap is widened.
	gapGrowthMin = 30 * time.Millisecond
	// paceFactor is the factor by which a whole timeline is slowed down or sped up.
	paceFactor = 3
)

// widened returns the timeline with more time for what it sets in motion: with healing and all checks,
// with a longer end, at another pace, and with each gap wider. A gap may also have to be narrower, if a
// fault must interrupt an activity.
func (fa *failedAttempt) widened() (all []Timeline) {
	t := fa.timeline
	times := t.Times()
	if t.Unhealed || t.LastStage != "" {
		complete := t
		complete.Unhealed = false
		complete.LastStage = ""
		all = append(all, complete)
	}
	if len(times) == 0 {
		return all
	}
	all = append(all,
		t.Retimed(func(at time.Duration) time.Duration { return at * paceFactor }),
		t.Retimed(func(at time.Duration) time.Duration { return at / paceFactor }))
	if len(times) > gapsMax {
		return all
	}
	var narrower []Timeline
	for i, to := range times[1:] {
		gap := to - times[i]
		all = append(all, delayedAfter(t, times[i], max(2*gap, gapGrowthMin)))
		if gap > time.Millisecond {
			narrower = append(narrower, delayedAfter(t, times[i], -gap*3/4))
		}
	}
	return append(all, narrower...)
}

// withOtherSteps returns the timeline with its last step changed. Shrinking has kept only the actions that
// one run needed, and a seed whose luck may not hold. The step therefore gets all its actions, and any seed.
// A seed with which it has then failed may be a better one.
func (fa *failedAttempt) withOtherSteps() (all []Timeline) {
	steps := fa.timeline.Plan.Steps
	if len(steps) == 0 {
		return nil
	}
	last := len(steps) - 1
	requested, _ := nemesis.ParseSelection(fa.summary.Config.Nemesis) // the run has had it
	for _, seed := range slices.Compact([]uint64{fa.performed.Plan.Steps[last].Seed, AnySeed}) {
		whole := steps[last]
		whole.Seed = seed
		whole.Only = nil
		whole.Nemesis = nil
		if !requested.IsAll() && steps[last].Nemesis != nil {
			whole.Nemesis = requested
		}
		if whole.String() != steps[last].String() {
			t := fa.timeline
			t.Plan.Steps = append(slices.Clone(steps[:last]), whole)
			all = append(all, t)
		}
	}
	return all
}
