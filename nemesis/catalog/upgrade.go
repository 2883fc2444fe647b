package catalog

import (
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Upgrades is the variant of Upgrade and SwitchLeaders.
var Upgrades = fault.Variant{
	Name:      "upgrade",
	About:     "nodes restart with the version of -upgrade-to",
	StoresMin: 1,
	Needs:     []fault.Requirement{needUpgrades},
	Generate:  randomUpgrade,
	Forms: []fault.Form{
		{
			Text:      "upgrade {Nodes:nodes}",
			Prototype: Upgrade{},
			About:     "stops a node that has the old version gracefully, and starts the new version",
			Step:      "stops {Nodes} gracefully, and starts the new version",
		},
		{
			Text:      "upgrade {Nodes:nodes} {How:process|power-loss}",
			Prototype: Upgrade{},
			About:     "kills the process or cuts its power instead",
			Step:      "crashes {Nodes} ({How}), and starts the new version",
		},
		{
			Text:      "rollback {Nodes:nodes}",
			Prototype: Upgrade{Rollback: true},
			Needs:     []fault.Requirement{NeedRollbacks},
			About:     "stops an upgraded node gracefully, and starts the old version",
			Step:      "stops {Nodes} gracefully, and starts the old version again",
		},
		{
			Text:      "rollback {Nodes:nodes} {How:process|power-loss}",
			Prototype: Upgrade{Rollback: true},
			Needs:     []fault.Requirement{NeedRollbacks},
			About:     "kills the process or cuts its power instead",
			Step:      "crashes {Nodes} ({How}), and starts the old version again",
		},
		{
			Text:      "switch-leaders to({To})",
			Prototype: SwitchLeaders{},
			Needs:     []fault.Requirement{fault.NeedLeader},
			About:     "moves leadership to a node that runs the other version",
			Step:      "moves leaders to nodes that run the other version",
		},
	},
}

var (
	needUpgrades = fault.ProcessOnly(fault.Requires[target.Upgrades]("upgrades without -upgrade-to"))
	// NeedRollbacks is met by a system that may return to its old version.
	NeedRollbacks = fault.ProcessOnly(fault.Requirement{
		Description: "rollbacks, unless rollback in ordeal.yaml allows them",
		SupportedBy: func(t target.Target) bool {
			rule := target.Optional(t, target.Upgrades.Rollbacks)
			return rule == target.RollbackMixed || rule == target.RollbackAlways
		},
	})
)

type ending uint8

// The ways to end a process.
const (
	// endGracefully sends SIGTERM.
	endGracefully ending = iota
	// EndProcess kills the process, whose unsynced writes survive.
	EndProcess
	// EndPower cuts the node's power.
	EndPower
)

// Upgrade restarts one node with another version.
//
// Like an operator, it does not continue a rollout while a node keeps exiting or has not served
// since its own upgrade. Otherwise the completion of the upgrade would hide that the two versions
// cannot work together.
type Upgrade struct {
	// Nodes selects the node: the first selected one that does not have the version yet.
	Nodes fault.Selector
	// Rollback selects the old version instead of the new one.
	Rollback bool
	// How is the way in which the running process ends.
	How ending
}

// Parts implements fault.Composite.
func (f Upgrade) Parts() []fault.Fault { return fault.PartsIf(f.How != endGracefully, Blackout()) }

// upgradeWait bounds the wait for the nodes that hold up a rollout, at the pace of a simulated
// system.
const upgradeWait = 2 * target.SimElectionTime

// Inject does not wait for the new process, so that other faults can hit its first start.
func (f Upgrade) Inject(s *fault.Scope) (fault.Evidence, error) {
	u := s.Capability[target.Upgrades]()
	// The wait only gives the nodes time to settle. The loop below decides whether they have.
	unsettled := func(v target.NodeVersion) bool { return (v.Unproven || v.Failing) && !u.Serves(s, v.ID) }
	fault.WaitUntil(s, target.TimeScaleOf(s.Target).Scale(upgradeWait), ServingPoll, func() bool {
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
func (f Upgrade) selectNode(s *fault.Scope, u target.Upgrades) world.NodeID {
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
func (f Upgrade) replace(s *fault.Scope, u target.Upgrades, n world.NodeID) (fault.Evidence, error) {
	verb := "upgraded"
	if f.Rollback {
		verb = "rolled back"
	}
	version := u.Install(n, !f.Rollback)
	evidence := fault.WithEffect("%s %s to %s", s.Name(n), verb, version)
	if !s.Target.Up(n) {
		evidence.Text += " while down"
		return evidence, nil
	}

	_, err := s.TakeDown([]world.NodeID{n}, func([]world.NodeID) (_ fault.Evidence, err error) {
		switch f.How {
		case endGracefully:
			s.MarkGraceful()
			_, err = u.StopGracefully([]world.NodeID{n})
		case EndProcess:
			err = u.Kill(n)
		case EndPower:
			var lost target.LostWrites
			lost, err = s.Target.Crash(n)
			evidence.Text += fault.LossEvidence(lost)
		}
		return fault.Evidence{}, err
	})
	restartErr := s.BringUp(n)
	return evidence, fault.JoinErrors(fault.Wrapf(err, "stop %s", s.Name(n)), restartErr)
}

// SwitchLeaders moves leaders to nodes that run the other version. Each version then has to apply
// entries that the other one has proposed, and serves reads of the result before clients overwrite
// it.
type SwitchLeaders struct {
	// To is an index into the serving replicas with the other version, and into the list of regions
	// for the first one to move. It wraps around.
	To uint64
}

// switchedRegionsMax bounds the regions whose leaders one fault moves.
const switchedRegionsMax = 4

// Inject moves the leaders of up to switchedRegionsMax regions, and then PD's leader. It stops at
// the first error.
func (f SwitchLeaders) Inject(s *fault.Scope) (evidence fault.Evidence, err error) {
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

	regions := xslices.Filter(target.RegionsOf(s.Target), func(r target.Region) bool {
		return slices.Contains(serving, r.Leader) && len(successors(r.Leader, r.Voters())) > 0
	})
	for i := range uint64(min(len(regions), switchedRegionsMax)) {
		region := xslices.Nth(regions, f.To+i)
		to := xslices.Nth(successors(region.Leader, region.Voters()), f.To)
		moved, err := switchLeader(s, region, to)
		evidence = evidence.Merge(moved)
		if err != nil {
			return evidence, err
		}
	}

	if leader := target.PDLeader(s.Target); leader != 0 && target.Has[target.PDMembers](s.Target) {
		if candidates := successors(leader, target.PDsOf(s.Target)); len(candidates) > 0 {
			to := xslices.Nth(candidates, f.To)
			if err := s.Capability[target.PDMembers]().TransferPD(s, to); err != nil {
				return evidence, fmt.Errorf("transfer %s's leadership: %w", target.PDName(s.Target), err)
			}
			evidence = evidence.Merge(fault.WithEffect("%s's leadership is moving to %s", target.PDName(s.Target),
				s.Name(to)))
		}
	}
	if evidence.Text == "" {
		s.Skipf("no known leader has a serving follower with the other version")
	}
	return evidence, nil
}

// switchLeader moves a region's leadership to a follower. If the target cannot transfer leadership,
// it stops the leader until any other node has taken over, for at most one election time.
func switchLeader(s *fault.Scope, region target.Region, to world.NodeID) (fault.Evidence, error) {
	if target.Has[target.Transfers](s.Target) {
		return transferLeader(s, region, to)
	}

	if !canLoseStore(s.Target) {
		s.Skipf("cannot stop %s without losing a quorum", s.Name(region.Leader))
	}
	_, err := s.StopGracefully([]world.NodeID{region.Leader})
	evidence := fault.WithoutEffect("%s was restarted, but no other leader was elected meanwhile",
		s.Name(region.Leader))
	fault.WaitUntil(s, target.ElectionOf(s.Target), ServingPoll, func() bool {
		now, _ := target.RegionByID(s.Target, region.ID) // a region that is gone has no leader
		if now.Leader != 0 && now.Leader != region.Leader {
			evidence = fault.WithEffect("%s was restarted, and %s took over", s.Name(region.Leader), s.Name(now.Leader))
		}
		return evidence.TookEffect
	})
	restartErr := s.BringUp(region.Leader)
	return evidence, fault.JoinErrors(err, restartErr)
}

// randomUpgrade returns the upgrade of a random store. Generated schedules use rollout instead.
func randomUpgrade(d *fault.Dice) fault.Fault { return Upgrade{Nodes: d.Store()} }
