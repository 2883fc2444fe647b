package shrink

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// An attempt on a real server takes seconds, so a budget allows only a few dozen. Each must then remove a large
// part of the run, and still be likely to fail. Most calls of a run belong to workloads, keys and clients that
// the failure does not involve. Removing such a group as a whole leaves the other calls a coherent workload, with
// their times relative to the faults, whereas an arbitrary chunk would tear writes from their reads.

const (
	// heavyCalls is the number of calls from which a run loses whole groups before anything else.
	heavyCalls = 100
	// loadTries is how often a candidate of this file is attempted in a row, with other second seeds.
	loadTries = 2
)

// A grouping returns the names of the groups to which a call belongs. A call without any is kept.
type grouping func(workloads.Line) []string

func byWorkload(l workloads.Line) []string { return []string{l.Workload} }

func byKey(l workloads.Line) []string {
	return xslices.Map(l.Result.Keys, func(key string) string { return l.Workload + " " + key })
}

func byClient(l workloads.Line) []string {
	if l.Phase == workloads.SetupPhase {
		return nil
	}
	return []string{fmt.Sprint(l.Workload, " ", l.Client)}
}

// removeLoad removes whole workloads, keys and clients from a run with many calls.
func (s *shrinker) removeLoad(ctx context.Context) {
	isHeavy := func() bool { return len(s.best.parts[callPart]) >= heavyCalls && s.mayContinue(ctx) }
	adopt := func(candidates []candidate) bool {
		return isHeavy() && s.adoptFirst(ctx, slices.Repeat(candidates, loadTries)) != noCandidate
	}
	if !adopt(s.best.withInvolvedGroups(byWorkload, byKey)) {
		adopt(s.best.withInvolvedGroups(byWorkload))
	}
	adopt(s.best.withInvolvedGroups(byClient))
	for _, group := range []grouping{byKey, byClient} {
		for adopt(s.best.withHalfOfGroups(group)) {
		}
	}
}

// involvedGroups returns the groups of the calls that the violation cites or, if it cites none, of the calls on
// the keys that have failed.
func (r failedRun) involvedGroups(group grouping) map[string]bool {
	involved := map[string]bool{}
	cites := citesCalls(r.summary)
	for _, l := range r.summary.Script.Lines {
		onFailedKey := r.summary.Focus.Failed.SharesKeys(world.Objects{Keys: l.Result.Keys})
		if l.Result.Involved || (!cites && onFailedKey) {
			for _, name := range group(l) {
				involved[name] = true
			}
		}
	}
	return involved
}

// callsOutside returns the calls that belong to groups, but to none of the kept ones.
func (r failedRun) callsOutside(group grouping, kept map[string]bool) []part {
	return xslices.Filter(r.parts[callPart], func(p part) bool {
		names := group(r.summary.Script.Lines[p.call-1])
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return kept[name] })
	})
}

// withoutManyCalls returns the run without some calls, or nil if they are too few to be worth an attempt.
func (r failedRun) withoutManyCalls(removed []part) []candidate {
	const worthwhileShare = 5
	if len(removed)*worthwhileShare < len(r.parts[callPart]) {
		return nil
	}
	return []candidate{r.without(removed)}
}

// withInvolvedGroups returns the run with only the calls that are in an involved group of each grouping.
func (r failedRun) withInvolvedGroups(groupings ...grouping) []candidate {
	if !r.canScript() {
		return nil
	}
	var removed []part
	for _, group := range groupings {
		removed = append(removed, r.callsOutside(group, r.involvedGroups(group))...)
	}
	slices.SortFunc(removed, func(a, b part) int { return a.call - b.call })
	return r.withoutManyCalls(slices.CompactFunc(removed, func(a, b part) bool { return a.call == b.call }))
}

// withHalfOfGroups returns two runs, each with the involved groups and with half of the others. The half with the
// most suspicious calls comes first.
func (r failedRun) withHalfOfGroups(group grouping) (all []candidate) {
	if !r.canScript() {
		return nil
	}
	involved := r.involvedGroups(group)
	var others []string
	for _, p := range slices.Backward(r.parts[callPart]) {
		for _, name := range group(r.summary.Script.Lines[p.call-1]) {
			if !involved[name] && !slices.Contains(others, name) {
				others = append(others, name)
			}
		}
	}
	for _, half := range [][]string{others[:len(others)/2], others[len(others)/2:]} {
		kept := maps.Clone(involved)
		for _, name := range half {
			kept[name] = true
		}
		all = append(all, r.withoutManyCalls(r.callsOutside(group, kept))...)
	}
	return all
}
