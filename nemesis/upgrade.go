package nemesis

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var upgrades = Variant{
	Name:      "upgrade",
	About:     "nodes restart with the version of -upgrade-to",
	storesMin: 1,
	needs:     []requirement{needUpgrades},
	generate:  randomUpgrade,
	forms: []form{
		{
			text:      "upgrade {Nodes:nodes}",
			prototype: upgradeFault{},
			about:     "stops a node that has the old version gracefully, and starts the new version",
			step:      "stops {Nodes} gracefully, and starts the new version",
		},
		{
			text:      "upgrade {Nodes:nodes} {How:process|power-loss}",
			prototype: upgradeFault{},
			about:     "kills the process or cuts its power instead",
			step:      "crashes {Nodes} ({How}), and starts the new version",
		},
		{
			text:      "rollback {Nodes:nodes}",
			prototype: upgradeFault{Rollback: true},
			needs:     []requirement{needRollbacks},
			about:     "stops an upgraded node gracefully, and starts the old version",
			step:      "stops {Nodes} gracefully, and starts the old version again",
		},
		{
			text:      "rollback {Nodes:nodes} {How:process|power-loss}",
			prototype: upgradeFault{Rollback: true},
			needs:     []requirement{needRollbacks},
			about:     "kills the process or cuts its power instead",
			step:      "crashes {Nodes} ({How}), and starts the old version again",
		},
		{
			text:      "switch-leaders to({To})",
			prototype: switchLeaders{},
			needs:     []requirement{needLeader},
			about:     "moves leadership to a node that runs the other version",
			step:      "moves leaders to nodes that run the other version",
		},
	},
}

var (
	needUpgrades  = processOnly(requirementOf[target.Upgrades]("upgrades without -upgrade-to"))
	needRollbacks = processOnly(requirement{
		description: "rollbacks, unless rollback in ordeal.yaml allows them",
		supportedBy: func(t target.Target) bool {
			rule := callOptional(t, target.Upgrades.Rollbacks)
			return rule == target.RollbackMixed || rule == target.RollbackAlways
		},
	})
)

type ending uint8

// The ways to end a process.
const (
	// endGracefully sends SIGTERM.
	endGracefully ending = iota
	// endProcess kills the process, whose unsynced writes survive.
	endProcess
	// endPower cuts the node's power.
	endPower
)

// upgradeFault restarts one node with another version.
//
// Like an operator, it does not continue a rollout while a node keeps exiting or has not served
// since its own upgrade. Otherwise the completion of the upgrade would hide that the two versions
// cannot work together.
type upgradeFault struct {
	// Nodes selects the node: the first selected one that does not have the version yet.
	Nodes Selector
	// Rollback selects the old version instead of the new one.
	Rollback bool
	// How is the way in which the running process ends.
	How ending
}

// upgradeWait bounds the wait for the nodes that hold up a rollout, at the pace of a simulated
// system.
const upgradeWait = 2 * simElectionTime

// apply does not wait for the new process, so that other faults can hit its first start.
func (f upgradeFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	u := capability[target.Upgrades](t)
	// The wait only gives the nodes time to settle. The loop below decides whether they have.
	unsettled := func(v target.NodeVersion) bool { return (v.Unproven || v.Failing) && !u.Serves(p, v.ID) }
	waitUntil(p, timeScaleOf(t).scale(upgradeWait), servingPoll, func() bool {
		return !slices.ContainsFunc(u.Versions(), unsettled)
	})
	for _, v := range u.Versions() {
		if v.Failing {
			skipf("%s has exited, and has not served since", NameOf(t, v.ID))
		}
		if v.Unproven {
			skipf("%s has not served since its version was changed", NameOf(t, v.ID))
		}
	}

	n := f.Nodes.narrow(t, f.selectNode(t, u))
	markBegin(p)
	rowOf(t).markVersionChange()
	return f.replace(t, u, n)
}

