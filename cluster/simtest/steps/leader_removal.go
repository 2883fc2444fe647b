package steps

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

var checkLeaderRemoval = state.PhaseCheck("leader cannot be removed",
	"A leader that is being removed transfers leadership first.")

// removeLeader checks that an operator can remove the leader of a random region. Faults request
// such removals too, but cannot demand that they succeed.
func removeLeader(pr *checks.Prober, rng *rand.Rand) {
	regions := pr.Cluster.Regions()
	if len(regions) == 0 {
		return
	}
	r := regions[rng.IntN(len(regions))]
	i := slices.IndexFunc(r.Peers, func(m nemesis.Peer) bool { return m.Store == r.Leader })
	if len(r.Peers) < 2 || i < 0 {
		pr.Skip("the chosen region has no leader with a successor")
		return
	}
	leader := r.Peers[i]

	pr.CountChecks(checkLeaderRemoval, 1)
	err := pr.Retry("members", harness.RecoveryTimeout, func(p world.Proc) error {
		err := pr.RemovePeer(p, r.ID, leader.Store)
		// The membership decides, because a removal that returns an error may still have taken
		// effect.
		current, _ := pr.FindRegion(r.ID)
		if slices.ContainsFunc(current.Peers, func(m nemesis.Peer) bool { return m.ID == leader.ID }) {
			return fmt.Errorf("%v (%s)", err, pr.Cluster.Describe(r.ID))
		}
		return nil
	})
	if err != nil {
		pr.Violate(checkLeaderRemoval, "%s, the leader of %s, could not be removed within %v: %v",
			phrase.Store(leader.Store), phrase.Region(r.ID), harness.RecoveryTimeout, err)
	}
	pr.Settle(checks.Settles, "after the leader of %s was removed", phrase.Region(r.ID))
}
