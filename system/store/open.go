package store

import (
	"cmp"
	"fmt"

	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// New loads a store from its disk, or initializes an empty disk for cfg.StoreID. It returns an
// error if cfg is invalid or the disk belongs to another store or cluster. It also returns an error
// if logs, hard states or other Raft state are corrupt, because the store cannot safely rejoin
// without them. It returns an error that wraps ErrRemoved if the store was removed as failed.
func New(cfg Config, env world.Env, eng *engine.Engine) (_ *Store, err error) {
	defer wire.Recover(&err)
	defer func() {
		if corruption := corruptionFromPanic(recover()); corruption != nil {
			err = fmt.Errorf("store %d: local state is corrupt and its replicas are lost; "+
				"restart it with an empty disk and a new store ID: %w", cfg.StoreID, corruption)
		}
	}()
	cfg.Events = cmp.Or(cfg.Events, &event.Bus{})
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	s := newStore(cfg, env, eng)
	if err := s.loadOwnRecords(); err != nil {
		return nil, err
	}
	s.publishConfig()
	s.loadPeers()
	s.snapshots.dropSpools()
	return s, nil
}

// loadOwnRecords loads the records that belong to no region.
func (s *Store) loadOwnRecords() error {
	if err := s.pd.loadIdent(); err != nil {
		return err
	}
	return s.recovery.load()
}

// readRegionStates returns the states of all regions on the disk, in the order of their IDs.
func (s *Store) readRegionStates() (states []*ordealpb.RegionLocalState) {
	lo, hi := engine.RegionStateRange()
	s.eng.Scan(lo, hi, func(_, v []byte) bool {
		states = append(states, wire.MustDecode[ordealpb.RegionLocalState](v))
		return true
	})
	return states
}

// loadPeers opens all live peers and loads the tombstones.
func (s *Store) loadPeers() {
	var live []uint64 // in ascending order, like the keys
	for _, st := range s.readRegionStates() {
		s.loadPeer(st)
		if st.GetState() != ordealpb.PeerState_TOMBSTONE {
			live = append(live, st.GetRegion().GetId())
		}
	}
	s.cfg.Events.Loaded.Publish(event.Loaded{Store: s.id(), Regions: live})
}
