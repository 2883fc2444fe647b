package harness

import (
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// clientControl implements target.Clients.
type clientControl struct {
	injector *injector
	// canHold is false in a step, whose faults must not suspend the clients.
	canHold bool
}

// ClientCount implements target.Clients.
func (c clientControl) ClientCount() int { return c.injector.record.cfg.Clients }

// Holders implements target.Clients. A holder has recorded its release in advance.
func (c clientControl) Holders() (clients []int) {
	c.injector.env.Locked(func() {
		for _, t := range c.injector.record.traffic {
			for client, recorder := range t.recs {
				last := recorder.Since(max(0, recorder.Len()-1))
				if len(last) > 0 && last[0].Kind == checker.Release && last[0].Return == checker.Never {
					clients = append(clients, client)
				}
			}
		}
	})
	return xslices.SortedSet(clients)
}

// Attract implements target.Clients.
func (c clientControl) Attract(change target.Change) {
	if load := c.injector.clients.targeted; load != nil {
		load.aimAt(change)
	}
	if t := c.injector.clients.transitions; t != nil {
		t.env.Locked(func() { t.Disturbed(t.env.Now(), 0 /* backlog */) })
	}
}

// Visit implements target.Clients.
func (c clientControl) Visit(visit target.Visit) (leave func()) {
	load := c.injector.clients.targeted
	if load == nil {
		return func() {}
	}
	scope := scopeOf(visit.Change)
	scope.Patient = visit.Patient
	return load.attention.Visit(load.env.Now(), scope, visit.Pause, visit.ReadOnly)
}

// CanHold implements target.Clients.
func (c clientControl) CanHold() bool { return c.canHold }

// Hold implements target.Clients.
func (c clientControl) Hold(node world.NodeID) {
	c.holdCalls(node)
	stores := target.NodesOf(c.injector.env.target, target.RoleStore)
	index := slices.Index(stores, node)
	c.injector.env.Locked(func() {
		c.injector.clients.hold.Begin(func(client int) bool { return nodeOfClient(client, len(stores)) == index })
		c.injector.clients.burst.Begin(c.injector.env.Now()) // the fault needs requests in flight
		if t := c.injector.clients.transitions; t != nil {
			t.wake()
		}
	})
}

// Follow implements target.Clients.
func (c clientControl) Follow() {
	c.injector.env.Locked(func() { c.injector.clients.hold.Follow(c.injector.env.Now()) })
}

// Release implements target.Clients.
func (c clientControl) Release() (reads uint64) {
	c.holdCalls(0)
	c.injector.env.Locked(func() { reads = c.injector.clients.hold.End() })
	return reads
}

// holdCalls applies the hold to the calls of the system's steps.
func (c clientControl) holdCalls(node world.NodeID) {
	if c.injector.holdCalls != nil {
		c.injector.holdCalls(node)
	}
}
