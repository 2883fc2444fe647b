package nemesis

import (
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// isolatedNewVoter makes a region depend on a voter that half of the other replicas do not know
// about. Those replicas are cut off while the new voter joins, and are then placed on the same side
// of a partition as the new voter. On that side only the new voter has all entries, so no other
// replica can be elected. The others must therefore vote for a peer that is not in their
// configuration.
type isolatedNewVoter struct {
	// Region is an index into the list of regions, modulo its length.
	Region uint64
}

// apply injects the fault. The former leader's side of the partition is still cut off when apply
// returns.
func (f isolatedNewVoter) apply(p world.Proc, t target.Target) (Evidence, error) {
	r := selectRegionWithLeader(t, f.Region)
	free := spareStores(t, r)
	others := upOnly(t, without(r.Voters(), []world.NodeID{r.Leader}))
	quorum := len(r.Voters())/2 + 1
	if len(free) == 0 || r.Joint || len(others) < quorum {
		skipf("cannot add a voter to region %d (joint: %v): %s running besides the leader, %s available", r.ID, r.Joint,
			Plural(uint64(len(others)), "voter"), Plural(uint64(len(free)), "store"))
	}
	// The voters that stay behind form a quorum once the new voter is added to them.
	behind := others[:quorum-1]
	leaving := others[quorum-1]
	joining := free[0]
	skipFor(unsafeVotersReason(t, r, append(without(r.Voters(), []world.NodeID{leaving}), joining)))
	cutAll(t, behind, storesOf(t))
	swap := []target.PeerChange{{Kind: target.MakeVoter, Store: joining}, {Kind: target.MakeLearner, Store: leaving}}
	if err := enterJoint(p, t, r.ID, swap, false /* explicit */); err != nil {
		return Evidence{Text: formatNodes(t, behind) + " isolated"}, err
	}
	now, changed := awaitRegion(p, t, r.ID, true, func(r target.Region) bool { return !r.Joint && r.Leader != 0 })
	if !changed {
		return withoutEffect("%s isolated; %s has not left its joint configuration",
			formatNodes(t, behind), phrase.Region(r.ID)), nil
	}
	p.Sleep(replicationWait) // until the new peer learns that it is a voter
	newSide := append(behind, joining)
	uncutAll(t, newSide, storesOf(t))
	cutAll(t, newSide, without(now.Stores(), newSide))
	return withoutEffect("%s: partitioned %s from the other replicas; %s missed the addition of %s",
		phrase.Region(r.ID), formatNodes(t, newSide), formatNodes(t, behind), NameOf(t, joining)), nil
}
