package shards

import (
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/world"
)

// jointMembers provides the roles AddLearner, ChangeVoters and LeaveJoint.
type jointMembers struct{ members shardMembers }

// ChangePeers implements target.JointMembers. Only a sole change can add or remove a replica.
func (j jointMembers) ChangePeers(p world.Proc, region uint64, changes []target.PeerChange, explicitLeave bool) error {
	t := j.members.changer
	shard, err := t.shardOf(region)
	if err != nil {
		return err
	}
	c := servers.ShardChange{Role: servers.ChangeVoters, ExplicitLeave: explicitLeave}
	for _, change := range changes {
		n := t.node(change.Store)
		addsOrRemoves := change.Kind == target.Drop || !hasReplica(shard, n)
		switch {
		case addsOrRemoves && len(changes) == 1:
			return j.addOrRemove(p, region, change)
		case addsOrRemoves:
			return fmt.Errorf("%v on %s: a joint change can only promote and demote the replicas on %s",
				change.Kind, n.Name, replicaNames(shard))
		case change.Kind == target.MakeVoter:
			c.Promote = append(c.Promote, n)
		default:
			c.Demote = append(c.Demote, n)
		}
	}
	if hasChangedVoters(c, shard) {
		return nil // by an earlier attempt, or by the system itself
	}
	if explicitLeave {
		t.mu.Lock()
		t.records[shard.ID].mayStayJoint = true
		t.mu.Unlock()
	}
	return t.change(p, region, c)
}

// addOrRemove removes a replica, or adds one on a store that has none.
func (j jointMembers) addOrRemove(p world.Proc, region uint64, change target.PeerChange) error {
	switch change.Kind {
	case target.Drop:
		return j.members.RemovePeer(p, region, change.Store)
	case target.MakeVoter:
		return j.members.AddPeer(p, region, change.Store)
	}
	t := j.members.changer
	c := servers.ShardChange{Role: servers.AddLearner, To: t.node(change.Store)}
	return t.change(p, region, c)
}

// hasChangedVoters reports whether a shard shows the result of c, or the joint configuration that leads to
// that result.
func hasChangedVoters(c servers.ShardChange, now servers.Shard) bool {
	keepsVote := func(n *servers.Node) bool { return hasNode(votersOf(now), n) && !hasNode(now.Demoting, n) }
	lacksVote := func(n *servers.Node) bool { return !keepsVote(n) }
	return !slices.ContainsFunc(c.Promote, lacksVote) && !slices.ContainsFunc(c.Demote, keepsVote)
}

// LeaveJoint implements target.JointMembers. The list decides the result, because a system refuses the
// request if the shard has just left the configuration by itself.
func (j jointMembers) LeaveJoint(p world.Proc, region uint64) error {
	t := j.members.changer
	shard, err := t.shardOf(region)
	if err != nil {
		return err
	}
	err = t.requestLeave(shard)
	switch {
	case t.await(p, shard.ID, func(now servers.Shard) bool { return !isJoint(now) }):
		return nil
	case err != nil:
		return err
	}
	return t.errNotListed()
}

// requestLeave sends one request with the role LeaveJoint. It does not reserve the shard, which an
// interrupted move may hold until the repair.
func (t *changer) requestLeave(s servers.Shard) error {
	c := servers.ShardChange{Role: servers.LeaveJoint, Shard: s}
	t.chooseKey(&c, 0 /* pick */)
	return t.request(c)
}

// leaveLateJoints ends the explicit joint configurations that the list did not show yet when the faults
// were healed. A failure is noted in the log of a replica.
func (t *changer) leaveLateJoints() {
	t.mu.Lock()
	late := xslices.Filter(t.current, t.awaitsLeave)
	t.mu.Unlock()
	for _, s := range late {
		if err := t.requestLeave(s); err != nil {
			s.Replicas[0].Note(fmt.Sprintf("leave the joint configuration of shard %s: %v", s.ID, err))
		}
	}
}

// awaitsLeave reports whether a shard is in a joint configuration that it need not leave by itself. t.mu
// must be held.
func (t *Tracker) awaitsLeave(s servers.Shard) bool {
	return isJoint(s) && t.records[s.ID].mayStayJoint
}
