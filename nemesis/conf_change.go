package nemesis

import (
	"errors"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var confChanges = Variant{
	Name:      "conf-change/simple",
	About:     "voters are added and removed, one at a time",
	weight:    3,
	busy:      300 * time.Millisecond,
	storesMin: 2,
	needs:     []requirement{needRegions, needMembers},
	generate:  randomConfChange,
	traits:    changesReplicas,
	forms: []form{
		{
			text:      "conf-change add region({Region}) on({To})",
			prototype: ConfChange{Kind: AddReplica},
			traits:    needsSpareStore,
			about:     "adds a replica on store number TO, counting only stores without a replica of the region",
			step:      "adds a replica of {Region} on {To}",
		},
		{
			text:      "conf-change remove region({Region}) from({From})",
			prototype: ConfChange{Kind: RemoveReplica},
			about:     "removes the region's replica at index FROM",
			step:      "removes the replica of {Region} from {From}",
		},
		{
			text:      "conf-change shrink region({Region})",
			prototype: ConfChange{Kind: ShrinkRegion},
			about:     "removes all replicas except the leader's",
			step:      "removes all replicas of {Region} except the leader's",
		},
	},
}

// ConfChangeKind is a kind of membership change.
type ConfChangeKind uint8

// The kinds of membership change. ReplaceReplica is an addition followed by a removal, and
// ShrinkRegion leaves a single replica.
const (
	AddReplica ConfChangeKind = iota + 1
	RemoveReplica
	ReplaceReplica
	ShrinkRegion
)

// replicasMin is the minimum number of replicas left by any removal except ShrinkRegion, because a
// single replica tolerates no failure.
const replicasMin = 2

// ConfChange changes the replicas of a region.
type ConfChange struct {
	Kind ConfChangeKind
	// Region is an index into the list of regions, modulo its length.
	Region uint64
	// From selects the replica to remove or replace. It is an index into the stores that hold the
	// region, modulo their number.
	From uint64
	// To selects the store for a new replica. It is an index into the running stores that do not
	// hold the region, modulo their number.
	To uint64
}

// apply requests the change and waits briefly for the epoch to increase.
func (f ConfChange) apply(p world.Proc, t target.Target) (Evidence, error) {
	before := selectRegion(t, f.Region)
	if f.Kind == ShrinkRegion {
		return shrink(p, t, before)
	}
	from := chooseNode(t, "From", before.Stores(), f.From)
	voters := before.Voters() // after an addition, and before a removal
	var to world.NodeID
	if f.Kind != RemoveReplica {
		to = selectSpareStore(t, "To", before, f.To)
		voters = append(voters, to)
	}
	// Adding a replica and removing a learner are always safe.
	if f.Kind == ReplaceReplica || f.Kind == RemoveReplica && slices.Contains(voters, from) {
		skipFor(unsafeVotersReason(t, before, without(voters, []world.NodeID{from})))
	}
	steps, err := f.request(p, t, before.ID, from, to)
	return membershipEvidence(p, t, before, steps, err == nil), err
}

// request adds the replica on to and removes the one on from, as far as f.Kind includes either. It
// stops at the first failure, and returns the number of changes that it has requested.
func (f ConfChange) request(p world.Proc, t target.Target, region uint64, from, to world.NodeID) (steps uint64, err error) {
	if f.Kind != RemoveReplica {
		steps++
		if err := capability[target.Members](t).AddPeer(p, region, to); err != nil {
			return steps, wrapf(err, "add a peer of region %d on %s", region, NameOf(t, to))
		}
	}
	if f.Kind != AddReplica {
		steps++
		if err := removePeer(p, t, region, from); err != nil {
			return steps, wrapf(err, "remove the peer of region %d from %s", region, NameOf(t, from))
		}
	}
	return steps, nil
}

// removePeer removes a replica, unless the region needs it as a voter.
func removePeer(p world.Proc, t target.Target, region uint64, from world.NodeID) error {
	if err := checkDemotion(t, region, from); err != nil {
		return err
	}
	return capability[target.Members](t).RemovePeer(p, region, from)
}

// shrink removes all replicas except the leader's, one at a time. In the change from two voters to
// one, the removed voter is still needed until the remaining voter has durably applied the change.
// shrink skips the fault if a disk is corrupted, because the corrupted replica could be the one
// that remains.
func shrink(p world.Proc, t target.Target, before target.Region) (Evidence, error) {
	if before.Leader == 0 {
		skipf("region %d has no known leader", before.ID)
	}
	skipFor(corruptedStoreReason(t, before.ID, before.Stores()))
	followers := before.Followers()
	var err error
	for _, from := range followers {
		err = retryChange(p, func() error {
			if why := corruptedStoreReason(t, before.ID, before.Stores()); why != "" {
				return errors.New(why)
			}
			return capability[target.Members](t).RemovePeer(p, before.ID, from)
		})
		if err != nil {
			err = wrapf(err, "remove the peer of region %d from %s", before.ID, NameOf(t, from))
			break
		}
	}
	return membershipEvidence(p, t, before, uint64(len(followers)), err == nil), err
}

// randomConfChange sets only the indexes that the kind uses, because the text form omits the
// others.
func randomConfChange(g *generator) Fault {
	kind := xrand.Pick(g.rng, AddReplica, RemoveReplica, ShrinkRegion)
	f := ConfChange{Kind: kind, Region: g.region()}
	if f.Kind == RemoveReplica {
		f.From = g.ordinal()
	}
	if f.Kind == AddReplica {
		f.To = g.ordinal()
	}
	return f
}
