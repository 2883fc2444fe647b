package store

import (
	"errors"
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// A store that has lost its disk must not rejoin with an empty disk under its old ID: its peers
// would vote again and acknowledge entries that they no longer have. An empty disk alone does not
// show whether the store is new. Each empty disk therefore gets a random ID, which PD records with
// the store ID. PD rejects a store with a different disk ID, which then needs a new store ID. A
// store does not participate in any region until it has registered with PD once.

// loadIdent checks that the disk belongs to this store, or initializes an empty disk. It also
// returns an error if the disk was created for the other API, or has an unsupported version.
func (s *pdClient) loadIdent() error {
	v, ok := s.eng.Get(engine.StoreIdentKey())
	if !ok {
		// Registration waits until this write is durable, because a crash would lose the disk ID.
		s.saveIdent(&ordealpb.StoreIdent{StoreId: s.cfg.StoreID, DiskId: s.env.Nonce, Txn: s.cfg.Txn})
		return nil
	}

	id := wire.MustDecode[ordealpb.StoreIdent](v)
	if id.GetStoreId() != s.cfg.StoreID {
		return fmt.Errorf("store %d: the disk belongs to store %d of cluster %d: start the store with its own data",
			s.cfg.StoreID, id.GetStoreId(), id.GetClusterId())
	}
	if id.GetTxn() != s.cfg.Txn {
		return fmt.Errorf("store %d: data was created with -api=%s, but the store was started with -api=%s",
			s.cfg.StoreID, apiName(id.GetTxn()), apiName(s.cfg.Txn))
	}
	s.ident = id
	if err := s.checkDiskVersion(); err != nil {
		return err
	}
	// The store may have stopped just after it recorded the version.
	s.eng.UseVersion(s.store().ClusterVersion())
	return nil
}

// checkNotPDDisk returns an error if the disk has a record of PD, whose members keep an identity of
// another format under the same key.
func (s *pdClient) checkNotPDDisk() (err error) {
	start, end := engine.PDRange("")
	s.eng.Scan(start, end, func(_, _ []byte) bool {
		err = errors.New("the disk belongs to a member of PD: start the store with its own data")
		return false
	})
	return err
}

// HasDiskOf reports whether the store has the disk that is named in a registration at PD.
func (s *Store) HasDiskOf(registered *metapb.Store) bool {
	disk := region.Label(registered, region.DiskLabel)
	return disk == "" || disk == region.Label(s.pd.storeMeta(), region.DiskLabel)
}

// saveIdent replaces the disk's identity and commits the batch. It does not wait for a sync.
func (s *pdClient) saveIdent(id *ordealpb.StoreIdent) {
	s.ident = id
	s.batch.Put(engine.StoreIdentKey(), wire.Marshal(id))
	s.store().commit()
	s.eng.UseVersion(s.store().ClusterVersion())
}

// ClusterID returns the ID of the store's cluster, or 0 if the store has not joined one yet.
func (s *Store) ClusterID() uint64 { return s.pd.ident.GetClusterId() }

// isOtherCluster reports whether a packet is from another cluster. Region and peer IDs are not
// unique across clusters, so such a packet could make this store destroy a replica.
func (s *Store) isOtherCluster(pkt *ordealpb.StorePacket) bool {
	localID, senderID := s.ClusterID(), pkt.GetClusterId()
	return localID != 0 && senderID != 0 && localID != senderID
}

// header returns a request header with the store's cluster ID, or nil if the ID is unknown.
func (s *pdClient) header() *pdpb.RequestHeader {
	if s.store().ClusterID() == 0 {
		return nil
	}
	return &pdpb.RequestHeader{ClusterId: s.store().ClusterID()}
}

// isAdmitted reports whether the store may participate in regions. That is so once PD has accepted
// its disk, even if PD is unreachable after a restart. A disk without an ID needs no admission.
func (s *Store) isAdmitted() bool { return s.pd.ident.GetRegistered() || s.pd.ident.GetDiskId() == 0 }
