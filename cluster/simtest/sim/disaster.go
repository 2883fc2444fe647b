package sim

import (
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// The faults in this file exceed what a cluster tolerates, so that an operator must recover it.

// FailStore powers off a store and counts it as lost. Unlike DestroyStore, it leaves the disk
// intact, so that ReviveStore can start the store again.
func (c *Sim) FailStore(n world.NodeID) error {
	if _, err := c.Crash(n); err != nil {
		return err
	}
	c.markLost(c.store(n), "failed")
	return nil
}

// ReviveStore starts a store after FailStore, as if its machine had unexpectedly returned. The
// store still counts as lost. It returns the store's error if the store refuses to start.
func (c *Sim) ReviveStore(n world.NodeID) error { return c.World.Restart(n) }

// ReviveBlank is like ReviveStore, but gives the store an empty disk.
func (c *Sim) ReviveBlank(n world.NodeID) error {
	if err := c.wipe(n); err != nil {
		return err
	}
	return c.ReviveStore(n)
}

// KnowsRemoval reports whether a running store has learned that it was removed as failed.
func (c *Sim) KnowsRemoval(n world.NodeID) bool { return c.store(n).store.Removed() }

// FindKey returns the replica on a running store that holds a user key, if the store has applied a
// write that created the key. In a transactional cluster, that write is the commit.
func (c *Sim) FindKey(n world.NodeID, key []byte) (holder event.Peer, found bool) {
	s := c.store(n)
	record := c.Boundary(key)
	if c.cfg.Store.Txn {
		record = mvcc.StateKey(key)
	}
	value, found, err := s.engine.Read(engine.DataKey(record))
	if err != nil {
		panic(fmt.Sprintf("cluster: read key %q on s%d: %v", key, n, err)) // disasters need intact disks
	}
	if !found {
		return event.Peer{}, false
	}
	// A key has a state record as soon as it is locked, but a value only after the commit.
	if c.cfg.Store.Txn && wire.MustDecode[ordealpb.TxnKey](value).GetValueTs() == 0 {
		return event.Peer{}, false
	}

	for _, p := range s.store.Peers() {
		if p.Initialized && region.Contains(p.Region, record) {
			return p, true
		}
	}
	return event.Peer{}, false
}
