package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/world"
)

// adapterCapabilities returns the nemesis capabilities that the adapter's optional interfaces provide.
func (s *System) adapterCapabilities() (parts []any) {
	a := s.cfg.Adapter
	if s.leaders != nil {
		parts = append(parts, leaderFinder{s})
		if t, ok := As[Transfer](a); ok {
			parts = append(parts, leaderTransferer{s, t})
		}
	}
	if m, ok := As[Maintenance](a); ok {
		parts = append(parts, adminCommander{s, m})
	}
	if _, ok := a.(Members); ok && len(s.stores()) >= replaceMinNodes {
		parts = append(parts, memberReplacer{s})
	}
	if p, ok := a.(Capabilities); ok {
		parts = append(parts, p.Capabilities()...)
	}
	return parts
}

type leaderFinder struct{ sys *System }

// Leader implements nemesis.Leaders.
func (s leaderFinder) Leader() world.NodeID { return world.NodeID(s.sys.leaders.await()) }

type leaderTransferer struct {
	sys     *System
	adapter Transfer
}

// TransferLeader implements nemesis.Transfers.
func (s leaderTransferer) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	from := s.sys.leaders.current()
	if from == 0 {
		return errors.New("no known leader")
	}
	return withTimeout(commandTimeout, func(ctx context.Context) error {
		return s.adapter.Transfer(ctx, s.sys.node(world.NodeID(from)).Node, s.sys.node(to).Node)
	})
}

// commandTimeout is the timeout for a command to a node.
const commandTimeout = 10 * time.Second

// withTimeout calls f with a deadline.
func withTimeout(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return f(ctx)
}

type adminCommander struct {
	sys     *System
	adapter Maintenance
}

// AdminCommands implements nemesis.AdminCommands.
func (s adminCommander) AdminCommands() []string {
	return s.adapter.AdminCommands()
}

// adminCommandTimeout is the timeout for an admin command. It is short because no other fault can start
// or end meanwhile.
const adminCommandTimeout = 3 * time.Second

// RunAdminCommand implements nemesis.AdminCommands.
func (s adminCommander) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	return withTimeout(adminCommandTimeout, func(ctx context.Context) error {
		return s.adapter.Do(ctx, s.sys.node(n).Node, name)
	})
}

// replaceMinNodes is the minimum cluster size for replacing a member.
const replaceMinNodes = 3

type memberReplacer struct{ sys *System }

// ReplaceMember implements nemesis.MemberReplacements.
func (s memberReplacer) ReplaceMember(_ world.Proc, id world.NodeID) error {
	m, members := s.sys.node(id), s.sys.cfg.Adapter.(Members)
	via := s.sys.otherServingStore(m)
	if via == nil {
		return errors.New("no other node is serving")
	}
	if err := withTimeout(commandTimeout, func(ctx context.Context) error { return members.Remove(ctx, via.Node, m.Node) }); err != nil {
		return fmt.Errorf("remove %s: %w", m.Name, err)
	}
	if err := m.kill(); err != nil {
		return err
	}
	m.setRemoved(true)
	if err := m.wipe(); err != nil {
		return err
	}
	return s.sys.rejoin(m)
}

// Timeouts for adding a member, in total and per attempt. Removing the leader leaves the cluster
// without one for a while.
const (
	rejoinTimeout        = 15 * time.Second
	rejoinAttemptTimeout = 3 * time.Second
)

// rejoin adds a removed node as a new member and starts it. Each restart retries this until it
// succeeds.
func (s *System) rejoin(m *machine) error {
	err := errors.New("no other node is serving")
	for end := time.Now().Add(rejoinTimeout); err != nil && time.Now().Before(end); time.Sleep(leaderPollInterval) {
		if via := s.otherServingStore(m); via != nil {
			err = withTimeout(rejoinAttemptTimeout, func(ctx context.Context) error { return s.cfg.Adapter.(Members).Add(ctx, via.Node, m.Node) })
		}
	}
	if err != nil {
		return fmt.Errorf("add %s again: %w", m.Name, err)
	}
	m.setRemoved(false)
	return m.start()
}

// otherServingStore returns a serving store other than m, or nil.
func (s *System) otherServingStore(m *machine) *machine {
	for _, o := range s.stores() {
		if o != m && o.isUp() && s.checkServing(o) == nil {
			return o
		}
	}
	return nil
}
