package shards

import (
	"errors"
	"slices"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/violations"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// leadershipProperty is checked after writes to all shards, because a correct system may elect the leader
// of an idle shard only on demand.
var leadershipProperty = checker.Property{
	Title: "shard without exactly one leader",
	Text:  "After the faults, each shard has a leader, and no two nodes claim to be that leader.",
}

// errNoLeaders is the result of the check of leaders for a system that has none.
const errNoLeaders = harness.Inapplicable("the list of shards has no leaders")

// leadersCheck returns the check of leadershipProperty.
func (t *Tracker) leadersCheck(run *harness.Handle) harness.Check {
	return harness.Check{Name: "leaders of shards", Run: func() error {
		return run.Await("leaders", 2*t.patience(), func(world.Proc) error { return inspector{t}.awaitLeaders() })
	}}
}

// awaitLeaders waits until each shard has had exactly one leader. The shards need not have theirs at the
// same time, because a busy machine causes elections in a correct system too.
func (t inspector) awaitLeaders() error {
	led := map[string]bool{}
	err := wait.Retry(t.patience(), t.pollInterval(), func() error { return t.checkLeaders(led) })
	if errors.Is(err, errNoLeaders) {
		return errNoLeaders
	}
	if err == nil || violations.IsViolation(err) {
		t.findings.Count(leadershipProperty, 1)
	}
	return err
}

// checkLeaders adds the IDs of the shards that have exactly one leader to led, and returns a violation for
// the first shard that is not in that set. The absence of a leader is no violation while some store returns
// no list, because that store may be the leader.
func (t inspector) checkLeaders(led map[string]bool) (defect error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.listsLeaders {
		return harness.Permanent(errNoLeaders)
	}
	best, ok := t.bestListing()
	if !ok {
		return t.firstListError()
	}
	for _, s := range slices.Backward(best.shards) {
		claimants, isNamed := t.leadersOf(s)
		switch {
		case led[s.ID] || !t.sharding.hasKeys(s):
		case len(claimants) > 1:
			names := xslices.Join(claimants, ", ", func(n *servers.Node) string { return n.Name })
			defect = t.violationLocked(leadershipProperty, s, "%s each claim to lead shard %s"+harness.AfterHealing,
				names, s.ID)
		case isNamed:
			led[s.ID] = true
		case t.firstListError() != nil:
			defect = t.firstListError()
		default:
			defect = t.violationLocked(leadershipProperty, s, "shard %s has no leader %v"+harness.AfterHealing,
				s.ID, t.patience())
		}
	}
	return defect
}

// leadersOf returns the stores that list themselves as the leader of a shard, and whether any store lists
// a leader that does not deny it. A store may be wrong about other stores forever, but not about itself.
// t.mu must be held.
func (t inspector) leadersOf(s servers.Shard) (claimants []*servers.Node, isNamed bool) {
	leaderIn := func(l listing) *servers.Node {
		listed, _ := findShard(l.shards, s.ID)
		return listed.Leader
	}
	for _, l := range t.listings {
		leader := leaderIn(l)
		if leader == nil || leader.IsAbsent() {
			continue
		}
		if leader.ID == l.node.ID {
			claimants = append(claimants, leader)
		}
		own := t.listings[leader.ID-1]
		isNamed = isNamed || own.err != nil || idOf(leaderIn(own)) == idOf(leader)
	}
	return claimants, isNamed
}
