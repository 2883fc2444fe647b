package generate

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

const (
	// One in rollbackOdds rollouts includes rollbacks, if the system allows them.
	rollbackOdds = 2
	// One in staysMixedOdds rollouts leaves its last store to FinishUpgrade. The mixed cluster must
	// then recover from the faults, and its leaders are switched even if the faults have prevented
	// that. The other rollouts become final during the faults.
	staysMixedOdds = 2
	// If kills are enabled, one in hardEndingOdds steps does not stop its node gracefully, and one
	// in firstStartCrashOdds steps is followed by a crash within firstStartMax, when the new
	// process may still be converting its files.
	hardEndingOdds      = 2
	firstStartCrashOdds = 4
	firstStartMax       = 300 * time.Millisecond
	// switchesMax bounds the leader switches between two steps. Switches are half an election time
	// apart, or restartSwitchElections election times if they restart the leader.
	switchesMax            = 4
	restartSwitchElections = 3
)

// rollout returns a rolling upgrade. Its steps are spread evenly over the run, so that versions are
// mixed for most of it, and leaders move between the versions after each step. variants lists the
// enabled variants.
func (g *generator) rollout(variants []fault.Variant) (s nemesis.Schedule) {
	steps := g.rolloutSteps()
	staysMixed := g.StoreCount > 1 && xrand.OneIn(g.Rand, staysMixedOdds)
	if staysMixed {
		steps = withoutLastStore(steps)
	}
	slot := g.End / time.Duration(len(steps))
	for i, step := range steps {
		// Each step falls in the second quarter of its slot.
		jitter := time.Duration(g.Rand.Float64() * float64(slot/4))
		at := (slot*time.Duration(i) + slot/4 + jitter).Truncate(time.Millisecond)
		crashes := nemesis.Includes(variants, catalog.Kills.Name)
		if crashes && xrand.OneIn(g.Rand, hardEndingOdds) {
			step.How = xrand.Pick(g.Rand, catalog.EndProcess, catalog.EndPower)
		}
		s = append(s, fault.Entry{At: at, Fault: step})
		if crashes && !step.Nodes.SelectsPD() && xrand.OneIn(g.Rand, firstStartCrashOdds) {
			delay := g.LogUniform(time.Millisecond, firstStartMax)
			crash := fault.Entry{At: at + delay, For: faultDurationMin, Fault: catalog.Kill{Nodes: step.Nodes}}
			if crash.End() <= g.End && g.keepsMajority(crash) {
				s = append(s, crash)
			}
		}
		if i < len(steps)-1 || staysMixed {
			s = append(s, g.leaderSwitches(at, slot*3/4)...)
		}
	}
	return s
}

// withoutLastStore removes the last step that concerns a store.
func withoutLastStore(steps []catalog.Upgrade) []catalog.Upgrade {
	last := len(steps) - 1
	for steps[last].Nodes.SelectsPD() {
		last--
	}
	return slices.Delete(steps, last, last+1)
}

// rolloutSteps upgrades all nodes in a random order. It may interrupt that to roll back some of the
// upgraded nodes, which it then upgrades again.
func (g *generator) rolloutSteps() (steps []catalog.Upgrade) {
	t := g.Options.Target
	u := target.Capability[target.Upgrades](t)
	nodes := slices.Clone(u.Versions())
	g.Rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	add := func(nodes []target.NodeVersion, rollback bool) {
		for _, n := range nodes {
			steps = append(steps, catalog.Upgrade{Nodes: catalog.SelectorOf(t, n.ID), Rollback: rollback})
		}
	}
	if !g.Options.Supports(catalog.NeedRollbacks) || !xrand.OneIn(g.Rand, rollbackOdds) {
		add(nodes, false)
		return steps
	}
	// turn is the number of nodes that are upgraded before the rollbacks, at least half of those
	// that may be.
	turn := len(nodes)
	if u.Rollbacks() == target.RollbackMixed {
		turn--
	}
	turn -= xrand.Between(g.Rand, 0, turn/2)
	early, late := nodes[:turn], nodes[turn:]
	// With RollbackMixed, a node can return only while another of its role has not been upgraded.
	back := xslices.Filter(early, func(n target.NodeVersion) bool {
		return u.Rollbacks() == target.RollbackAlways ||
			slices.ContainsFunc(late, func(o target.NodeVersion) bool { return o.Role == n.Role })
	})
	if len(back) > 0 {
		back = back[g.Rand.IntN(len(back)):]
	}
	add(early, false)
	add(back, true)
	add(slices.Concat(back, late), false)
	return steps
}

// leaderSwitches returns at least one switch within the given time after from, unless the target
// does not support them.
func (g *generator) leaderSwitches(from, within time.Duration) (s nemesis.Schedule) {
	if g.StoreCount < 2 || g.Options.UnsupportedReason(catalog.SwitchLeaders{}) != "" {
		return nil
	}
	gap := g.Election() / 2
	if !g.Options.Supports(catalog.NeedTransfers) {
		gap = restartSwitchElections * g.Election()
	}
	n := min(max(1, within/gap), switchesMax)
	for i := range n {
		at := from + within*(i+1)/(n+1)
		s = append(s, fault.Entry{At: at.Truncate(time.Millisecond), Fault: catalog.SwitchLeaders{To: g.Ordinal()}})
	}
	return s
}
