package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// proposalLifetime is the time after which a proposal is taken to be lost. It then explains neither
// a change nor a failure.
const proposalLifetime = 2 * time.Second

// reportedChanges returns report.Data.Changes for a page that has its violations and leaders.
func (rec *record) reportedChanges(page *report.Data) (all []report.Change) {
	if rec.env.target == nil {
		return nil
	}
	var changes []datedChange
	if _, hasFeed := target.As[target.ChangeFeed](rec.env.target); hasFeed {
		changes = joinProposals(rec.changeLog.list(), page.Violations)
		if len(page.Violations) > 0 {
			changes = append(changes, splitsBefore(cmp.Or(rec.changeLog.since, report.Open), page.Ranges)...)
		}
	} else {
		changes = joinLeaders(rec.changes(nil /* log */), page.Leaders)
	}
	slices.SortStableFunc(changes, func(a, b datedChange) int { return cmp.Compare(a.to, b.to) })
	for _, c := range changes {
		reported := c.forReport(rec.env.nodeName)
		if c.Holds != nil {
			reported.Except = page.KeysOutside(c.Holds)
		}
		all = append(all, reported)
	}
	return all
}

// splitsBefore returns the splits that the ranges of the regions show before a time.
// The feed is not watched while a system starts, but the system may already fail then.
func splitsBefore(end world.Time, ranges []report.Range) (all []datedChange) {
	previous := map[uint64]world.KeyRange{}
	for _, r := range ranges {
		keys := world.KeyRange{Start: string(r.Start), End: string(r.End)}
		old, existed := previous[r.Region]
		previous[r.Region] = keys
		hasShrunk := keys.Start > old.Start || (keys.End != "" && old.Contains(keys.End))
		if existed && hasShrunk && r.From < end {
			split := target.Change{Kind: world.RegionSplit, Region: r.Region, Keys: old}
			all = append(all, datedChange{Change: split, from: r.From, to: r.From})
		}
	}
	return all
}

// joinProposals returns the changes of a log that have taken effect, each from the time of its
// proposal. It adds the proposals that were pending at the first violation, and never took effect.
func joinProposals(log []datedChange, violations []checker.Violation) (all []datedChange) {
	var failedAt world.Time
	if len(violations) > 0 {
		_, failedAt = report.Span(&violations[0])
	}
	var pending []datedChange
	wasPending := func(p datedChange) bool { return p.from <= failedAt && failedAt.Sub(p.from) <= proposalLifetime }
	for _, c := range log {
		i := slices.IndexFunc(pending, func(p datedChange) bool { return p.Kind == c.Kind && p.Region == c.Region })
		if i >= 0 {
			if !c.Proposed && c.to.Sub(pending[i].from) <= proposalLifetime {
				c.from = pending[i].from
			} else if c.to > failedAt && wasPending(pending[i]) {
				all = append(all, pending[i])
			}
			pending = slices.Delete(pending, i, i+1)
		}
		if c.Proposed {
			pending = append(pending, c)
		} else {
			all = append(all, c)
		}
	}
	return append(all, xslices.Filter(pending, wasPending)...)
}

// joinLeaders returns the changes that faults have requested of a system without a feed, and its
// elections. A new leader during a requested transfer is the result of that transfer.
func joinLeaders(requested []datedChange, leaders []report.Leader) []datedChange {
	var elections []datedChange
	isGroup := !slices.ContainsFunc(leaders, func(l report.Leader) bool { return l.Region != report.SingleRegion })
	previous := map[uint64]world.NodeID{}
	for _, l := range leaders {
		if l.Store == 0 {
			continue
		}
		nodes := xslices.Without([]world.NodeID{previous[l.Region], l.Store}, 0)
		previous[l.Region] = l.Store
		i := slices.IndexFunc(requested, func(c datedChange) bool {
			return c.Kind == world.LeaderTransfer && c.Region == l.Region && c.from <= l.From && l.From <= c.to
		})
		if i >= 0 {
			requested[i].Nodes, requested[i].to = nodes, l.From
			continue
		}
		election := target.Change{Kind: world.Election, Region: l.Region, Nodes: nodes}
		elections = append(elections, datedChange{Change: election, from: l.From, to: l.From, isOfGroup: isGroup})
	}
	return append(requested, elections...)
}

