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

// Parts implements fault.Composite.
func (f upgradeFault) Parts() []Fault { return PartsIf(f.How != endGracefully, Blackout()) }

// upgradeWait bounds the wait for the nodes that hold up a rollout, at the pace of a simulated
// system.
const upgradeWait = 2 * simElectionTime

// Inject does not wait for the new process, so that other faults can hit its first start.
func (f upgradeFault) Inject(s *Scope) (Evidence, error) {
	u := s.Capability[target.Upgrades]()
	// The wait only gives the nodes time to settle. The loop below decides whether they have.
	unsettled := func(v target.NodeVersion) bool { return (v.Unproven || v.Failing) && !u.Serves(s, v.ID) }
	waitUntil(s, timeScaleOf(s.Target).scale(upgradeWait), servingPoll, func() bool {
		return !slices.ContainsFunc(u.Versions(), unsettled)
	})
	for _, v := range u.Versions() {
		if v.Failing {
			s.Skipf("%s has exited, and has not served since", s.Name(v.ID))
		}
		if v.Unproven {
			s.Skipf("%s has not served since its version was changed", s.Name(v.ID))
		}
	}

	n := s.Narrow(f.Nodes, f.selectNode(s, u))
	s.MarkBegin()
	s.MarkVersionChange()
	return f.replace(s, u, n)
}

// selectNode returns the node whose version changes, or skips the fault.
func (f upgradeFault) selectNode(s *Scope, u target.Upgrades) world.NodeID {
	selected := s.Select(f.Nodes)
	all := u.Versions()
	i := slices.IndexFunc(all, func(v target.NodeVersion) bool {
		hasOtherVersion := v.New == f.Rollback
		return hasOtherVersion && slices.Contains(selected, v.ID)
	})
	if i < 0 {
		s.Skipf("%s cannot be upgraded or already has that version", s.Names(selected))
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
		s.Skipf("no other node has only ever run the old version, so the upgrade may be final")
	}
	// The upgrade of the last original node may be final, so other old nodes must precede it.
	old := xslices.Filter(others, func(v target.NodeVersion) bool { return !v.New })
	if n.Original && len(old) > 0 {
		return old[0].ID
	}
	return n.ID
}

// replace installs the version on a node, and restarts the node if it is up.
func (f upgradeFault) replace(s *Scope, u target.Upgrades, n world.NodeID) (Evidence, error) {
	verb := "upgraded"
	if f.Rollback {
		verb = "rolled back"
	}
	version := u.Install(n, !f.Rollback)
	evidence := withEffect("%s %s to %s", s.Name(n), verb, version)
	if !s.Target.Up(n) {
		evidence.Text += " while down"
		return evidence, nil
	}

	_, err := s.TakeDown([]world.NodeID{n}, func([]world.NodeID) (_ Evidence, err error) {
		switch f.How {
		case endGracefully:
			s.MarkGraceful()
			_, err = u.StopGracefully([]world.NodeID{n})
		case endProcess:
			err = u.Kill(n)
		case endPower:
			var lost target.LostWrites
			lost, err = s.Target.Crash(n)
			evidence.Text += lossEvidence(lost)
		}
		return Evidence{}, err
	})
	restartErr := s.BringUp(n)
	return evidence, joinErrors(wrapf(err, "stop %s", s.Name(n)), restartErr)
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
func (r *Runner) FinishUpgrade(p world.Proc, timeout time.Duration, firstIndex int, injected func()) error {
	t := r.t
	u := capability[target.Upgrades](t)
	index := firstIndex
	inject := func(f Fault) {
		row := r.table.add(t, Entry{Fault: f}, r.Step, index, 0 /* action */)
		_, _, _ = row.Inject(&Scope{Proc: p, Target: t}, withoutEffect("after healing"), p.Now().Add(untimedLimit))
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

// Inject moves the leaders of up to switchedRegionsMax regions, and then PD's leader. It stops at
// the first error.
func (f switchLeaders) Inject(s *Scope) (evidence Evidence, err error) {
	u := s.Capability[target.Upgrades]()
	var newNodes, oldNodes []world.NodeID
	for _, v := range u.Versions() {
		if v.New {
			newNodes = append(newNodes, v.ID)
		} else {
			oldNodes = append(oldNodes, v.ID)
		}
	}
	if len(newNodes) == 0 || len(oldNodes) == 0 {
		s.Skipf("all nodes have the same version")
	}

	// A transfer to a node that cannot take over would stall the clients.
	isServing := func(n world.NodeID) bool { return s.Target.Up(n) && u.Serves(s, n) }
	serving := xslices.Filter(slices.Concat(newNodes, oldNodes), isServing)
	// successors returns the serving candidates whose version differs from that of the leader.
	successors := func(leader world.NodeID, candidates []world.NodeID) []world.NodeID {
		return xslices.Filter(candidates, func(n world.NodeID) bool {
			differs := slices.Contains(newNodes, n) != slices.Contains(newNodes, leader)
			return differs && slices.Contains(serving, n)
		})
	}

	regions := xslices.Filter(regionsOf(s.Target), func(r target.Region) bool {
		return slices.Contains(serving, r.Leader) && len(successors(r.Leader, r.Voters())) > 0
	})
	for i := range uint64(min(len(regions), switchedRegionsMax)) {
		region := xslices.Nth(regions, f.To+i)
		to := xslices.Nth(successors(region.Leader, region.Voters()), f.To)
		moved, err := switchLeader(s, region, to)
		evidence = evidence.merge(moved)
		if err != nil {
			return evidence, err
		}
	}

	if leader := pdLeader(s.Target); leader != 0 && has[target.PDMembers](s.Target) {
		if candidates := successors(leader, pdsOf(s.Target)); len(candidates) > 0 {
			to := xslices.Nth(candidates, f.To)
			if err := s.Capability[target.PDMembers]().TransferPD(s, to); err != nil {
				return evidence, fmt.Errorf("transfer %s's leadership: %w", pdName(s.Target), err)
			}
			evidence = evidence.merge(withEffect("%s's leadership is moving to %s", pdName(s.Target), s.Name(to)))
		}
	}
	if evidence.Text == "" {
		s.Skipf("no known leader has a serving follower with the other version")
	}
	return evidence, nil
}

// switchLeader moves a region's leadership to a follower. If the target cannot transfer leadership,
// it stops the leader until any other node has taken over, for at most one election time.
func switchLeader(s *Scope, region target.Region, to world.NodeID) (Evidence, error) {
	if has[target.Transfers](s.Target) {
		return transferLeader(s, region, to)
	}

	if !canLoseStore(s.Target) {
		s.Skipf("cannot stop %s without losing a quorum", s.Name(region.Leader))
	}
	_, err := s.StopGracefully([]world.NodeID{region.Leader})
	evidence := withoutEffect("%s was restarted, but no other leader was elected meanwhile", s.Name(region.Leader))
	waitUntil(s, ElectionOf(s.Target), servingPoll, func() bool {
		now, _ := regionByID(s.Target, region.ID) // a region that is gone has no leader
		if now.Leader != 0 && now.Leader != region.Leader {
			evidence = withEffect("%s was restarted, and %s took over", s.Name(region.Leader), s.Name(now.Leader))
		}
		return evidence.TookEffect
	})
	restartErr := s.BringUp(region.Leader)
	return evidence, joinErrors(err, restartErr)
}

// randomUpgrade returns the upgrade of a random store. Generated schedules use rollout instead.
func randomUpgrade(d *Dice) Fault { return upgradeFault{Nodes: d.store()} }
