package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/system/store"
)

const (
	// oversizedPercent is the share of its split size at which a region is reported. A region
	// briefly exceeds that size before every split.
	oversizedPercent = 150
	// expiryReportedFor is how long an expired operator is reported. By then, a successor that is
	// stuck too has been without progress for stalledAfter.
	expiryReportedFor = 30 * time.Second
)

// diagnosePlacement describes the problems that PD's schedulers and the stores' splits should have
// prevented.
func diagnosePlacement(v *View, seen findings) []string {
	return slices.Concat(diagnoseLocations(v, seen), diagnoseStalls(v, seen.now), diagnoseSizes(v, seen.splitBytes))
}

// diagnoseLocations describes the regions whose replicas share a location although a store
// elsewhere could take one, and the stores that lack a label. A region is reported only for the
// widest such label.
func diagnoseLocations(v *View, seen findings) (found []string) {
	stores := map[uint64]StoreView{}
	for _, s := range v.Stores {
		stores[s.ID] = s
	}
	failed := failedStores(v, seen)
	targets := xslices.Filter(v.Stores, func(s StoreView) bool {
		return s.State == core.StoreUp.String() && !s.LowSpace && !slices.Contains(failed, s.ID)
	})
	reported := map[uint64]bool{}
	for level, label := range v.LocationLabels {
		var regions []uint64
		example := ""
		for _, r := range v.Regions {
			if reported[r.ID] || len(r.Voters) > v.Replicas {
				continue // a region with a spare voter is in the middle of a move
			}
			voters := xslices.Map(r.Voters, func(id uint64) StoreView { return stores[id] })
			if problem := avoidableSharing(voters, targets, v.LocationLabels[:level+1]); problem != "" {
				regions = append(regions, r.ID)
				reported[r.ID] = true
				example = cmp.Or(example, fmt.Sprintf("In region %d, %s", r.ID, problem))
			}
		}
		if len(regions) > 0 {
			found = append(found, fmt.Sprintf("%s: replicas share a %s, so one failure takes several of them. %s. "+
				"PD should be moving them: see `ordeal ctl operators`, and check that `ordeal ctl schedulers` "+
				"lists isolation.", formatRegions(regions), label, example))
		}
		found = append(found, diagnoseMissingLabel(v, label)...)
	}
	return found
}

// avoidableSharing describes two voters in the same location and a target in a location without
// one. It returns "" if either is missing. A location consists of the values of the given labels.
func avoidableSharing(voters, targets []StoreView, labels []string) string {
	var used []string
	shared := ""
	for _, s := range voters {
		location := s.location(labels)
		if i := slices.Index(used, location); i >= 0 && location != "" {
			shared = fmt.Sprintf("stores %d and %d are both in %s", voters[i].ID, s.ID, location)
		}
		used = append(used, location)
	}
	for _, s := range targets {
		if location := s.location(labels); shared != "" && location != "" && !slices.Contains(used, location) {
			return fmt.Sprintf("%s, and store %d in %s has no replica", shared, s.ID, location)
		}
	}
	return ""
}

// location returns the store's values of the given labels, as in -labels, or "" if it lacks the
// last label.
func (s StoreView) location(labels []string) string {
	if s.Labels[labels[len(labels)-1]] == "" {
		return ""
	}
	present := xslices.Filter(labels, func(label string) bool { return s.Labels[label] != "" })
	return xslices.Join(present, ",", func(label string) string { return label + "=" + s.Labels[label] })
}

// diagnoseMissingLabel describes the stores that lack a location label that other stores have.
func diagnoseMissingLabel(v *View, label string) (found []string) {
	if !slices.ContainsFunc(v.Stores, func(s StoreView) bool { return s.Labels[label] != "" }) {
		return nil
	}
	for _, s := range v.Stores {
		if s.Labels[label] == "" && s.State == core.StoreUp.String() {
			found = append(found, fmt.Sprintf("Store %d has no %s label, although others do. PD assumes that it "+
				"shares every %s, and avoids it. Restart it with %s=VALUE in -labels.", s.ID, label, label, label))
		}
	}
	return found
}

// diagnoseStalls describes the operators that make no progress, or have just expired for that
// reason and were not repeated with success.
func diagnoseStalls(v *View, now time.Time) []string {
	stalled := xslices.Filter(v.Operators, func(o OperatorView) bool { return o.Stalled >= stalledAfter })
	for i, o := range v.Ended {
		supersedes := func(later OperatorView) bool {
			return later.Region == o.Region && later.Kind == o.Kind && later.Outcome == string(schedule.OutcomeFinished)
		}
		hasExpired := o.Outcome == string(schedule.OutcomeExpired) && now.Sub(o.Ended) < expiryReportedFor
		if hasExpired && !slices.ContainsFunc(v.Ended[:i], supersedes) {
			stalled = append(stalled, o)
		}
	}
	if len(stalled) == 0 {
		return nil
	}
	regions := xslices.Map(stalled, func(o OperatorView) uint64 { return o.Region })
	slices.Sort(regions)
	return []string{fmt.Sprintf("%s: a move makes no progress. Check that the leader can reach the receiving store "+
		"at its -advertise address, and that store's disk and log; PD keeps retrying. "+
		"`ordeal ctl operators` lists all moves. First: %s", formatRegions(slices.Compact(regions)), stalled[0])}
}

// diagnoseSizes describes the regions that should have been split long ago. splitBytes holds the
// split size of each reachable store; other stores' regions are skipped. If neither the leader's
// store nor PD has a split size, the default applies.
func diagnoseSizes(v *View, splitBytes map[uint64]uint64) []string {
	limit := func(r RegionView) uint64 {
		return cmp.Or(splitBytes[r.Leader], v.SplitBytes, store.DefaultConfig().RegionSplitBytes)
	}
	oversized := xslices.Filter(v.Regions, func(r RegionView) bool {
		_, isReachable := splitBytes[r.Leader]
		return isReachable && float64(r.Size)*100 > float64(limit(r))*oversizedPercent
	})
	if len(oversized) == 0 {
		return nil
	}
	largest := slices.MaxFunc(oversized, func(a, b RegionView) int { return cmp.Compare(a.Size, b.Size) })
	regions := xslices.Map(oversized, func(r RegionView) uint64 { return r.ID })
	return []string{fmt.Sprintf("%s: oversized, and therefore slow to move and to repair. Region %d has %s, but "+
		"regions should split at %s. Check the log of its leader, store %d, and the setting %s, or use "+
		"`ordeal ctl split KEY`. The data of a single key cannot be split.", formatRegions(regions), largest.ID,
		humanize.IBytes(largest.Size), humanize.IBytes(limit(largest)), largest.Leader, splitBytesTunable)}
}

// splitSizes returns the size in bytes at which each of the stores splits regions, by store ID. The
// size is 0 for a store that does not split by size, is unreachable or is too old to report it.
func (c *StatusClient) splitSizes(ctx context.Context, stores []NodeAddrs) map[uint64]uint64 {
	reports := fetchFromEach[map[string]string](ctx, c, stores, tunablesPath)
	sizes := map[uint64]uint64{}
	for i, at := range stores {
		sizes[at.ID], _ = strconv.ParseUint(reports[i][splitBytesTunable], 10, 64)
	}
	return sizes
}
