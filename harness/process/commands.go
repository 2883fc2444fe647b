package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/world"
)

// commands returns the nemesis capabilities that the adapter's optional interfaces provide.
func (s *System) commands() (parts []any) {
	a := s.cfg.Adapter
	if s.leaders != nil {
		parts = append(parts, leads{s})
		if _, ok := a.(Transfer); ok {
			parts = append(parts, transfers{s})
		}
	}
	if _, ok := a.(Maintenance); ok {
		parts = append(parts, commands{s})
	}
	if _, ok := a.(Members); ok && len(s.stores()) >= renewFrom {
		parts = append(parts, renewals{s})
	}
	if p, ok := a.(Capabilities); ok {
		parts = append(parts, p.Capabilities()...)
	}
	return parts
}

type leads struct{ sys *System }

// Leader implements nemesis.Leaders.
func (s leads) Leader() world.NodeID { return world.NodeID(s.sys.leaders.awaited()) }

type transfers struct{ sys *System }

// TransferLeader implements nemesis.Transfers.
func (s transfers) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	from := s.sys.leaders.current()
	if from == 0 {
		return errors.New("no known leader")
	}
	return within(commandMax, func(ctx context.Context) error {
		return s.sys.cfg.Adapter.(Transfer).Transfer(ctx, s.sys.node(world.NodeID(from)).Node, s.sys.node(to).Node)
	})
}

// commandMax is the timeout for a command to a node.
const commandMax = 10 * time.Second

// within calls f with a deadline.
func within(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return f(ctx)
}

type commands struct{ sys *System }

// AdminCommands implements nemesis.AdminCommands.
func (s commands) AdminCommands() []string { return s.sys.cfg.Adapter.(Maintenance).AdminCommands() }

// adminCommandMax is the timeout for an admin command. It is short because no other fault can start
// or end meanwhile.
const adminCommandMax = 3 * time.Second

// RunAdminCommand implements nemesis.AdminCommands.
func (s commands) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	return within(adminCommandMax, func(ctx context.Context) error {
		return s.sys.cfg.Adapter.(Maintenance).Do(ctx, s.sys.node(n).Node, name)
	})
}

// renewFrom is the minimum cluster size for replacing a member.
const renewFrom = 3

type renewals struct{ sys *System }

// ReplaceMember implements nemesis.Renewals.
func (s renewals) ReplaceMember(_ world.Proc, id world.NodeID) error {
	m, members := s.sys.node(id), s.sys.cfg.Adapter.(Members)
	via := s.sys.other(m)
	if via == nil {
		return errors.New("no other node is serving")
	}
	if err := within(commandMax, func(ctx context.Context) error { return members.Remove(ctx, via.Node, m.Node) }); err != nil {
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
	rejoinMax        = 15 * time.Second
	rejoinAttemptMax = 3 * time.Second
)

// rejoin adds a removed node as a new member and starts it. Each restart retries this until it
// succeeds.
func (s *System) rejoin(m *machine) error {
	err := errors.New("no other node is serving")
	for end := time.Now().Add(rejoinMax); err != nil && time.Now().Before(end); time.Sleep(leadersEvery) {
		if via := s.other(m); via != nil {
			err = within(rejoinAttemptMax, func(ctx context.Context) error { return s.cfg.Adapter.(Members).Add(ctx, via.Node, m.Node) })
		}
	}
	if err != nil {
		return fmt.Errorf("add %s again: %w", m.Name, err)
	}
	m.setRemoved(false)
	return m.start()
}

// other returns a serving store other than m, or nil.
func (s *System) other(m *machine) *machine {
	for _, o := range s.stores() {
		if o != m && o.up() && s.serves(o) == nil {
			return o
		}
	}
	return nil
}
