package machines

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// A system with Traits.Spares starts with fewer members than it has machines. A machine that is no member
// is absent: it runs no process, has no data, and is invisible to faults, clients and checks. Faults move
// machines between the two states through the adapter's Members.

// present returns the machines that are not absent.
func present(all []*Machine) []*Machine {
	return slices.DeleteFunc(slices.Clone(all), (*Machine).IsAbsent)
}

// resizer implements target.Resizes. Its changes must not overlap.
type resizer struct {
	cluster *Cluster
	// unfinished is the change whose outcome is unknown, or nil.
	unfinished atomic.Pointer[resize]
}

// resize is the addition or the removal of a member.
type resize struct {
	node  *Machine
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
func newResizer(s *Cluster) (*resizer, error) {
	spares := servers.TraitsOf(s.cfg.Adapter).Spares
	_, hasMembers := servers.As[servers.Members](s.cfg.Adapter)
	switch {
	case spares <= 0:
		return nil, nil
	case !hasMembers:
		return nil, errors.New("spare nodes require the operations that add and remove a member: declare both")
	case spares >= s.cfg.Nodes:
		return nil, fmt.Errorf("all %d nodes are spares: set -nodes to more than %d", s.cfg.Nodes, spares)
	}
	for _, m := range s.AllStores()[s.cfg.Nodes-spares:] {
		m.member.Absent.Store(true)
		m.removed.Store(true)
		m.served.Store(true) // a failed start is not its fault
	}
	return &resizer{cluster: s}, nil
}

// Spares implements target.Resizes.
func (r *resizer) Spares() []target.Node {
	return xslices.Select(r.cluster.AllStores(), (*Machine).IsAbsent, asTarget)
}

// StoresMin implements target.Resizes. A cluster never becomes smaller than it was at its start.
func (r *resizer) StoresMin() int {
	return r.cluster.cfg.Nodes - servers.TraitsOf(r.cluster.cfg.Adapter).Spares
}

// Grow implements target.Resizes.
func (r *resizer) Grow(id world.NodeID) error {
	return r.perform(&resize{node: r.cluster.node(id), joins: true})
}

// Shrink implements target.Resizes.
func (r *resizer) Shrink(id world.NodeID) error {
	if err := r.cluster.Members.checkReplicasIntact(); err != nil {
		return err
	}
	return r.perform(&resize{node: r.cluster.node(id)})
}

// FinishResize implements target.Resizes.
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
		err = r.cluster.Members.replace(m) // an absent node counts as removed, so this only adds it
	} else {
		err = r.dismiss(m)
	}
	switch {
	case err == nil:
		r.unfinished.Store(nil)
		m.log.NoteAction("completed " + c.String())
	case !errors.Is(err, workloads.ErrNoEffect):
		r.unfinished.Store(c)
	}
	return err
}

// dismiss removes a member, and makes its machine absent. m.repairMu must be held.
func (r *resizer) dismiss(m *Machine) error {
	if err := r.cluster.Members.removeMember(m); err != nil {
		return err
	}
	m.member.Leaving.Store(false)
	m.member.Joining.Store(false)
	m.member.Absent.Store(true)
	return m.whileStopped(m.wipe)
}

// isChanging reports whether a change of the node is unfinished. r may be nil.
func (r *resizer) isChanging(m *Machine) bool {
	if r == nil {
		return false
	}
	c := r.unfinished.Load()
	return c != nil && c.node == m
}

// isRemoving reports whether the removal of the node is unfinished. r may be nil.
func (r *resizer) isRemoving(m *Machine) bool {
	if r == nil {
		return false
	}
	c := r.unfinished.Load()
	return c != nil && c.node == m && !c.joins
}

// CompleteResize returns the check that completes an unfinished resize once the faults have ended, if
// the system has spares. If it cannot, the run ends, because it is unknown which nodes should serve.
func (c *Members) CompleteResize(run *harness.Handle) harness.Phase {
	r := c.cluster.resizer
	if r == nil {
		return nil
	}
	finish := func(world.Proc) error {
		return wait.Retry(r.cluster.params.RecoveryLimit, repairInterval, func() error {
			_, err := r.FinishResize()
			return err
		})
	}
	return harness.Phase{harness.Check{Name: "completion of the resize", Run: func() error {
		err := run.Await("resize", StepTimeout, finish)
		if err != nil {
			run.End()
		}
		return err
	}}}
}

// AddSpares adds all spare nodes, and waits until they serve. It is for the check of the setup, which thus
// tests them too.
func (c *Members) AddSpares() error {
	r := c.cluster.resizer
	if r == nil {
		return nil
	}
	for _, spare := range r.Spares() {
		m := r.cluster.node(spare.ID)
		err := wait.Retry(r.cluster.params.RecoveryLimit, repairInterval, func() error {
			if m.IsAbsent() {
				if err := r.Grow(spare.ID); err != nil {
					return err
				}
			}
			return m.CheckServing()
		})
		if err != nil {
			return fmt.Errorf("the spare node %s cannot join without faults: %w%s",
				m.Name, err, m.QuoteCause())
		}
	}
	return nil
}
