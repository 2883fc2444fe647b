package store

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
)

// A store that lost its disk must not come back with an empty one under its old id. Other stores would take it for the
// store that it was, and its peers would vote and acknowledge entries a second time. An empty disk alone does not tell
// whether the store is new. So an empty disk draws a random number, which PD keeps with the
// store's id. A store with another number is refused and needs a new id. A store takes part in nothing until PD has
// registered it for the first time.

// loadIdent checks that the disk is this store's, or marks an empty one.
func (s *pdClient) loadIdent() error {
	v, ok := s.eng.Get(engine.StoreIdentKey())
	id := &ordealpb.StoreIdent{ClusterId: s.cfg.ClusterID, StoreId: s.cfg.StoreID, DiskId: s.env.Nonce, Txn: s.cfg.Txn}
	if !ok {
		// The registration waits until this write is durable: a crash would take the number back.
		s.keepIdent(id)
		return nil
	}
	if err := proto.Unmarshal(v, id); err != nil {
		return fmt.Errorf("store %d: ident on disk: %w", s.cfg.StoreID, err)
	}
	if id.GetStoreId() != s.cfg.StoreID || s.cfg.ClusterID != 0 && id.GetClusterId() != s.cfg.ClusterID {
		return fmt.Errorf("store %d of cluster %d: the disk belongs to store %d of cluster %d",
			s.cfg.StoreID, s.cfg.ClusterID, id.GetStoreId(), id.GetClusterId())
	}
	if id.GetTxn() != s.cfg.Txn {
		return fmt.Errorf("store %d: the data are of a cluster with -api=%s, and the store was started with -api=%s",
			s.cfg.StoreID, apiName(id.GetTxn()), apiName(s.cfg.Txn))
	}
	s.ident = id
	return nil
}

func (s *pdClient) keepIdent(id *ordealpb.StoreIdent) {
	s.ident = id
	s.batch.Put(engine.StoreIdentKey(), wire.Marshal(id))
	s.commit()
}

// ClusterID is the id of the cluster that the store belongs to, or 0 as long as it belongs to none.
func (s *Store) ClusterID() uint64 { return s.pd.ident.GetClusterId() }

// isOtherCluster says whether a packet is from another cluster. Ids of regions and peers repeat there, so its messages
// could make this store destroy a replica.
func (s *Store) isOtherCluster(pkt *ordealpb.StorePacket) bool {
	mine, theirs := s.ClusterID(), pkt.GetClusterId()
	return mine != 0 && theirs != 0 && mine != theirs
}

// header tells PD which cluster the store belongs to, unless that is part of the configuration and so not in doubt.
func (s *pdClient) header() *pdpb.RequestHeader {
	if s.cfg.ClusterID != 0 || s.ClusterID() == 0 {
		return nil
	}
	return &pdpb.RequestHeader{ClusterId: s.ClusterID()}
}

// admitted says whether the store may take part in what regions do.
func (s *Store) admitted() bool { return s.pd.ident.GetRegistered() || s.pd.ident.GetDiskId() == 0 }

// onRegistered handles PD's answer to the registration of the store.
func (s *pdClient) onRegistered(resp *pdpb.PutStoreResponse) {
	if bad := resp.GetHeader().GetError(); bad != nil {
		s.refused = true
		s.final = bad.GetType() == pdpb.ErrorType_STORE_TOMBSTONE || bad.GetType() == pdpb.ErrorType_DUPLICATED_ENTRY
		if !s.admitted() {
			s.cfg.Events.RegistrationRefused.Tell(event.RegistrationRefused{Store: s.id(), Why: bad.GetMessage()})
		}
		return
	}
	s.registered, s.refused = true, false
	s.moved = true // PD places nothing on a store before its first heartbeat
	if !s.admitted() {
		id := proto.Clone(s.ident).(*ordealpb.StoreIdent)
		id.Registered = true
		id.ClusterId = cmp.Or(id.GetClusterId(), resp.GetHeader().GetClusterId())
		s.keepIdent(id)
	}
	s.register()
}
