package sim

import (
	"time"

	"ordeal/nemesis"
	"ordeal/world"
)

// A membership change command takes a while to reach the leader. Until then, no store knows of the
// command, and a fault that damages a disk would wrongly assume that the region keeps its current
// replicas. The cluster therefore tracks the nemesis's in-flight commands.

// confChangeGracePeriod is how long a command that appears to have failed still counts as in flight, because
// one of its messages may be delayed.
const confChangeGracePeriod = 2 * time.Second

// trackConfChange runs a membership change command and tracks it while it is in flight.
func (c *Sim) trackConfChange(p world.Proc, region uint64, command func() error) error {
	c.changesInFlight[region]++
	err := command()
	c.changesInFlight[region]--
	if err != nil {
		c.changesExpire[region] = p.Now().Add(confChangeGracePeriod)
	}
	return err
}

// hasPendingConfChange reports whether a membership change command for the region may be in flight.
func (c *Sim) hasPendingConfChange(region uint64) bool {
	return c.changesInFlight[region] > 0 || c.World.Now() < c.changesExpire[region]
}

// AddPeer implements nemesis.Members.
func (c *Sim) AddPeer(p world.Proc, region uint64, on world.NodeID) error {
	return c.trackConfChange(p, region, func() error { return c.Admin.AddPeer(p, region, on) })
}

// RemovePeer implements nemesis.Members.
func (c *Sim) RemovePeer(p world.Proc, region uint64, from world.NodeID) error {
	return c.trackConfChange(p, region, func() error { return c.Admin.RemovePeer(p, region, from) })
}

// ChangePeers implements nemesis.JointMembers.
func (c *Sim) ChangePeers(p world.Proc, region uint64, changes []nemesis.PeerChange, explicitLeave bool) error {
	return c.trackConfChange(p, region, func() error { return c.Admin.ChangePeers(p, region, changes, explicitLeave) })
}
