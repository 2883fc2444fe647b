package nemesis

import (
	"errors"
	"fmt"

	"ordeal/world"
)

var confChanges = Family{
	Name: "conf-change", About: "replicas are added, removed and replaced", Weight: 4,
	storesMin: 2, needs: []Capability{needRegions, needMembers}, generate: randomConfChange,
	forms: []form{
		{text: "conf-change add region({Region}) on({To})", prototype: ConfChange{Kind: AddReplica},
			traits: needsSpareStore, about: "adds a replica on store number TO, counting only stores without a replica of the region"},
		{text: "conf-change remove region({Region}) from({From})", prototype: ConfChange{Kind: RemoveReplica},
			about: "removes the region's replica at index FROM"},
		{text: "conf-change replace region({Region}) {From}->{To}", prototype: ConfChange{Kind: ReplaceReplica},
			traits: needsSpareStore, about: "adds a replica, then removes another"},
		{text: "conf-change shrink region({Region})", prototype: ConfChange{Kind: ShrinkRegion},
			about: "removes all replicas except the leader's"},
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

// Apply requests the change and waits briefly for the epoch to increase.
func (f ConfChange) Apply(p world.Proc, t Target) (Evidence, error) {
	before, ok := regionAt(t, f.Region)
	if !ok || len(before.Peers) == 0 {
		return skipped("no region is known")
	}
	if f.Kind == ShrinkRegion {
		return shrink(p, t, before)
	}
	holders := before.stores()
	free := spareStores(t, before)
	if f.Kind != RemoveReplica && len(free) == 0 {
		return skipped("every running store already has a replica of region %d", before.ID)
	}
	if why := f.unsafeReason(t, before, holders, free); why != "" {
		return skipped("%s", why)
	}
	steps := uint64(1)
	if f.Kind == ReplaceReplica {
		steps = 2
	}
	err := f.issueCommands(p, t, before.ID, holders, free)
	return membershipEvidence(p, t, before, steps, err == nil), err
}

// issueCommands issues the admin commands.
func (f ConfChange) issueCommands(p world.Proc, t Target, region uint64, holders, free []world.NodeID) error {
	if f.Kind != RemoveReplica {
		on := pick(free, f.To)
		if err := capability[Members](t).AddPeer(p, region, on); err != nil {
			return fmt.Errorf("add a peer of region %d on s%d: %w", region, on, err)
		}
	}
	if f.Kind != AddReplica {
		from := pick(holders, f.From)
		err := checkDemotion(t, region, from)
		if err == nil {
			err = capability[Members](t).RemovePeer(p, region, from)
		}
		if err != nil {
			return fmt.Errorf("remove the peer of region %d from s%d: %w", region, from, err)
		}
	}
	return nil
}

// shrink removes all replicas except the leader's, one at a time. In the change from two voters to
// one, the removed voter is still needed until the remaining voter has durably applied the change.
// shrink skips the fault if a disk is corrupted, because the corrupted replica could be the one
// that remains.
func shrink(p world.Proc, t Target, before Region) (Evidence, error) {
	if before.Leader == 0 {
		return skipped("region %d has no known leader", before.ID)
	}
	if why := corruptedStoreReason(t, before.ID, before.stores()); why != "" {
		return skipped("%s", why)
	}
	away := without(before.stores(), []world.NodeID{before.Leader})
	var err error
	for _, n := range away {
		err = retryChange(p, func() error {
			if why := corruptedStoreReason(t, before.ID, before.stores()); why != "" {
				return errors.New(why)
			}
			return capability[Members](t).RemovePeer(p, before.ID, n)
		})
		if err != nil {
			err = fmt.Errorf("remove the peer of region %d from s%d: %w", before.ID, n, err)
			break
		}
	}
	return membershipEvidence(p, t, before, uint64(len(away)), err == nil), err
}

// unsafeReason returns the reason why the replica must not be removed, or "".
func (f ConfChange) unsafeReason(t Target, before Region, holders, free []world.NodeID) string {
	if f.Kind == AddReplica {
		return ""
	}
	left := without(before.voters(), []world.NodeID{pick(holders, f.From)})
	if f.Kind == ReplaceReplica {
		left = append(left, pick(free, f.To))
	}
	if len(left) == len(before.voters()) && f.Kind == RemoveReplica {
		return "" // removing a learner is safe
	}
	return unsafeVotersReason(t, before, left)
}

func randomConfChange(d *generator) Fault {
	f := ConfChange{Kind: AddReplica + ConfChangeKind(d.rng.IntN(4)), Region: d.region()}
	if f.Kind == RemoveReplica || f.Kind == ReplaceReplica {
		f.From = d.ordinal()
	}
	if f.Kind == AddReplica || f.Kind == ReplaceReplica {
		f.To = d.ordinal()
	}
	return f
}
