package nemesis

import (
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// inheritedRemoval leaves a voter with its own removal as the last entry of its log. No other follower has
// that entry, so the voter is likely to win the next election. It must then commit its own removal, which
// a leader never proposes.
type inheritedRemoval struct {
	// Region is an index into the list of regions, modulo its length.
	Region uint64
	// On is an index into the region's running followers that vote, modulo their number.
	On uint64
}

// apply injects the fault. The former leader is still cut off when apply returns.
func (f inheritedRemoval) apply(p world.Proc, t target.Target) (Evidence, error) {
	r := selectRegionWithLeader(t, f.Region)
	leader := []world.NodeID{r.Leader}
	followers := upOnly(t, without(r.Voters(), leader))
	if r.Joint || len(followers) < 2 {
		skipf("region %d is joint, or has fewer than two running followers that vote", r.ID)
	}
	heir := []world.NodeID{chooseNode(t, "On", followers, f.On)}
	skipFor(unsafeVotersReason(t, r, without(r.Voters(), heir)))

	cutAll(t, leader, without(storesOf(t), heir))
	cutLinks(t, heir, leader, true /* oneWay */)
	_ = removePeer(p, t, r.ID, heir[0]) // the leader cannot commit the request
	cutAll(t, leader, heir)
	return withoutEffect("%s: %s could send the removal of %s only to that store, and is now isolated",
		phrase.Region(r.ID), NameOf(t, r.Leader), NameOf(t, heir[0])), nil
}
