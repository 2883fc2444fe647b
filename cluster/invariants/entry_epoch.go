package invariants

import (
	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/world"
)

// A command is checked against the region when it is proposed. If the region changes before the command is applied,
// it must have no effect. Without that check most such commands do no visible harm: a key written in the wrong region
// is nearly always one that is still there. So each effect is compared with the epoch that its entry was proposed
// for.

var checkEntryEpoch = property("entry applied at a wrong epoch",
	"An entry takes effect only on the region, at the epoch, that it was made for.")

// madeFor is a peer's latest entry that names an epoch of its region, and the epoch that it came to.
type madeFor struct {
	index      uint64
	epoch, was checker.Epoch
}

func watchEntryEpochs(v *Observer) {
	v.EntryEpoch.On(func(e event.EntryEpoch) {
		p := v.peer(e.Store, e.Region)
		p.made = madeFor{e.Index, checker.Epoch{ConfVer: e.Epoch.GetConfVer(), Version: e.Epoch.GetVersion()}, p.epoch}
	})
	v.Wrote.On(func(e event.Wrote) { v.checkMadeFor(e.Store, e.Region, e.Index, true) })
	v.RegionState.On(func(e event.RegionState) {
		if e.Changed {
			v.checkMadeFor(e.Store, e.Region, e.Index, false)
		}
	})
}

// checkMadeFor checks an effect that the entry at index has just had: on data, or on the region, which may have
// another epoch since. Keys need the range that they were checked against, changes of members the members, and
// whatever changes the range both.
func (v *Observer) checkMadeFor(store world.NodeID, region, index uint64, wrote bool) {
	p := v.peer(store, region)
	m := p.made
	if m.index != index {
		return
	}
	v.countCheck(checkEntryEpoch)
	ranges := wrote || p.epoch.Version != m.was.Version
	members := p.epoch.ConfVer != m.was.ConfVer || ranges && !wrote
	if ranges && m.epoch.Version != m.was.Version || members && m.epoch.ConfVer != m.was.ConfVer {
		v.fail(checkEntryEpoch,
			earlier("a command was proposed for region %d at (%s)", region, m.epoch),
			earlier("the region's epoch became (%s) before the command was applied", m.was),
			v.eventNow("store %d executed the stale command, at index %d", store, index))
	}
}
