package store

import (
	"cmp"
	"strconv"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// After each start, a store registers its address, labels and disk with PD. It then offers to host
// the cluster's first region, which PD accepts from only one store. Periodic store heartbeats
// report its space and health from then on. PD may lose its data, so the store also repeats its
// registration now and then.

// FirstRegion and FirstPeer are the IDs of a cluster's first region and its first peer. PD
// allocates higher IDs.
const (
	FirstRegion = 1
	FirstPeer   = 2
)

// reregisterAfterHeartbeats is the number of consecutive store heartbeats that PD may leave
// unacknowledged before the store repeats its registration.
const reregisterAfterHeartbeats = 3

// refreshHeartbeats is the number of store heartbeats after which the store repeats its
// registration anyway. PD cannot tell which of two registrations is newer, so a delayed one from an
// earlier incarnation restores that incarnation's addresses and labels.
const refreshHeartbeats = 16

// register registers the store with PD and offers to bootstrap the cluster.
func (s *pdClient) register() {
	switch {
	case !s.registered:
		req := &pdpb.PutStoreRequest{Header: s.header(), Store: s.storeMeta()}
		s.sendRegistration(req, func(resp *ordealpb.PDResponse) {
			s.onRegistered(resp.GetPutStore(), resp.GetCheckpoint())
		})
	case !s.bootstrapped:
		req := &pdpb.BootstrapRequest{Header: s.header(), Store: s.storeMeta(), Region: s.firstRegion()}
		s.sendRegistration(req, func(resp *ordealpb.PDResponse) { s.onBootstrap(resp.GetBootstrap()) })
	}
}

// sendRegistration sends a registration or bootstrap request. If it fails, the next heartbeat
// restarts registration.
func (s *pdClient) sendRegistration(req proto.Message, onResponse func(*ordealpb.PDResponse)) {
	onFailure := func() { s.retryRegistration = true }
	if sent := s.call(0, req, onResponse, onFailure); !sent {
		onFailure()
	}
}

// storeMeta returns the descriptor with which the store registers. Its disk ID and API are passed
// as reserved labels.
func (s *pdClient) storeMeta() *metapb.Store {
	m := &metapb.Store{Id: s.cfg.StoreID, Address: s.cfg.Address.String()}
	if id := s.ident.GetDiskId(); id != 0 {
		m.Labels = append(m.Labels, &metapb.StoreLabel{Key: region.DiskLabel, Value: strconv.FormatUint(id, 16)})
	}
	if s.cfg.Txn {
		m.Labels = append(m.Labels, &metapb.StoreLabel{Key: region.APILabel, Value: region.APITxn})
	}
	for _, l := range s.cfg.Labels {
		m.Labels = append(m.Labels, &metapb.StoreLabel{Key: l.Key, Value: l.Value})
	}
	return m
}

// onRegistered handles PD's response to the store's registration. The first acceptance is recorded
// on disk, together with the cluster ID if the store had none, and with PD's checkpoint.
func (s *pdClient) onRegistered(resp *pdpb.PutStoreResponse, checkpoint *ordealpb.PDCheckpoint) {
	if refusal := resp.GetHeader().GetError(); refusal != nil {
		s.stopIfIncompatible(refusal)
		s.retryRegistration = true
		s.permanentlyRejected = refusal.GetType() == pdpb.ErrorType_STORE_TOMBSTONE ||
			refusal.GetType() == pdpb.ErrorType_DUPLICATED_ENTRY
		if refusal.GetType() == pdpb.ErrorType_STORE_TOMBSTONE {
			s.rejoin.onTombstone()
		}
		if !s.store().isAdmitted() {
			event.Publish(&s.cfg.Events.RegistrationRefused, event.RegistrationRefused{
				Store:  s.id(),
				Reason: refusal.GetMessage(),
			})
		}
		return
	}

	s.registered = true
	s.retryRegistration = false
	s.heartbeatDue = true // PD places no peers on a store before its first heartbeat
	if !s.store().isAdmitted() {
		id := proto.CloneOf(s.ident)
		id.Registered = true
		id.ClusterId = cmp.Or(id.GetClusterId(), resp.GetHeader().GetClusterId())
		if policyIn(checkpoint) != nil {
			// The store must never lead a region without the cluster's settings.
			s.ident = id
			s.recovery.onCheckpoint(checkpoint)
		}
		s.saveIdent(id)
	}
	s.rejoin.onRegistered()
	s.register()
}

// firstRegion returns the region that the store offers at bootstrap. It covers all keys and has one
// peer, on this store.
func (s *pdClient) firstRegion() *metapb.Region {
	return &metapb.Region{
		Id:          FirstRegion,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
		Peers:       []*metapb.Peer{{Id: FirstPeer, StoreId: s.cfg.StoreID}},
	}
}

// onBootstrap handles the bootstrap response. PD accepts only the first region offered. If the
// response to the first attempt was lost, PD rejects the retry even though it accepted this store's
// region, so on rejection the store looks the region up.
func (s *pdClient) onBootstrap(resp *pdpb.BootstrapResponse) {
	if resp.GetHeader().GetError() == nil {
		s.onFirstRegion(s.firstRegion())
		return
	}
	req := &pdpb.GetRegionByIDRequest{RegionId: FirstRegion}
	s.sendRegistration(req, func(resp *ordealpb.PDResponse) { s.onFirstRegion(resp.GetGetRegionById().GetRegion()) })
}

// onFirstRegion creates the first region if PD has it exactly as this store offered it and it has
// never existed on this store.
func (s *pdClient) onFirstRegion(r *metapb.Region) {
	s.bootstrapped = true
	if s.recovery.generation() != 0 || s.recovery.isSuspended() {
		return // a recovery replaces the first region if it has no replica
	}
	if !proto.Equal(r, s.firstRegion()) || s.peers[FirstRegion] != nil || s.tombstones[FirstRegion] != 0 {
		return
	}
	event.Publish(&s.cfg.Events.Bootstrapped, event.Bootstrapped{Store: s.id()})
	s.splits.writeInitialState(r, r.GetPeers()[0], nil, &peer{})
	s.store().commit()
	s.store().openSoleVoter(r)
}

// heartbeatStore sends a store heartbeat to PD.
func (s *pdClient) heartbeatStore() {
	s.findLeader()
	if s.retryRegistration {
		s.retryRegistration = false
		s.register()
	}
	if !s.store().isAdmitted() {
		return // the store cannot claim its ID until PD has registered its disk
	}

	s.unacknowledged++
	s.heartbeats++
	// A PD that does not respond may have lost its data. It then needs this store's address and
	// checkpoint.
	mayBeUnknown := s.unacknowledged > reregisterAfterHeartbeats
	refreshDue := s.heartbeats%refreshHeartbeats == 0
	if s.registered && (mayBeUnknown || refreshDue) {
		registration := &pdpb.PutStoreRequest{Header: s.header(), Store: s.storeMeta()}
		s.notifyPD(wire.Wrap(&ordealpb.PDRequest{SenderVersions: s.versionReport()}, registration))
	}

	stats := s.storeStats()
	event.Publish(&s.cfg.Events.StoreHeartbeatBuilt, event.StoreHeartbeatBuilt{Store: s.id(), Stats: stats})
	s.notifyPD(&ordealpb.PDRequest{
		SenderVersions:  s.versionReport(),
		SenderWatermark: s.watermarks.Durable(),
		Watermarks:      s.watermarks.OfEach(s.finder.Members()),
		BusyPercent:     uint32(s.busyPercent),
		Body: &ordealpb.PDRequest_StoreHeartbeat{
			StoreHeartbeat: &pdpb.StoreHeartbeatRequest{Header: s.header(), Stats: stats},
		},
	})
}

// storeStats returns the contents of a store heartbeat.
func (s *pdClient) storeStats() *pdpb.StoreStats {
	st := &pdpb.StoreStats{StoreId: s.cfg.StoreID, RegionCount: uint32(s.ranges.len()), UsedSize: s.eng.UsedBytes()}
	// If only its responses are lost, PD would otherwise return the leaders that this store hands
	// over.
	st.IsBusy = s.stopping || s.health.lacksPD() || s.store().IsRejoining()
	if s.health.isSlow() {
		st.SlowScore = slowScore
	}
	st.Capacity = s.cfg.CapacityBytes
	if st.Capacity > 0 {
		st.Available = s.space.availableBytes()
	}
	return st
}

// AnnounceStop makes the store report itself as busy from its next tick on, so that PD does not
// return the leaders that it hands over before it stops. It must be called between steps.
func (s *Store) AnnounceStop() {
	s.pd.stopping = true
	s.pd.heartbeatDue = true
}
