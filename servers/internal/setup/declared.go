package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// checkSamples is the number of times that the check sends each operation to each store.
const checkSamples = 4

// declaredCheck tests the operations and views of a Declared adapter.
type declaredCheck struct {
	*Check
	adapter servers.Declared
	// rejected holds the operations that the server has rejected.
	rejected []servers.Operation
	// unstable lists the fields of views that need an exception, in the order of their discovery.
	unstable []unstableField
}

// checkDeclared performs the steps of a declaredCheck, up to the first error. It omits those whose
// faults are not allowed.
func (c *Check) checkDeclared() error {
	adapter, ok := servers.As[servers.Declared](c.params.Adapter)
	if !ok {
		return nil
	}
	d := &declaredCheck{Check: c, adapter: adapter}
	c.cluster.AwaitLeader() // operations for the leader depend on a poll
	// The operations come first, because they create the state that the views describe.
	steps := []func() error{d.checkOperations, d.checkQuietViews}
	if c.step.Allows(servers.TransferVariant) {
		steps = append(steps, d.checkTransfer)
	}
	if c.step.Allows(machines.KillVariant) {
		steps = append(steps, d.checkRestartedViews)
	}
	if c.step.Allows(servers.ReplaceVariant) {
		steps = append(steps, d.checkMembers)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return cmp.Or(d.unstableError(), err)
		}
	}
	return d.unstableError()
}

// persist retries f for as long as the runs would retry a valid operation.
func (d *declaredCheck) persist(f func(context.Context) error) error {
	return wait.Retry(d.suite.ValidLimit(), d.params.Election/4, func() error {
		d.cluster.Supervisor.Supervise()
		err := wait.WithTimeout(machines.CommandTimeout, f)
		if aborted := d.cluster.Aborted(); aborted != nil {
			return harness.Permanent(aborted)
		}
		return err
	})
}

// outcomes summarizes the attempts at one kind of operation.
type outcomes struct {
	// succeeded is set if any attempt has succeeded.
	succeeded bool
	// rejection is the first rejection, or nil.
	rejection error
	// unknown is the first other error, or nil.
	unknown error
}

// checkOperations sends each operation to each store, with several choices of parameters.
func (d *declaredCheck) checkOperations() error {
	var sent []string
	byName := map[string]outcomes{}
	for _, m := range slices.Repeat(d.cluster.Stores(), checkSamples) {
		for _, op := range d.adapter.DeclaredOperations(d.suite.QuietTurn(m)) {
			if !slices.Contains(sent, op.Name) {
				sent = append(sent, op.Name)
				d.recordIfAdminCommand(op.Name)
			}
			if op.Valid {
				if err := d.persist(op.Do); err != nil {
					return fmt.Errorf("operation %v is declared valid, but fails without faults: %w; "+
						"correct it, remove valid, or add `on: leader` if followers refuse it", op, err)
				}
				continue
			}
			o := byName[op.Name]
			switch err := d.suite.Perform(m, op); {
			case err == nil:
				o.succeeded = true
			case errors.Is(err, workloads.ErrNoEffect):
				o.rejection = cmp.Or(o.rejection, err)
				d.rejected = append(d.rejected, op)
			default:
				o.unknown = cmp.Or(o.unknown, err)
			}
			byName[op.Name] = o
		}
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		// The name is part of each format, so that every operation gets its own warning.
		switch o := byName[name]; {
		case !o.succeeded && o.unknown != nil:
			return fmt.Errorf("operation %s never succeeds without faults: %w; correct its request, ok or rejected",
				name, o.unknown)
		case !o.succeeded:
			d.addFailingCall("operation %s is always rejected; check its request: %v", name, o.rejection)
		case o.unknown != nil:
			d.warn("operation "+name+" has an unknown outcome without faults, which weakens the checks of views; "+
				"extend ok or rejected, or add `on: leader`: %v", o.unknown)
		}
	}
	return nil
}

// adminVariant is the variant of the faults that run admin commands.
const adminVariant = "admin/command"

// recordIfAdminCommand records an operation that runs send only as a fault. A failure of the check may
// depend on it, and the search for that failure must then have such faults.
func (d *declaredCheck) recordIfAdminCommand(name string) {
	admin, ok := servers.As[servers.Maintenance](d.params.Adapter)
	if ok && slices.Contains(admin.AdminCommands(), name) {
		d.step.Record(world.FaultRecord{Variant: adminVariant, Description: "runs the admin command " + name})
	}
}

