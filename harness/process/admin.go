package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/workloads"
	"ordeal/world"
)

// adapterCapabilities returns the nemesis capabilities that the adapter's optional interfaces
// provide.
func (s *System) adapterCapabilities() (parts []any) {
	a := s.cfg.Adapter
	parts = s.coordinatorCapabilities()
	if s.shards != nil {
		parts = append(parts, s.shards.capabilities()...)
	} else if s.leaders != nil {
		parts = append(parts, s.leaders)
		if t, ok := As[Transfer](a); ok {
			parts = append(parts, leaderTransferer{sys: s, adapter: t})
		}
	}
	if s.resizer != nil {
		parts = append(parts, s.resizer)
	}
	if m, ok := As[Maintenance](a); ok {
		parts = append(parts, adminCommander{sys: s, Maintenance: m})
	}
	if _, ok := As[Members](a); ok && len(s.stores()) >= replaceMinNodes {
		parts = append(parts, memberReplacer{sys: s})
	}
	return parts
}

// leaderTransferer provides leader transfers through an adapter. It requires a LeaderReporter too,
// which identifies the source of the transfer.
type leaderTransferer struct {
	sys     *System
	adapter Transfer
}

// TransferLeader implements nemesis.Transfers.
func (s leaderTransferer) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	from := s.sys.leaders.current.Load()
	if from == 0 {
		return errors.New("no known leader")
	}
	// A fault may aim at either end of the transfer.
	ends := []world.NodeID{world.NodeID(from), to}
	s.sys.states.observe(s.sys.node(ends[rand.IntN(len(ends))]), stateTransfer, "" /* kind */)
	timeout := electionMax(s.sys.cfg.Adapter) // a transfer is an election
	return withTimeout(timeout, func(ctx context.Context) error {
		return s.adapter.Transfer(ctx, s.sys.node(world.NodeID(from)).Node, s.sys.node(to).Node)
	})
}

// commandTimeout is the timeout for a command to a node.
const commandTimeout = 10 * time.Second

// adminCommander runs an adapter's admin commands, either immediately or at an event of the server
// (see targeted_commands.go).
type adminCommander struct {
	sys *System
	Maintenance
}

// adminCommandTimeout is the timeout for an admin command. It is short because the fault phase
// cannot end meanwhile.
const adminCommandTimeout = 3 * time.Second

// RunAdminCommand implements nemesis.AdminCommands.
func (s adminCommander) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	return s.sys.node(n).runAdminCommand(context.Background(), s, name)
}

// replaceMinNodes is the minimum cluster size for replacing a member.
const replaceMinNodes = 3

// memberReplacer replaces members through an adapter that implements Members.
type memberReplacer struct{ sys *System }

// ReplaceMember implements nemesis.MemberReplacements. After an error, the node's operator
// completes the replacement if the node stops serving, because a request that timed out may still
// take effect.
func (s memberReplacer) ReplaceMember(_ world.Proc, id world.NodeID) error {
	m := s.sys.node(id)
	m.repairMu.Lock()
	defer m.repairMu.Unlock()

	if err := m.checkMember(); err != nil {
		return err // a late addition could otherwise follow the removal
	}
	if err := s.sys.shards.checkReplicasIntact(); err != nil {
		return err
	}
	err := s.sys.replace(m)
	if err == nil {
		return nil
	}
	if errors.Is(err, workloads.ErrNoEffect) && !m.removed.Load() {
		return err // the node is still an intact member
	}
	s.sys.data.watch(m)
	if m.removed.Load() {
		// Removing the leader leaves the cluster without one for a while, so the addition is
		// expected to fail at first.
		m.log.note(err.Error())
		return nil
	}
	return err
}

// memberChangeTimeout is the timeout for one attempt to add or remove a member.
const memberChangeTimeout = 3 * time.Second

// replace removes a node from the cluster, wipes it, adds it as a new member and starts it. After
// an error, the next call resumes. m.repairMu must be held.
func (s *System) replace(m *machine) error {
	if err := s.removeMember(m); err != nil {
		return err
	}

	// The node stays down after the wipe, because m.removed prevents starts until it has rejoined.
	if err := m.whileStopped(m.wipe); err != nil {
		return err
	}
	if err := s.changeMembers(Members.Add, m); err != nil {
		return fmt.Errorf("add %s as a new member: %w", m.Name, err)
	}

	m.undo = nil // the damaged files are gone
	m.attempts = 0
	_, admits := As[Admitter](s.cfg.Adapter)
	m.member.joining.Store(admits)
	m.member.absent.Store(false)
	m.member.leaving.Store(false)
	m.rejoined()
	return m.start()
}

// removeMember removes a node from the cluster, unless that has been done. m.repairMu must be held.
func (s *System) removeMember(m *machine) error {
	if m.removed.Load() {
		return nil
	}
	m.replaced.Store(true)
	m.setCause(&m.removal, "member removal")
	s.rollout.noteRemoval(m)
	if err := s.changeMembers(Members.Remove, m); err != nil {
		if _, admits := As[Admitter](s.cfg.Adapter); admits && !errors.Is(err, workloads.ErrNoEffect) {
			m.member.leaving.Store(true)
		}
		return fmt.Errorf("remove %s: %w", m.Name, err)
	}
	m.removed.Store(true)
	m.member.removals.Add(1)
	return nil
}

// changeMembers adds or removes m through another store that is serving.
func (s *System) changeMembers(change func(Members, context.Context, *Node, *Node) error, m *machine) error {
	members, _ := As[Members](s.cfg.Adapter)
	for _, gateway := range s.stores() {
		if gateway != m && gateway.isUp() && s.checkServing(gateway) == nil {
			s.states.observe(gateway, stateMemberChange, "" /* kind */)
			return withTimeout(memberChangeTimeout, func(ctx context.Context) error {
				return change(members, ctx, gateway.Node, m.Node)
			})
		}
	}
	return workloads.NoEffect(errors.New("no other node is serving"))
}
