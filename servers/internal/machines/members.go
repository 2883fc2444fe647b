package machines

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// Members changes the members of a cluster through an adapter that implements servers.Members. It is safe
// for concurrent use.
type Members struct {
	cluster *Cluster
	// removedReplicas is set once a fault has requested the removal or the move of a shard's replica.
	removedReplicas atomic.Bool
}

// CheckMember returns an error that wraps harness.ErrCatchingUp if the node's replacement awaits
// completeReplacements.
func (m *Machine) CheckMember() error {
	if m.member.Leaving.Load() || m.member.Joining.Load() {
		return fmt.Errorf("%w, because the requests that replace %s have failed so far (see its log)",
			harness.ErrCatchingUp, m.Name)
	}
	return nil
}

// completeReplacements retries the unfinished steps of an Admitter's replacements in the
// background, until the end of the run. Other faults therefore overlap with them.
func (c *Members) completeReplacements() {
	admitter, ok := servers.As[servers.Admitter](c.cluster.cfg.Adapter)
	if !ok {
		return
	}
	for _, m := range c.cluster.AllStores() {
		c.cluster.processes.operators.Repeat(func(ctx context.Context) string {
			if !wait.Sleep(ctx, repairInterval) {
				return ""
			}
			if err := c.ContinueReplacement(admitter, m); err != nil {
				m.log.Note("replacement: " + err.Error())
			}
			return ""
		})
	}
}

// ContinueReplacement attempts the next step of the node's replacement, if one is unfinished.
func (c *Members) ContinueReplacement(admitter servers.Admitter, m *Machine) error {
	m.repairMu.Lock()
	defer m.repairMu.Unlock()
	switch {
	case m.lost.Load() || m.CheckMember() == nil:
		return nil // the operator replaces a lost node
	case c.cluster.resizer.isRemoving(m):
		return nil // the node must not join again
	case m.member.Leaving.Load():
		return c.replace(m)
	case !m.IsUp():
		return fmt.Errorf("the new member %s is not running", m.Name)
	}
	err := c.request(m, m, func(ctx context.Context) error { return admitter.Admit(ctx, m.Node) })
	if err != nil {
		return err
	}
	m.member.Joining.Store(false)
	m.log.NoteAction("replacement: admitted as a full member")
	return nil
}

// ReplaceMinNodes is the minimum number of voters for replacing a member.
const ReplaceMinNodes = 3

// memberReplacer replaces members through an adapter that implements servers.Members.
type memberReplacer struct{ cluster *Cluster }

// ReplaceMember implements target.MemberReplacements. After an error, the node's operator
// completes the replacement if the node stops serving, because a request that timed out may still
// take effect.
func (s memberReplacer) ReplaceMember(_ world.Proc, id world.NodeID) error {
	m := s.cluster.node(id)
	m.repairMu.Lock()
	defer m.repairMu.Unlock()

	if err := m.CheckMember(); err != nil {
		return err // a late addition could otherwise follow the removal
	}
	if err := s.cluster.Members.checkReplicasIntact(); err != nil {
		return err
	}
	err := s.cluster.Members.replace(m)
	if err == nil {
		return nil
	}
	if errors.Is(err, workloads.ErrNoEffect) && !m.removed.Load() {
		return err // the node is still an intact member
	}
	s.cluster.processes.markSuspect(m)
	if m.removed.Load() {
		// Removing the leader leaves the cluster without one for a while, so the addition is
		// expected to fail at first.
		m.log.Note(err.Error())
		return nil
	}
	return err
}

// memberChangeTimeout is the timeout for one attempt to add or remove a member.
const memberChangeTimeout = 3 * time.Second

// replace removes a node from the cluster, wipes it, adds it as a new member and starts it. After
// an error, the next call resumes. m.repairMu must be held.
func (c *Members) replace(m *Machine) error {
	if err := c.removeMember(m); err != nil {
		return err
	}

	// The node stays down after the wipe, because m.removed prevents starts until it has rejoined.
	if err := m.whileStopped(m.wipe); err != nil {
		return err
	}
	if err := c.changeMembers(servers.Members.Add, m); err != nil {
		return fmt.Errorf("add %s as a new member: %w", m.Name, err)
	}

	m.undo = nil // the damaged files are gone
	m.attempts = 0
	_, admits := servers.As[servers.Admitter](c.cluster.cfg.Adapter)
	m.member.Joining.Store(admits)
	m.member.Absent.Store(false)
	m.member.Leaving.Store(false)
	m.rejoined()
	return m.Start()
}

