package nemesis

import (
	"fmt"
	"slices"

	"ordeal/nemesis/target"
	"ordeal/world"
)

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
	serving := filter(slices.Concat(newNodes, oldNodes), func(n world.NodeID) bool { return t.Up(n) && u.Serves(p, n) })
	// successors returns the serving candidates whose version differs from that of the leader.
	successors := func(leader world.NodeID, candidates []world.NodeID) []world.NodeID {
		return filter(candidates, func(n world.NodeID) bool {
			differs := slices.Contains(newNodes, n) != slices.Contains(newNodes, leader)
			return differs && slices.Contains(serving, n)
		})
	}

	regions := filter(regionsOf(t), func(r target.Region) bool {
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
