package process

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// A system with Traits.Spares starts with fewer members than it has machines. A machine that is no member
// is absent: it runs no process, has no data, and is invisible to faults, clients and checks. Faults move
// machines between the two states through the adapter's Members.

// Members returns the stores that belong to the cluster, and n itself if it is a store. These are all of
// Stores, unless the system has Traits.Spares.
func (n *Node) Members() []*Node {
	return slices.DeleteFunc(n.Stores(), func(other *Node) bool { return other.ID != n.ID && other.isAbsent() })
}

// isAbsent reports whether the node is a store that has not joined the cluster, or has left it.
func (n *Node) isAbsent() bool { return n.member != nil && n.member.absent.Load() }

// present returns the machines that are not absent.
func present(all []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(all), (*machine).isAbsent)
}

// foundersOf returns the number of stores with which a cluster of the given size starts.
func foundersOf(a Adapter, nodes int) int { return nodes - TraitsOf(a).Spares }

// resizer implements nemesis.Resizes. Its changes must not overlap.
type resizer struct {
	sys *System
	// unfinished is the change whose outcome is unknown, or nil.
	unfinished atomic.Pointer[resize]
}

// resize is the addition or the removal of a member.
type resize struct {
	node  *machine
	joins bool
}

// String describes the change.
func (c resize) String() string {
	if c.joins {
		return "the addition of " + c.node.Name
	}
	return "the removal of " + c.node.Name
}

// newResizer makes the spare stores of a system absent. They must not have started. The result is nil if
// there are none.
func newResizer(s *System) (*resizer, error) {
	spares := TraitsOf(s.cfg.Adapter).Spares
	_, hasMembers := As[Members](s.cfg.Adapter)
	switch {
	case spares <= 0:
		return nil, nil
	case !hasMembers:
		return nil, errors.New("spare nodes require the operations that add and remove a member: declare both")
	case spares >= s.cfg.Nodes:
		return nil, fmt.Errorf("all %d nodes are spares: set -nodes to more than %d", s.cfg.Nodes, spares)
	}
	for _, m := range s.allStores()[s.cfg.Nodes-spares:] {
		m.member.absent.Store(true)
		m.removed.Store(true)
		m.served.Store(true) // a failed start is not its fault
	}
	return &resizer{sys: s}, nil
}

// Spares implements nemesis.Resizes.
func (r *resizer) Spares() []nemesis.Node {
	return xslices.Select(r.sys.allStores(), (*machine).isAbsent, (*machine).asTarget)
}

// StoresMin implements nemesis.Resizes. A cluster never becomes smaller than it was at its start.
func (r *resizer) StoresMin() int { return foundersOf(r.sys.cfg.Adapter, r.sys.cfg.Nodes) }

// Grow implements nemesis.Resizes.
func (r *resizer) Grow(id world.NodeID) error {
	return r.perform(&resize{node: r.sys.node(id), joins: true})
}

// Shrink implements nemesis.Resizes.
func (r *resizer) Shrink(id world.NodeID) error {
	if err := r.sys.shards.checkReplicasIntact(); err != nil {
		return err
	}
	return r.perform(&resize{node: r.sys.node(id)})
}

// FinishResize implements nemesis.Resizes.
func (r *resizer) FinishResize() (change string, err error) {
	c := r.unfinished.Load()
	if c == nil {
		return "", nil
	}
	return c.String(), r.perform(c)
}

// perform makes one attempt at a change. The change stays unfinished after an error, unless no attempt can
// have taken effect.
func (r *resizer) perform(c *resize) (err error) {
	m := c.node
	m.repairMu.Lock()
	defer m.repairMu.Unlock()
	if c.joins {
		err = r.sys.replace(m) // an absent node counts as removed, so this only adds it
	} else {
		err = r.dismiss(m)
	}
	switch {
	case err == nil:
		r.unfinished.Store(nil)
		m.log.noteAction("completed " + c.String())
	case !errors.Is(err, workloads.ErrNoEffect):
		r.unfinished.Store(c)
	}
	return err
}

// dismiss removes a member, and makes its machine absent. m.repairMu must be held.
func (r *resizer) dismiss(m *machine) error {
	if err := r.sys.removeMember(m); err != nil {
		return err
	}
	m.member.leaving.Store(false)
	m.member.joining.Store(false)
	m.member.absent.Store(true)
	return m.whileStopped(m.wipe)
}

// isChanging reports whether a change of the node is unfinished. r may be nil.
func (r *resizer) isChanging(m *machine) bool {
	if r == nil {
		return false
	}
	c := r.unfinished.Load()
	return c != nil && c.node == m
}

// isRemoving reports whether the removal of the node is unfinished. r may be nil.
func (r *resizer) isRemoving(m *machine) bool {
	if r == nil {
		return false
	}
	c := r.unfinished.Load()
	return c != nil && c.node == m && !c.joins
}

// check returns the check that completes an unfinished change once the faults have ended. If it cannot,
// the run ends, because it is unknown which nodes should serve.
func (r *resizer) check(run *harness.Handle) harness.Check {
	finish := func(world.Proc) error {
		return retry(r.sys.recoveryLimit, repairInterval, func() error {
			_, err := r.FinishResize()
			return err
		})
	}
	return harness.Check{Name: "completion of the resize", At: harness.Healed, Run: func() error {
		err := run.Await("resize", quietTimeout, finish)
		if err != nil {
			run.End()
		}
		return err
	}}
}

// addSpares adds all spare nodes, and waits until they serve. It is for the check of the setup, which thus
// tests them too. r may be nil.
func (r *resizer) addSpares() error {
	if r == nil {
		return nil
	}
	for _, spare := range r.Spares() {
		m := r.sys.node(spare.ID)
		err := retry(r.sys.recoveryLimit, repairInterval, func() error {
			if m.isAbsent() {
				if err := r.Grow(spare.ID); err != nil {
					return err
				}
			}
			return r.sys.checkServing(m)
		})
		if err != nil {
			return fmt.Errorf("the spare node %s cannot join without faults: %w%s", m.Name, err, logSuffix(m.likelyCause()))
		}
	}
	return nil
}
