package sim

import (
	"errors"
	"fmt"
	"slices"

	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// destroyedStore is a store whose disk is lost or unusable.
type destroyedStore struct {
	// storeID is the store that owned the disk.
	storeID world.NodeID
	// cause describes what happened to the disk.
	cause string
	// startedOnBadDisk is true if the store started with a disk that it should have rejected.
	startedOnBadDisk bool
	// replaced is set once no region has a replica on the store.
	replaced bool
}

// DestroyStore implements target.Losses.
// The store stays down permanently.
func (dm *damage) DestroyStore(n world.NodeID) error {
	if err := dm.wipeStore(n); err != nil {
		return err
	}
	dm.markLost(dm.sim.store(n), "disk lost")
	return nil
}

// markLost marks a stopped store as permanently lost, and removes it from the list of wiped stores.
func (dm *damage) markLost(s *simStore, description string) {
	dm.wiped = slices.DeleteFunc(dm.wiped, func(w target.WipedStore) bool { return w.Store == s.id })
	s.lost = true
	s.lastPeers = nil
	if !slices.ContainsFunc(dm.destroyed, func(loss *destroyedStore) bool { return loss.storeID == s.id }) {
		dm.destroyed = append(dm.destroyed, &destroyedStore{storeID: s.id, cause: description})
	}
}

// storeWithDisk returns store n, or an error if the store does not exist or is lost.
func (dm *damage) storeWithDisk(n world.NodeID) (*simStore, error) {
	s := dm.sim.store(n)
	if s == nil || s.lost {
		return nil, fmt.Errorf("s%d not found", n)
	}
	return s, nil
}

// wipeStore is like wipe, but fails unless n is a store that still has its disk.
func (dm *damage) wipeStore(n world.NodeID) error {
	if _, err := dm.storeWithDisk(n); err != nil {
		return err
	}
	return dm.sim.wipe(n)
}

// DestroyedStores implements target.Losses.
func (dm *damage) DestroyedStores() []world.NodeID { return dm.sim.storeIDs(true /* lost */) }

// WipeAndRestart implements target.Losses. The store's replicas count as lost from then on.
func (dm *damage) WipeAndRestart(n world.NodeID) error {
	if err := dm.wipeStore(n); err != nil {
		return err
	}
	dm.wiped = append(dm.wiped, target.WipedStore{Store: n})
	dm.destroyed = append(dm.destroyed, &destroyedStore{storeID: n, cause: "disk lost"})
	return dm.sim.Restart(n)
}

// WipedStores implements target.Losses.
func (dm *damage) WipedStores() []target.WipedStore { return slices.Clone(dm.wiped) }

// onRegistrationRefused records why PD rejected a store with an empty disk.
func (dm *damage) onRegistrationRefused(e event.RegistrationRefused) {
	for i, w := range dm.wiped {
		if w.Store == e.Store {
			dm.wiped[i].Refused = e.Reason
		}
	}
}

// FailDisk implements target.Losses.
// The store keeps running until it notices the failure.
func (dm *damage) FailDisk(n world.NodeID) error {
	s, err := dm.storeWithDisk(n)
	if err != nil {
		return err
	}
	// Syncs of earlier writes still complete, so the store must stop by itself.
	s.disk.FailPermanently()
	// The store may take a while to stop, but other faults must already treat its replicas as lost.
	dm.destroyed = append(dm.destroyed, &destroyedStore{storeID: n, cause: causeDiskFailed})
	return nil
}

// causeDiskFailed is the cause of a store's loss after FailDisk.
const causeDiskFailed = "disk failed permanently"

// RestartFailed implements target.Losses. It must follow FailDisk. If the store refuses to
// start, as it should, the store becomes lost and refused holds its error.
func (dm *damage) RestartFailed(n world.NodeID) (refused string, err error) {
	s, err := dm.storeWithDisk(n)
	if err != nil {
		return "", err
	}
	// A store that has not touched its disk since the failure had no reason to stop.
	if dm.sim.World.Up(n) && s.disk.FailedOps() == 0 {
		if _, err := dm.sim.Crash(n); err != nil {
			return "", err
		}
	}
	if !dm.sim.World.Up(n) {
		err = dm.sim.Restart(n)
	}
	if err == nil {
		// The store runs on the failed disk. Damages reports its replicas as undetected damage.
		i := slices.IndexFunc(dm.destroyed, func(loss *destroyedStore) bool {
			return loss.storeID == n && loss.cause == causeDiskFailed
		})
		dm.destroyed[i].startedOnBadDisk = true
		return "", nil
	}

	var failed *engine.FailedError
	if !errors.As(err, &failed) {
		return "", err
	}
	dm.markLost(s, causeDiskFailed)
	return err.Error(), s.disk.Wipe()
}

// CorruptLog implements target.Losses. It crashes the store, corrupts its log and restarts it.
// If nothing could be corrupted, description is empty. Otherwise the store must refuse to start: it
// becomes lost, and refused holds its error.
func (dm *damage) CorruptLog(n world.NodeID, record uint64) (description, refused string, err error) {
	s, err := dm.storeWithDisk(n)
	if err != nil {
		return "", "", err
	}
	if _, err := dm.sim.Crash(n); err != nil {
		return "", "", err
	}
	description, err = s.disk.CorruptLog(record)
	if err != nil {
		return description, "", err
	}

	// Disable disk faults for the restart. A full disk would not be opened at all, so the store
	// would detect the corruption only later.
	s.disk.WithoutFaults(func() { err = dm.sim.Restart(n) })
	var damaged *engine.LogDamagedError
	switch {
	case description == "":
		return "", "", err
	case err == nil:
		dm.destroyed = append(dm.destroyed, &destroyedStore{storeID: n, cause: description, startedOnBadDisk: true})
		return description, "", nil
	case !errors.As(err, &damaged):
		return description, "", err
	}
	dm.markLost(s, description)
	return description, err.Error(), s.disk.Wipe()
}

// lossDamages returns a Damage for each lost store.
func (dm *damage) lossDamages() (out []target.Damage) {
	if len(dm.destroyed) == 0 {
		return nil
	}
	all := view.Regions(dm.sim.storeViews())
	for _, loss := range dm.destroyed {
		d := target.Damage{Store: loss.storeID, Description: loss.cause, Lost: true}
		held := xslices.Filter(all, func(r view.Region) bool {
			return region.FindPeer(r.Region, uint64(loss.storeID)) != nil
		})
		if loss.startedOnBadDisk {
			d.Undetected = xslices.Map(held, func(r view.Region) uint64 { return r.Region.GetId() })
		}
		// If no region is known at all, nothing shows that the replicas have been replaced.
		if len(all) > 0 && len(held) == 0 {
			loss.replaced = true
		}
		d.Repaired = loss.replaced && len(d.Undetected) == 0
		out = append(out, d)
	}
	return out
}
