package search

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/internal/retired"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
)

const (
	// failoverRunsMin is the number of passing runs among which the leader must have changed.
	failoverRunsMin = 5
	// partitionsMin is the number of partitions of which one must have had an effect.
	partitionsMin = 5
)

// addGaps adds gaps to the results.
func (s *search) addGaps(gaps ...runs.Gap) { s.results.Gaps = appendGaps(s.results.Gaps, gaps...) }

// appendGaps appends those of the gaps that all lacks. Of several with one name, it keeps the first.
func appendGaps(all []runs.Gap, gaps ...runs.Gap) []runs.Gap {
	for _, g := range gaps {
		isSame := func(old runs.Gap) bool { return old.Reason == g.Reason || (g.Name != "" && old.Name == g.Name) }
		if !slices.ContainsFunc(all, isSame) {
			all = append(all, g)
		}
	}
	return all
}

// describeGaps returns the reason why a search without a new finding is not OK, or "". It does not save
// the gaps of the tally, which a search that resumes may close.
func (s *search) describeGaps() string {
	all := slices.Concat(s.results.Gaps, s.ImpossibleFaults(s.unavailable), s.gapsOfTally(&s.results.Tally))
	gaps := appendGaps(nil, s.Unaccepted(all...)...)
	if len(gaps) == 0 {
		return ""
	}
	return s.DescribeGaps(gaps)
}

// gapsOfTally returns the gaps that could be mere chance in a single run.
func (s *search) gapsOfTally(t *Tally) (gaps []runs.Gap) {
	hasAllFaults := s.Nemesis == runs.DefaultNemesis && s.Schedule == ""
	keptLeader := t.LeaderChanges != nil && *t.LeaderChanges == 0
	if s.FailsOver && hasAllFaults && keptLeader && t.Count(checker.OK) >= failoverRunsMin {
		const reason = "no run saw a change of leader; if the server has no failover, write `failover: false`"
		gaps = append(gaps, runs.Gap{Name: runs.GapFailover, Reason: reason})
	}
	if n := t.Faults["partition"]; s.FailsOver && n.Applied >= partitionsMin && n.TookEffect == 0 {
		reason := fmt.Sprintf("none of %d partitions has stopped a message; the nodes must call each other at $ADDR", n.Applied)
		gaps = append(gaps, runs.Gap{Name: runs.GapPartitions, Reason: reason})
	}
	for _, topic := range slices.Sorted(maps.Keys(t.Warnings)) {
		cause, isWeak := strings.CutPrefix(topic, runs.WeakRun)
		count := t.Count()
		if cause != known.KindNoFaults && cause != known.KindNoUpgrade {
			count = t.Count(checker.OK) // a run with a known failure may have ended before its other checks
		}
		if isWeak && t.Warnings[topic].Runs >= count {
			gaps = append(gaps, runs.Gap{Name: runs.GapWeakRuns, Reason: "in every run, " + cause})
		}
	}
	plan, _ := nemesis.ParsePlan(s.Schedule) // the runs have reported the error
	hasRetired := slices.ContainsFunc(plan.Steps, func(step nemesis.Step) bool {
		return retired.IsStep(s.Subject.Name, step.Name)
	})
	if n := t.Warnings[runs.OmittedStep]; s.Schedule != "" && n.Runs > 0 && n.Runs == t.Count() && !hasRetired {
		gaps = append(gaps, runs.Gap{Reason: n.Example + ", so remove it from the schedule"})
	}
	return gaps
}