// selectNode returns the node whose version changes, or skips the fault.
func (f upgradeFault) selectNode(t target.Target, u target.Upgrades) world.NodeID {
	selected := f.Nodes.resolve(t)
	all := u.Versions()
	i := slices.IndexFunc(all, func(v target.NodeVersion) bool {
		hasOtherVersion := v.New == f.Rollback
		return hasOtherVersion && slices.Contains(selected, v.ID)
	})
	if i < 0 {
		skipf("%s cannot be upgraded or already has that version", formatNodes(t, selected))
	}
	n := all[i]

	// The change is harmless if the system can always go back, or another node keeps it from
	// enabling new formats.
	if u.Rollbacks() == target.RollbackAlways {
		return n.ID
	}
	others := xslices.Filter(all, func(v target.NodeVersion) bool { return v.Role == n.Role && v.ID != n.ID })
	if slices.ContainsFunc(others, func(v target.NodeVersion) bool { return v.Original }) {
		return n.ID
	}
	if f.Rollback {
		skipf("no other node has only ever run the old version, so the upgrade may be final")
	}
	// The upgrade of the last original node may be final, so other old nodes must precede it.
	old := xslices.Filter(others, func(v target.NodeVersion) bool { return !v.New })
	if n.Original && len(old) > 0 {
		return old[0].ID
	}
	return n.ID
}

// replace installs the version on a node, and restarts the node if it is up.
func (f upgradeFault) replace(t target.Target, u target.Upgrades, n world.NodeID) (Evidence, error) {
	verb := "upgraded"
	if f.Rollback {
		verb = "rolled back"
	}
	version := u.Install(n, !f.Rollback)
	evidence := withEffect("%s %s to %s", NameOf(t, n), verb, version)
	if !t.Up(n) {
		evidence.Text += " while down"
		return evidence, nil
	}

	_, err := takeDown(t, []world.NodeID{n}, func([]world.NodeID) (_ Evidence, err error) {
		switch f.How {
		case endGracefully:
			rowOf(t).markGraceful()
			_, err = u.StopGracefully([]world.NodeID{n})
		case endProcess:
			err = u.Kill(n)
		case endPower:
			var lost target.LostWrites
			lost, err = t.Crash(n)
			evidence.Text += lossEvidence(lost)
		}
		return Evidence{}, err
	})
	restartErr := bringUp(t, n)
	return evidence, joinErrors(wrapf(err, "stop %s", NameOf(t, n)), restartErr)
}

// HasUpgrade reports whether the schedule upgrades a node.
func (s Schedule) HasUpgrade() bool {
	return slices.ContainsFunc(s, func(e Entry) bool {
		u, ok := unwrapWhen(e.Fault).(upgradeFault)
		return ok && !u.Rollback
	})
}

// FinishUpgrade upgrades the remaining nodes of a healed target that implements [target.Upgrades], one at
// a time. Before and after each upgrade, it waits until all nodes serve, and returns an error if
// that takes longer than timeout. While versions are mixed, it also switches the leaders there and
// back. It records its faults as entries from firstIndex on, and calls injected after each. The
// caller must restart nodes that exit.
func FinishUpgrade(p world.Proc, t target.Target, timeout time.Duration, firstIndex int, injected func()) error {
	u := capability[target.Upgrades](t)
	table := tableOf(t, p.Now)
	index := firstIndex
	inject := func(f Fault) {
		row := table.add(t, Entry{Fault: f}, index, 0 /* action */)
		row.apply(p, t, withoutEffect("after healing"), p.Now().Add(untimedLimit))
		index++
		injected()
	}

	// A node needs a second attempt only if another one has exited in the meantime.
	for attempt := range 2*len(u.Versions()) + 1 {
		if err := awaitUpgradable(p, t, timeout); err != nil {
			return err
		}
		old := xslices.Filter(u.Versions(), func(v target.NodeVersion) bool { return !v.New })
		if len(old) == 0 {
			return nil
		}

		// Leaders are switched only while some nodes are new.
		for i := 0; i < finishSwitches && len(old) < len(u.Versions()); i++ {
			f := switchLeaders{To: uint64(attempt)}
			if Missing(f, t) == "" {
				inject(f)
			}
			p.Sleep(timeScaleOf(t).scale(finishPause))
		}
		if err := awaitUpgradable(p, t, timeout); err != nil {
			return err
		}
		inject(upgradeFault{Nodes: selectorOf(t, old[0].ID)})
	}
	return errors.New("nodes keep exiting")
}

const (
	// finishSwitches is how often FinishUpgrade switches the leaders between two upgrades.
	finishSwitches = 2
	// finishPause is how long clients work after each switch, at the pace of a simulated system.
	finishPause = simElectionTime / 4
)

