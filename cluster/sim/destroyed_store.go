package sim

import (
	"errors"
	"fmt"
	"slices"

	"ordeal/cluster/internal/view"
	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// destroyedStore is a store whose disk is lost or unusable.
type destroyedStore struct {
	storeID world.NodeID
	cause   string
	// startedOnBadDisk is true if the store started with a disk that it should have rejected.
	startedOnBadDisk bool
	// replaced is set once no region has a replica on the store.
	replaced bool
}

// DestroyStore implements nemesis.DiskDamage.
func (c *Sim) DestroyStore(n world.NodeID) error {
	if err := c.wipeStore(n); err != nil {
		return err
	}
	c.markLost(c.store(n), "disk lost")
	return nil
}

// markLost marks a stopped store as permanently lost, and removes it from the list of wiped stores.
func (c *Sim) markLost(s *simStore, what string) {
	c.wiped = slices.DeleteFunc(c.wiped, func(b nemesis.WipedStore) bool { return b.Store == s.id })
	s.lost, s.lastPeers = true, nil
	if !slices.ContainsFunc(c.destroyed, func(l *destroyedStore) bool { return l.storeID == s.id }) {
		c.destroyed = append(c.destroyed, &destroyedStore{storeID: s.id, cause: what})
	}
}

// wipeStore is like wipe, but fails unless n is a store that still has its disk.
func (c *Sim) wipeStore(n world.NodeID) error {
	if s := c.store(n); s == nil || s.lost {
		return fmt.Errorf("store %d not found", n)
	}
	return c.wipe(n)
}

// wipe crashes a machine if it is up, and wipes its disk.
func (c *Sim) wipe(n world.NodeID) error {
	if c.World.Up(n) {
		if _, err := c.Crash(n); err != nil {
			return err
		}
	}
	return c.disk(n).Wipe()
}

// DestroyedStores implements nemesis.DiskDamage.
func (c *Sim) DestroyedStores() []world.NodeID { return c.storeIDs(true) }

// WipeAndRestart implements nemesis.DiskDamage. The store's replicas count as lost from then on.
func (c *Sim) WipeAndRestart(n world.NodeID) error {
	if err := c.wipeStore(n); err != nil {
		return err
	}
	c.wiped = append(c.wiped, nemesis.WipedStore{Store: n})
	c.destroyed = append(c.destroyed, &destroyedStore{storeID: n, cause: "disk lost"})
	return c.Restart(n)
}

// WipedStores implements nemesis.DiskDamage.
func (c *Sim) WipedStores() []nemesis.WipedStore { return slices.Clone(c.wiped) }

// onRegistrationRefused records why PD rejected a store with an empty disk.
func (c *Sim) onRegistrationRefused(e event.RegistrationRefused) {
	for i, b := range c.wiped {
		if b.Store == e.Store {
			c.wiped[i].Refused = e.Reason
		}
	}
}

// WipePD implements nemesis.PDFaults.
func (c *Sim) WipePD(n world.NodeID) (why string, err error) {
	all := c.PDs()
	if c.pdReplacement != nil {
		return "a member replacement is in progress and needs the other members", nil
	}
	if len(c.pendingPDRemovals) > 0 {
		return "a member removal is pending", nil
	}
	if left := len(all) - len(c.fencedPDs) - 1; c.fencedPDs[n] || left <= len(all)/2 {
		return fmt.Sprintf("too few PD members would remain: %d members, of which %d have lost their disks", len(all), len(c.fencedPDs)), nil
	}
	if err := c.wipe(n); err != nil {
		return "", err
	}
	c.fencedPDs[n] = true
	return "", c.Restart(n)
}

// FailDisk implements nemesis.DiskDamage.
func (c *Sim) FailDisk(n world.NodeID) error {
	s := c.store(n)
	if s == nil || s.lost {
		return fmt.Errorf("store %d not found", n)
	}
	// fsyncs of earlier writes still complete; the store must stop by itself
	s.disk.FailPermanently()
	// The store may take a while to stop, but other faults must already treat its replicas as lost.
	c.destroyed = append(c.destroyed, &destroyedStore{storeID: n, cause: causeDiskFailed})
	return nil
}

const causeDiskFailed = "disk failed permanently"

// RestartFailed implements nemesis.DiskDamage.
func (c *Sim) RestartFailed(n world.NodeID) (refused string, err error) {
	s := c.store(n)
	if s == nil || s.lost {
		return "", fmt.Errorf("store %d not found", n)
	}
	if c.World.Up(n) && s.disk.FailedOps() == 0 {
		if _, err := c.Crash(n); err != nil {
			return "", err
		}
	}
	if !c.World.Up(n) {
		err = c.Restart(n)
	}
	if err == nil {
		i := slices.IndexFunc(c.destroyed, func(l *destroyedStore) bool { return l.storeID == n && l.cause == causeDiskFailed })
		c.destroyed[i].startedOnBadDisk = true
		return "", nil
	}
	if dead := (*engine.FailedError)(nil); !errors.As(err, &dead) {
		return "", err
	}
	c.markLost(s, causeDiskFailed)
	return err.Error(), s.disk.Wipe()
}

// CorruptLog implements nemesis.DiskDamage.
func (c *Sim) CorruptLog(n world.NodeID, record uint64) (what, refused string, err error) {
	s := c.store(n)
	if s == nil || s.lost {
		return "", "", fmt.Errorf("store %d not found", n)
	}
	if _, err := c.Crash(n); err != nil {
		return "", "", err
	}
	if what, err = s.disk.CorruptLog(record); err != nil {
		return what, "", err
	}
	// Disable disk faults for the restart. A full disk would not be opened at all, so the store
	// would detect the corruption only later.
	s.disk.WithoutFaults(func() { err = c.Restart(n) })
	switch damaged := (*engine.LogDamagedError)(nil); {
	case what == "":
		return "", "", err
	case err == nil:
		c.destroyed = append(c.destroyed, &destroyedStore{storeID: n, cause: what, startedOnBadDisk: true})
		return what, "", nil
	case !errors.As(err, &damaged):
		return what, "", err
	}
	c.markLost(s, what)
	return what, err.Error(), s.disk.Wipe()
}

// lossDamages returns a Damage for each lost store.
func (c *Sim) lossDamages() (out []nemesis.Damage) {
	if len(c.destroyed) == 0 {
		return nil
	}
	all := view.Regions(c.storeViews())
	for _, l := range c.destroyed {
		d := nemesis.Damage{Store: l.storeID, Description: l.cause, Lost: true}
		held := xslices.Filter(all, func(r view.Region) bool { return region.FindPeer(r.Region, uint64(l.storeID)) != nil })
		if l.startedOnBadDisk {
			d.Undetected = xslices.Map(held, func(r view.Region) uint64 { return r.Region.GetId() })
		}
		l.replaced = l.replaced || len(all) > 0 && len(held) == 0
		d.Repaired = l.replaced && len(d.Undetected) == 0
		out = append(out, d)
	}
	return out
}