// checkTransfer moves the leadership to another voter.
func (d *declaredCheck) checkTransfer() error {
	transfer, ok := servers.As[servers.Transfer](d.params.Adapter)
	voters := machines.NodesOf(d.cluster.Voters())
	_, hasLeader := servers.As[servers.LeaderReporter](d.params.Adapter)
	if !ok || !hasLeader || len(voters) == 1 {
		return nil
	}
	d.step.Record(world.FaultRecord{Variant: servers.TransferVariant, Description: "transfers the leadership"})
	err := d.persist(func(ctx context.Context) error {
		from := voters[0].Leader()
		if from == nil {
			return errors.New("no known leader")
		}
		to := voters[(slices.Index(voters, from)+1)%len(voters)]
		if err := transfer.Transfer(ctx, from, to); err != nil {
			return err
		}
		return wait.Retry(2*d.params.Election, checkRetryInterval, func() error {
			if leader := from.Leader(); leader == nil || leader == from {
				return errors.New("its request succeeds, but no other node becomes the leader")
			}
			return nil
		})
	})
	if err != nil {
		return fmt.Errorf("the leader transfer fails without faults: %w", err)
	}
	return nil
}

// checkMembers replaces the two stores that often need special treatment: the leader, and the store
// that has founded the cluster.
func (d *declaredCheck) checkMembers() error {
	admitter, ok := servers.As[servers.Admitter](d.params.Adapter)
	if !ok || len(d.cluster.Voters()) < machines.ReplaceMinNodes {
		return nil
	}
	targets := []*machines.Machine{d.cluster.Machines()[0]}
	if leader := d.cluster.AwaitLeader(); leader > 1 {
		targets = slices.Insert(targets, 0, d.cluster.Machines()[leader-1])
	}
	for _, m := range targets {
		ids := []world.NodeID{world.NodeID(m.ID)}
		text := "removes " + m.Name + ", wipes its data, and adds it as a new member"
		d.step.RecordStop(world.FaultRecord{Variant: servers.ReplaceVariant, Description: text, Nodes: ids}, ids...)
		if err := d.checkReplacement(admitter, m); err != nil {
			return fmt.Errorf("the replacement of %s fails without faults: %w%s",
				m.Name, err, m.QuoteCause())
		}
	}
	_, err := d.compareViews(viewEvent{change: "differs on a new member"})
	return err
}

// checkReplacement replaces one member, and sends each request twice, as a run does after a
// timeout.
func (d *declaredCheck) checkReplacement(admitter servers.Admitter, m *machines.Machine) error {
	const repeated = "%w; requests are repeated after a timeout, so ok must also match the response to a repetition"
	if err := d.persist(func(context.Context) error { return d.cluster.Members.Remove(m) }); err != nil {
		return err
	}
	removals := m.Removals()
	err := d.persist(func(context.Context) error { return d.cluster.Members.ReplaceOnce(m, removals) })
	if errors.Is(err, machines.ErrNoGateway) {
		return fmt.Errorf("its removal was acknowledged, but then: %w", err)
	} else if err != nil {
		return fmt.Errorf(repeated, err)
	}
	err = d.persist(func(context.Context) error { return d.cluster.Members.ContinueReplacement(admitter, m) })
	if err != nil {
		return err
	}
	if err := d.persist(func(ctx context.Context) error { return admitter.Admit(ctx, m.Node) }); err != nil {
		return fmt.Errorf(repeated, err)
	}

	const notJoined = "%w; check that start makes an empty node join the cluster, with ${if $JOINS ...}"
	if err := d.awaitReady(); err != nil {
		return fmt.Errorf(notJoined, err)
	}
	if !d.hasKeys() {
		return nil
	}
	if err := d.persist(func(ctx context.Context) error { return d.checkSameCluster(ctx, m.Node) }); err != nil {
		return fmt.Errorf(notJoined, err)
	}
	return nil
}

// checkSameCluster returns an error unless n reads a value that was written through another voter.
func (d *declaredCheck) checkSameCluster(ctx context.Context, n *servers.Node) error {
	voters := machines.NodesOf(d.cluster.Voters())
	other := voters[(slices.Index(voters, n)+1)%len(voters)]
	key := d.newKey()
	if err := d.putThrough(ctx, other, key); err != nil {
		return err
	}
	return servers.WithClient(ctx, d.params.Adapter, n, func(c servers.Client) error {
		if _, err := awaitValue(ctx, c, key, one); err != nil {
			// The error is not permanent, because n may be catching up.
			return fmt.Errorf("%s does not see a write through %s: %v", n.Name, other.Name, err)
		}
		return nil
	})
}