func awaitUpgradable(p world.Proc, t target.Target, timeout time.Duration) (err error) {
	u := capability[target.Upgrades](t)
	waitUntil(p, timeout, servingPoll, func() bool {
		err = nil
		for _, v := range u.Versions() {
			if !t.Up(v.ID) || !u.Serves(p, v.ID) {
				err = fmt.Errorf("%s is not serving after %v", NameOf(t, v.ID), timeout)
				return false
			}
		}
		return true
	})
	return err
}

// switchLeaders moves leaders to nodes that run the other version. Each version then has to apply
// entries that the other one has proposed, and serves reads of the result before clients overwrite
// it.
type switchLeaders struct {
	// To is an index into the serving replicas with the other version, and into the list of regions
	// for the first one to move. It wraps around.
	To uint64
}

// switchedRegionsMax bounds the regions whose leaders one fault moves.
const switchedRegionsMax = 4

// apply moves the leaders of up to switchedRegionsMax regions, and then PD's leader. It stops at
// the first error.
func (f switchLeaders) apply(p world.Proc, t target.Target) (evidence Evidence, err error) {
	u := capability[target.Upgrades](t)
	var newNodes, oldNodes []world.NodeID
	for _, v := range u.Versions() {
		if v.New {
			newNodes = append(newNodes, v.ID)
		} else {
			oldNodes = append(oldNodes, v.ID)
		}
	}
	if len(newNodes) == 0 || len(oldNodes) == 0 {
		skipf("all nodes have the same version")
	}

	// A transfer to a node that cannot take over would stall the clients.
	isServing := func(n world.NodeID) bool { return t.Up(n) && u.Serves(p, n) }
	serving := xslices.Filter(slices.Concat(newNodes, oldNodes), isServing)
	// successors returns the serving candidates whose version differs from that of the leader.
	successors := func(leader world.NodeID, candidates []world.NodeID) []world.NodeID {
		return xslices.Filter(candidates, func(n world.NodeID) bool {
			differs := slices.Contains(newNodes, n) != slices.Contains(newNodes, leader)
			return differs && slices.Contains(serving, n)
		})
	}

	regions := xslices.Filter(regionsOf(t), func(r target.Region) bool {
		return slices.Contains(serving, r.Leader) && len(successors(r.Leader, r.Voters())) > 0
	})
	for i := range uint64(min(len(regions), switchedRegionsMax)) {
		region := nth(regions, f.To+i)
		to := nth(successors(region.Leader, region.Voters()), f.To)
		moved, err := switchLeader(p, t, region, to)
		evidence = evidence.merge(moved)
		if err != nil {
			return evidence, err
		}
	}

	if leader := pdLeader(t); leader != 0 && has[target.PDMembers](t) {
		if candidates := successors(leader, pdsOf(t)); len(candidates) > 0 {
			to := nth(candidates, f.To)
			if err := capability[target.PDMembers](t).TransferPD(p, to); err != nil {
				return evidence, fmt.Errorf("transfer %s's leadership: %w", pdName(t), err)
			}
			evidence = evidence.merge(withEffect("%s's leadership is moving to %s", pdName(t), NameOf(t, to)))
		}
	}
	if evidence.Text == "" {
		skipf("no known leader has a serving follower with the other version")
	}
	return evidence, nil
}

// switchLeader moves a region's leadership to a follower. If the target cannot transfer leadership,
// it stops the leader until any other node has taken over, for at most one election time.
func switchLeader(p world.Proc, t target.Target, region target.Region, to world.NodeID) (Evidence, error) {
	if has[target.Transfers](t) {
		return transferLeader(p, t, region, to)
	}

	if !canLoseStore(t) {
		skipf("cannot stop %s without losing a quorum", NameOf(t, region.Leader))
	}
	_, err := stopGracefully(t, []world.NodeID{region.Leader})
	evidence := withoutEffect("%s was restarted, but no other leader was elected meanwhile", NameOf(t, region.Leader))
	waitUntil(p, ElectionOf(t), servingPoll, func() bool {
		now, _ := regionByID(t, region.ID) // a region that is gone has no leader
		if now.Leader != 0 && now.Leader != region.Leader {
			evidence = withEffect("%s was restarted, and %s took over", NameOf(t, region.Leader), NameOf(t, now.Leader))
		}
		return evidence.TookEffect
	})
	restartErr := bringUp(t, region.Leader)
	return evidence, joinErrors(err, restartErr)
}

// randomUpgrade returns the upgrade of a random store. Generated schedules use rollout instead.
func randomUpgrade(g *generator) Fault { return upgradeFault{Nodes: g.store()} }
