package simtest

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

var checkLeaderRemoval = phaseCheck("leader cannot be removed",
	"A leader that is being removed transfers leadership first.")

// removeLeader checks that an operator can remove the leader of a random region. Faults request
// such removals too, but cannot demand that they succeed.
func (pr *prober) removeLeader(rng *rand.Rand) {
	regions := pr.cluster.Regions()
	if len(regions) == 0 {
		return
	}
	r := regions[rng.IntN(len(regions))]
	i := slices.IndexFunc(r.Peers, func(m nemesis.Peer) bool { return m.Store == r.Leader })
	if len(r.Peers) < 2 || i < 0 {
		pr.skip("the chosen region has no leader with a successor")
		return
	}
	leader := r.Peers[i]

	pr.countChecks(checkLeaderRemoval, 1)
	err := pr.retry("members", harness.RecoveryTimeout, func(p world.Proc) error {
		err := pr.removePeer(p, r.ID, leader.Store)
		// The membership decides, because a removal that returns an error may still have taken
		// effect.
		now, _ := pr.findRegion(r.ID)
		if slices.ContainsFunc(now.Peers, func(m nemesis.Peer) bool { return m.ID == leader.ID }) {
			return fmt.Errorf("%v (%s)", err, pr.cluster.Describe(r.ID))
		}
		return nil
	})
	if err != nil {
		pr.violate(checkLeaderRemoval, "%s, the leader of %s, could not be removed within %v: %v",
			phrase.Store(leader.Store), phrase.Region(r.ID), harness.RecoveryTimeout, err)
	}
	pr.settle(checkSettles, "after the leader of %s was removed", phrase.Region(r.ID))
}
