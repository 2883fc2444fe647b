package store

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// New loads a store from its disk, or initializes an empty disk for cfg.StoreID. It returns an
// error if cfg is invalid or the disk belongs to another store or cluster. It also returns an error
// if logs, hard states or other Raft state are corrupt, because the store cannot safely rejoin
// without them.
func New(cfg Config, env world.Env, eng *engine.Engine) (s *Store, err error) {
	defer func() {
		if bad := corruptionFromPanic(recover()); bad != nil {
			s, err = nil, fmt.Errorf("store %d: local state is corrupt and its replicas are lost; "+
				"restart it with an empty disk and a new store ID: %w", cfg.StoreID, bad)
		}
	}()
	cfg.Events = cmp.Or(cfg.Events, &event.Bus{})
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s = newStore(cfg, env, eng)
	if err := s.pd.loadIdent(); err != nil {
		return nil, err
	}
	if err := s.loadPeers(); err != nil {
		return nil, err
	}
	s.snapshots.dropSpools()
	return s, nil
}

// loadPeers opens all live peers and loads the tombstones.
func (s *Store) loadPeers() error {
	states, err := s.loadStates()
	if err != nil {
		return err
	}
	for _, st := range states {
		if err := s.loadPeer(st); err != nil {
			return err
		}
	}
	s.cfg.Events.Loaded.Publish(event.Loaded{Store: s.id(), Regions: liveRegionIDs(states)})
	return nil
}

// liveRegionIDs returns the sorted IDs of the regions that are not tombstones.
func liveRegionIDs(states []*ordealpb.RegionLocalState) (ids []uint64) {
	live := func(st *ordealpb.RegionLocalState) bool { return st.GetState() != ordealpb.PeerState_TOMBSTONE }
	ids = xslices.Select(states, live, func(st *ordealpb.RegionLocalState) uint64 { return st.GetRegion().GetId() })
	slices.Sort(ids)
	return ids
}

func (s *Store) loadStates() (states []*ordealpb.RegionLocalState, bad error) {
	lo, hi := engine.RegionStateRange()
	s.eng.Scan(lo, hi, func(_, v []byte) bool {
		st := &ordealpb.RegionLocalState{}
		if bad = proto.Unmarshal(v, st); bad != nil {
			return false
		}
		states = append(states, st)
		return true
	})
	if bad != nil {
		return nil, fmt.Errorf("store %d: decode region state: %w", s.cfg.StoreID, bad)
	}
	return states, nil
}