// forReport returns the change as a report shows it.
func (c datedChange) forReport(name func(world.NodeID) string) report.Change {
	r := report.Change{
		Kind:       c.Kind,
		Began:      c.from,
		At:         c.to,
		Unfinished: c.Proposed,
		Region:     c.Region,
		Others:     c.otherRegions(),
		Keys:       c.Keys,
		Nodes:      slices.Compact(slices.Clone(c.Nodes)),
		Text:       c.describe(name),
	}
	if stores := c.changedStores(); len(stores) > 0 {
		r.Nodes = stores
	}
	return r
}

// otherRegions returns the regions that receive keys in the change.
func (c datedChange) otherRegions() []uint64 {
	ids := append(xslices.Map(c.Parts, func(p target.Part) uint64 { return p.Region }), c.Other)
	return xslices.Filter(ids, func(id uint64) bool { return id != 0 && id != c.Region })
}

// describe returns report.Change.Text.
func (c datedChange) describe(name func(world.NodeID) string) string {
	region := regionName(c.Region)
	if c.isOfGroup {
		region = "the cluster"
	}
	first, last := "a node", "another node"
	if len(c.Nodes) > 0 {
		first, last = name(c.Nodes[0]), name(c.Nodes[len(c.Nodes)-1])
	}
	others := cmp.Or(listSome(xslices.Map(c.otherRegions(), regionName)), "another region")
	switch {
	case c.Proposed:
		return fmt.Sprintf("%s begins a %s of %s, which does not complete", first, c.Kind, region)
	case c.Kind == world.SnapshotInstall:
		return fmt.Sprintf("%s installs a snapshot of %s", first, region)
	case c.Kind == world.LeaderTransfer && first != last:
		return fmt.Sprintf("%s transfers the leadership of %s to %s", first, region, last)
	case c.Kind == world.LeaderTransfer:
		return fmt.Sprintf("the leadership of %s is transferred to %s", region, last)
	case c.Kind == world.Election && first != last:
		return fmt.Sprintf("%s is elected leader of %s, in place of %s", last, region, first)
	case c.Kind == world.Election:
		return fmt.Sprintf("%s is elected leader of %s", last, region)
	case c.Kind == world.RegionMerge:
		return fmt.Sprintf("%s is merged into %s", region, others)
	case c.Kind == world.KeyMove:
		return fmt.Sprintf("keys of %s move to %s", region, others)
	case c.Kind == world.RegionSplit && len(c.Parts) > 1:
		keys := xslices.Map(c.Parts[1:], func(p target.Part) string { return checker.KeyName(p.Start) })
		return fmt.Sprintf("%s splits at %s, which creates %s", region, listSome(keys), others)
	case c.Kind == world.RegionSplit:
		return region + " splits"
	}
	return region + " changes its members" + c.describeMembers(name)
}

func regionName(id uint64) string { return fmt.Sprintf("region %d", id) }

// partsNamedMax bounds the parts of a split that its description names.
const partsNamedMax = 3

// listSome joins the first partsNamedMax items, and counts the others.
func listSome(items []string) string {
	if more := len(items) - partsNamedMax; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:partsNamedMax], ", "), more)
	}
	return strings.Join(items, ", ")
}

// changedStores returns the stores whose replicas a conf change has added, removed or altered.
func (c datedChange) changedStores() []world.NodeID {
	differs := func(p target.Peer) bool { return !slices.Contains(c.Before, p) || !slices.Contains(c.After, p) }
	storeOf := func(p target.Peer) world.NodeID { return p.Store }
	return xslices.SortedSet(xslices.Select(slices.Concat(c.Before, c.After), differs, storeOf))
}

// describeMembers returns a suffix such as ": s4 becomes a learner, s2 is removed", or "" if the
// members are unknown.
func (c datedChange) describeMembers(name func(world.NodeID) string) string {
	stores := c.changedStores()
	if len(stores) == 0 {
		return ""
	}
	return ": " + xslices.Join(stores, ", ", func(store world.NodeID) string {
		switch p := xslices.Find(c.After, func(p target.Peer) bool { return p.Store == store }); {
		case p.Store == 0:
			return name(store) + " is removed"
		case p.Learner:
			return name(store) + " becomes a learner"
		case p.Promoting:
			return name(store) + " becomes an incoming voter"
		case p.Demoting:
			return name(store) + " becomes an outgoing voter"
		}
		return name(store) + " becomes a voter"
	})
}
