package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/harness"
	"ordeal/workloads"
)

// Declared is implemented by an adapter whose operations and views a user has written. CheckSetup
// tries them without faults, along with Transfer and Members, so that no mistake in them is blamed
// on the server.
type Declared interface {
	// DeclaredOperations returns one instance of each generated operation and admin command.
	DeclaredOperations(turn Turn) []Operation
	// DeclaredViews returns the user's part of Views.Views. All stores have all of these views.
	DeclaredViews(ctx context.Context, n *Node) ([]View, error)
	// Exception returns the pattern with which a user excludes a field, and similar ones, from a
	// view.
	Exception(field string) string
}

// checkSamples is the number of times that the check sends each operation to each store.
const checkSamples = 4

// declaredCheck tests the operations and views of a Declared adapter.
type declaredCheck struct {
	*setupCheck
	adapter Declared
	// rejected holds the operations that the server has rejected.
	rejected []Operation
	// unstable lists the fields of views that need an exception, in the order of their discovery.
	unstable []unstableField
}

// checkDeclared performs the steps of a declaredCheck, up to the first error. It omits those whose
// faults are not allowed.
func (c *setupCheck) checkDeclared() error {
	adapter, ok := As[Declared](c.sys.cfg.Adapter)
	if !ok {
		return nil
	}
	d := &declaredCheck{setupCheck: c, adapter: adapter}
	if c.sys.leaders != nil {
		c.sys.leaders.Leader() // waits for a poll, on which operations for the leader depend
	}
	// The operations come first, because they create the state that the views describe.
	steps := []func() error{d.checkOperations, d.checkQuietViews}
	if c.step.Allows(TransferFamily) {
		steps = append(steps, d.checkTransfer)
	}
	if c.step.Allows(killFamily) {
		steps = append(steps, d.checkRestartedViews, d.checkMembers)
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
	election := electionMax(d.sys.cfg.Adapter)
	return retry(max(validMin, validElections*election), election/4, func() error {
		d.sys.Supervise()
		err := withTimeout(commandTimeout, f)
		if aborted := d.sys.Aborted(); aborted != nil {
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
	byName := map[string]outcomes{}
	for _, m := range slices.Repeat(d.sys.stores(), checkSamples) {
		for _, op := range d.adapter.DeclaredOperations(Turn{Node: m.Node, Rand: d.sys.operations.rand, Quiet: true}) {
			if op.Valid {
				if err := d.persist(op.Do); err != nil {
					return fmt.Errorf("operation %v is declared valid, but fails without faults: %w; "+
						"correct it, remove valid, or add `on: leader` if followers refuse it", op, err)
				}
				continue
			}
			o := byName[op.Name]
			switch _, err := d.sys.operations.callOf(m, op).Do(); {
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

	for _, name := range keysOfBoth(byName, nil) {
		// The name is part of each format, so that every operation gets its own warning.
		switch o := byName[name]; {
		case !o.succeeded && o.unknown != nil:
			return fmt.Errorf("operation %s never succeeds without faults: %w; correct its request, ok or rejected",
				name, o.unknown)
		case !o.succeeded:
			d.warn("operation "+name+" is always rejected; check its request, unless that is intended: %v", o.rejection)
		case o.unknown != nil:
			d.warn("operation "+name+" has an unknown outcome without faults, which weakens the checks of views; "+
				"extend ok or rejected, or add `on: leader`: %v", o.unknown)
		}
	}
	return nil
}

// checkTransfer moves the leadership to another store.
func (d *declaredCheck) checkTransfer() error {
	s := d.sys
	transfer, ok := As[Transfer](s.cfg.Adapter)
	stores := s.Stores()
	if !ok || s.leaders == nil || len(stores) == 1 {
		return nil
	}
	err := d.persist(func(ctx context.Context) error {
		from := stores[0].Leader()
		if from == nil {
			return errors.New("no known leader")
		}
		if err := transfer.Transfer(ctx, from, stores[from.ID%len(stores)]); err != nil {
			return err
		}
		return retry(2*electionMax(s.cfg.Adapter), checkRetryInterval, func() error {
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
	s := d.sys
	admitter, ok := As[Admitter](s.cfg.Adapter)
	if !ok || s.cfg.Nodes < replaceMinNodes {
		return nil
	}
	targets := []*machine{s.nodes[0]}
	if s.leaders != nil {
		if leader := s.leaders.Leader(); leader > 1 {
			targets = slices.Insert(targets, 0, s.node(leader))
		}
	}
	for _, m := range targets {
		if err := d.checkReplacement(admitter, m); err != nil {
			return fmt.Errorf("the replacement of %s fails without faults: %w%s",
				m.Name, err, logSuffix(m.likelyCause()))
		}
	}
	_, err := d.compareViews(viewEvent{change: "differs on a new member"})
	return err
}

// checkReplacement replaces one member, and sends each request twice, as a run does after a
// timeout.
func (d *declaredCheck) checkReplacement(admitter Admitter, m *machine) error {
	s := d.sys
	const repeated = "%w; requests are repeated after a timeout, so ok must also match the response to a repetition"
	m.setCause(&m.removal, "member removal")
	if err := d.persist(func(context.Context) error { return s.changeMembers(Members.Remove, m) }); err != nil {
		return err
	}
	removals := m.Removals()
	err := d.persist(func(context.Context) error {
		m.repairMu.Lock()
		defer m.repairMu.Unlock()
		if m.Removals() > removals && !m.removed.Load() {
			return nil // completeReplacements was faster
		}
		return s.replace(m)
	})
	if err != nil {
		return fmt.Errorf(repeated, err)
	}
	if err := d.persist(func(context.Context) error { return s.continueReplacement(admitter, m) }); err != nil {
		return err
	}
	if err := d.persist(func(ctx context.Context) error { return admitter.Admit(ctx, m.Node) }); err != nil {
		return fmt.Errorf(repeated, err)
	}

	err = d.awaitReady()
	if err == nil && d.hasKeys() {
		err = d.persist(func(ctx context.Context) error { return d.checkSameCluster(ctx, m.Node) })
	}
	if err != nil {
		return fmt.Errorf("%w; check that start makes an empty node join the cluster, with ${if $JOINS ...}", err)
	}
	return nil
}

// checkSameCluster returns an error unless n reads a value that was written through another store.
func (d *declaredCheck) checkSameCluster(ctx context.Context, n *Node) error {
	a := d.sys.cfg.Adapter
	other := d.sys.Stores()[n.ID%d.sys.cfg.Nodes]
	key := d.newKey()
	if err := WithClient(ctx, a, other, func(c Client) error { return c.Put(ctx, key, one.Value) }); err != nil {
		return err
	}
	return WithClient(ctx, a, n, func(c Client) error {
		if _, err := awaitValue(ctx, c, key, one); err != nil {
			// The error is not permanent, because n may be catching up.
			return fmt.Errorf("%s does not see a write through %s: %v", n.Name, other.Name, err)
		}
		return nil
	})
}
