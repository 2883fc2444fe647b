package invariants

import (
	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/world"
)

// A command is validated against the region when it is proposed, and must have no effect if the
// region changes before it is applied. A missing check rarely causes visible harm, because the key
// usually still belongs to the region. This invariant therefore compares every effect with the
// epoch that its entry was proposed for.

var checkEntryEpoch = newCheck("entry applied at the wrong epoch",
	"An entry takes effect only on the region and at the epoch that it was proposed for.")

// proposedEpoch describes a peer's latest entry that carries an epoch. It holds the entry's index,
// the epoch in the entry, and the epoch that the region had when the entry was applied.
type proposedEpoch struct {
	index            uint64
	epoch, appliedAt checker.Epoch
}

func watchEntryEpochs(v *Observer) {
	v.EntryEpoch.On(func(e event.EntryEpoch) {
		p := v.peer(e.Store, e.Region)
		p.lastProposed = proposedEpoch{e.Index, checker.Epoch{ConfVer: e.Epoch.GetConfVer(), Version: e.Epoch.GetVersion()}, p.epoch}
	})
	v.Wrote.On(func(e event.Wrote) { v.checkProposedEpoch(e.Store, e.Region, e.Index, true) })
	v.RegionState.On(func(e event.RegionState) {
		if e.Changed {
			v.checkProposedEpoch(e.Store, e.Region, e.Index, false)
		}
	})
}

// checkProposedEpoch checks that the entry at index was allowed to have an effect. The effect is
// either a write or a change to the region, which may have changed the region's epoch. For a write,
// the entry's version must match the region's. For a membership change, the conf version must
// match. For a range change, both must match.
func (ob *Observer) checkProposedEpoch(store world.NodeID, region, index uint64, wrote bool) {
	p := ob.peer(store, region)
	m := p.lastProposed
	if m.index != index {
		return
	}
	ob.countCheck(checkEntryEpoch)
	ranges := wrote || p.epoch.Version != m.appliedAt.Version
	members := p.epoch.ConfVer != m.appliedAt.ConfVer || ranges && !wrote
	if ranges && m.epoch.Version != m.appliedAt.Version || members && m.epoch.ConfVer != m.appliedAt.ConfVer {
		ob.fail(checkEntryEpoch,
			untimedEvent("a command was proposed for region %d at (%s)", region, m.epoch),
			untimedEvent("the region's epoch became (%s) before the command was applied", m.appliedAt),
			ob.eventNow("store %d executed the stale command, at index %d", store, index))
	}
}