// removeMember removes a node from the cluster, unless that has been done. m.repairMu must be held.
func (c *Members) removeMember(m *Machine) error {
	if m.removed.Load() {
		return nil
	}
	c.cluster.state.Replacement.Store(true)
	m.setCause(&m.removal, "member removal")
	c.cluster.rollout.noteRemoval(m)
	if err := c.changeMembers(servers.Members.Remove, m); err != nil {
		_, admits := servers.As[servers.Admitter](c.cluster.cfg.Adapter)
		if admits && !errors.Is(err, workloads.ErrNoEffect) {
			m.member.Leaving.Store(true)
		}
		return fmt.Errorf("remove %s: %w", m.Name, err)
	}
	m.removed.Store(true)
	m.member.Removals.Add(1)
	return nil
}

// changeMembers adds or removes m through another store that is serving.
func (c *Members) changeMembers(
	change func(servers.Members, context.Context, *servers.Node, *servers.Node) error, m *Machine,
) error {
	members, _ := servers.As[servers.Members](c.cluster.cfg.Adapter)
	failure := ErrNoGateway
	for _, gateway := range c.cluster.Stores() {
		if gateway == m || !gateway.IsUp() {
			continue
		}
		if err := gateway.CheckServing(); err != nil {
			failure = fmt.Errorf("%w (%s: %v)", ErrNoGateway, gateway.Name, err)
			continue
		}
		return c.request(gateway, m, func(ctx context.Context) error {
			return change(members, ctx, gateway.Node, m.Node)
		})
	}
	return workloads.NoEffect(failure)
}

// ErrNoGateway is wrapped by the error of a change of a member that could not be requested.
var ErrNoGateway = errors.New("no other node is serving")

// request makes one attempt at a change of member, which the adapter is expected to send to gateway.
func (c *Members) request(gateway, member *Machine, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), memberChangeTimeout)
	defer cancel()
	return c.cluster.Request(ctx, stateMemberChange, rolesOf(gateway, member), call)
}

// Remove makes one attempt to remove a node from the cluster, and leaves its process running. A later
// ReplaceOnce sends the request again.
func (c *Members) Remove(m *Machine) error {
	m.setCause(&m.removal, "member removal")
	return c.changeMembers(servers.Members.Remove, m)
}

// ReplaceOnce makes one attempt to replace a member by an empty one, and resumes an earlier attempt.
// removals is the result of m.Removals before the first attempt.
func (c *Members) ReplaceOnce(m *Machine, removals int) error {
	m.repairMu.Lock()
	defer m.repairMu.Unlock()
	if m.Removals() > removals && !m.removed.Load() {
		return nil // completeReplacements was faster
	}
	return c.replace(m)
}

// Repair repairs a suspect node without waiting for it to fail. It returns nil once the node is no longer
// suspect.
func (c *Members) Repair(m *Machine) error {
	method, err := c.cluster.processes.repair(m)
	if err != nil {
		return err
	}
	m.log.NoteAction("repair: " + method)
	if m.suspect.Load() {
		return fmt.Errorf("%d attempts to replace the member have failed", removalAttemptsMax)
	}
	return nil
}

// A fault that destroys the data of a node relies on the other replicas, and no list of shards shows
// whether a new replica has its data yet. Such faults and the removals of replicas therefore exclude each
// other.

// NoteReplicaRemoval records that a replica of a shard is about to be removed, or returns an error if it
// must not be.
func (s *Cluster) NoteReplicaRemoval() error {
	if len(s.processes.Impaired()) > 0 {
		return workloads.NoEffect(errors.New("a node may lack data, so all other replicas are needed"))
	}
	s.Members.removedReplicas.Store(true)
	return nil
}

// checkReplicasIntact returns an error if a fault may have removed a replica.
func (c *Members) checkReplicasIntact() error {
	if c.removedReplicas.Load() {
		return errors.New("earlier faults have removed replicas, so this node may have the only copy of a shard")
	}
	return nil
}
