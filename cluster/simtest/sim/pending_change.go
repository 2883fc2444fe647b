package sim

import (
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// A membership change command takes a while to reach the leader. Until then, no store knows of the
// command, and a fault that damages a disk would wrongly assume that the region keeps its current
// replicas. The cluster therefore tracks the nemesis's in-flight commands.

// confChangeGracePeriod is how long a command that appears to have failed still counts as in
// flight, because one of its messages may be delayed.
const confChangeGracePeriod = 2 * time.Second

// confChanges is the component of [Sim] that tracks membership change commands, by region.
type confChanges struct {
	sim *Sim
	// inFlight counts the commands that await a response.
	inFlight map[uint64]int
	// expires is when the last failed command can no longer arrive.
	expires map[uint64]world.Time
}

// trackConfChange runs a membership change command and tracks it while it is in flight.
func (cc *confChanges) trackConfChange(p world.Proc, region uint64, command func() error) error {
	cc.inFlight[region]++
	err := command()
	cc.inFlight[region]--
	if err != nil {
		cc.expires[region] = p.Now().Add(confChangeGracePeriod)
	}
	return err
}

// hasPendingConfChange reports whether a membership change command for the region may be in flight.
func (cc *confChanges) hasPendingConfChange(region uint64) bool {
	return cc.inFlight[region] > 0 || cc.sim.World.Now() < cc.expires[region]
}

// AddPeer implements target.Members. Like RemovePeer and ChangePeers, it overrides the method of
// admin.Admin in order to track the command.
func (cc *confChanges) AddPeer(p world.Proc, region uint64, storeID world.NodeID) error {
	return cc.trackConfChange(p, region, func() error { return cc.sim.Admin.AddPeer(p, region, storeID) })
}

// RemovePeer implements target.Members.
func (cc *confChanges) RemovePeer(p world.Proc, region uint64, from world.NodeID) error {
	return cc.trackConfChange(p, region, func() error { return cc.sim.Admin.RemovePeer(p, region, from) })
}

// ChangePeers implements target.JointMembers.
func (cc *confChanges) ChangePeers(
	p world.Proc, region uint64, changes []target.PeerChange, explicitLeave bool,
) error {
	return cc.trackConfChange(p, region, func() error {
		return cc.sim.Admin.ChangePeers(p, region, changes, explicitLeave)
	})
}
