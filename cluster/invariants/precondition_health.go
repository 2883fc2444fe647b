package invariants

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/diskhealth"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
)

// Stores report their free space, the speed of their disks and their contact with PD to each other.
// This file keeps the truth behind those reports, and checks the decisions that rest on them.

var checkHealthDecision = newCheck("health of a store misjudged",
	"A store rejects new data exactly when it or a majority lacks space, and hands over only to a healthier store.")

// pdContactHeartbeats is the number of store heartbeats after which a store has lost or regained
// PD.
const pdContactHeartbeats = 4

// health is the state of a store that its reports must reflect.
type health struct {
	// clusterID is the ID in the packets that the store has accepted, or 0.
	clusterID uint64
	// isRegistered is true once the store is known to have registered with PD.
	isRegistered bool
	// unacknowledged counts the store heartbeats since PD's last acknowledgment.
	unacknowledged int
	// longestSync is the duration of the longest sync.
	longestSync time.Duration
	// disk is the latest verdict on the disk, and space the latest measurement of its free space.
	disk  event.DiskJudged
	space event.DiskMeasured
}

// lacksPD reports whether the store has lost its contact with PD.
func (h *health) lacksPD() bool { return h.unacknowledged > pdContactHeartbeats }

// isSlow reports whether the store's disk is slow.
func (h *health) isSlow() bool { return h.disk.Health == ordealpb.DiskHealth_DISK_SLOW }

// spaceStates returns the best and the worst state that the disk may have, given that the store has
// written less than a quarter of its reserve since it measured the free space.
func (h *health) spaceStates() (best, worst ordealpb.DiskState) {
	switch free, reserve := h.space.FreeBytes, h.space.ReserveBytes; {
	case free < reserve/4*3:
		return ordealpb.DiskState_FULL, ordealpb.DiskState_FULL
	case free < reserve:
		return ordealpb.DiskState_LOW, ordealpb.DiskState_FULL
	case free < reserve+reserve/2:
		return ordealpb.DiskState_AMPLE, ordealpb.DiskState_FULL
	}
	return ordealpb.DiskState_AMPLE, ordealpb.DiskState_AMPLE
}

// healthMessage is a message with the health of its sender.
type healthMessage interface {
	diskhealth.Report
	GetReachesPd() bool
}

// reportedHealth is the health in the latest message from another store.
type reportedHealth struct {
	// at is the tick at which the message arrived.
	at         uint64
	syncMillis uint32
	isSlow     bool
	// reachesPD is true if all messages since the tick reachesPDSince have reported contact with
	// PD.
	reachesPD      bool
	reachesPDSince uint64
	// lacksSpace is true if the latest Raft message has reported little free space.
	lacksSpace bool
}

// record records a message that arrives at the given tick.
func (h *reportedHealth) record(m healthMessage, tick uint64) {
	if !h.reachesPD {
		h.reachesPDSince = tick
	}
	h.at = tick
	h.syncMillis = m.GetSyncMillis()
	h.isSlow = m.GetDiskHealth() == ordealpb.DiskHealth_DISK_SLOW
	h.reachesPD = m.GetReachesPd()
}

// trackHealth maintains the health of each store, and the reports that it has received.
func (pc *preconditions) trackHealth() {
	event.On(&pc.StoreHeartbeatBuilt, func(e event.StoreHeartbeatBuilt) { pc.stores[e.Store].health.unacknowledged++ })
	event.On(&pc.DiskJudged, func(e event.DiskJudged) { pc.stores[e.Store].health.disk = e })
	event.On(&pc.DiskMeasured, func(e event.DiskMeasured) { pc.stores[e.Store].health.space = e })
	event.On(&pc.SyncCompleted, func(e event.SyncCompleted) {
		h := &pc.stores[e.Store].health
		h.longestSync = max(h.longestSync, e.Took)
	})
	event.On(&pc.PDRequestSent, func(e event.PDRequestSent) {
		if s := pc.stores[e.Store]; s != nil && e.Request.GetBootstrap() != nil {
			s.health.isRegistered = true
		}
	})
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		s := pc.stores[e.Store]
		s.health.clusterID = max(s.health.clusterID, e.Packet.GetClusterId())
		if ack := e.Packet.GetPd().GetStoreHeartbeat(); ack != nil && ack.GetHeader().GetError() == nil {
			s.health.unacknowledged = 0
		}
		if a := e.Packet.GetAlive(); a.GetSyncMillis() > 0 || a.GetReachesPd() { // older builds set neither
			s.link(a.GetStoreId()).health.record(a, s.ticks)
		}
	})
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		s := pc.stores[e.Store]
		h := &s.link(e.Envelope.GetFromPeer().GetStoreId()).health
		h.record(e.Envelope, s.ticks)
		h.lacksSpace = e.Envelope.GetDisk() != ordealpb.DiskState_AMPLE
	})
}

// watchHealth checks the decisions that depend on the health of stores.
func (pc *preconditions) watchHealth() {
	pc.onAction(&pc.HandedOver, func(r *replica) {
		objection := ""
		if to := region.FindPeerByID(r.region, r.transfer.to); r.store.hasExactClock() && !r.store.mayPrefer(to) {
			objection = fmt.Sprintf("store %d is no healthier", to.GetStoreId())
		}
		pc.verify(checkHealthDecision, r, "handed its leadership over", objection)
	})
	pc.onAction(&pc.SpaceLacked, func(r *replica) {
		pc.verify(checkHealthDecision, r, "rejected a write for lack of space", r.objectToLackOfSpace())
	})
	event.On(&pc.RequestStarted, func(e event.RequestStarted) {
		r := pc.replica(e.Store, e.Context.GetRegionId())
		if r == nil || e.Read || region.IsJoint(r.region) {
			return
		}
		hasSpace := func(m *metapb.Peer) bool { return !r.store.link(m.GetStoreId()).health.lacksSpace }
		if !isMajority(r.region, hasSpace) && storesValues(e.Request) {
			pc.verify(checkHealthDecision, r, "accepted new data", "no majority has reported enough space")
		}
	})
}

// isMajority reports whether a predicate holds for most voters of a region.
func isMajority(desc *metapb.Region, holds func(*metapb.Peer) bool) bool {
	isCounted := func(m *metapb.Peer) bool { return region.IsVoter(m) && holds(m) }
	return xslices.Count(desc.GetPeers(), isCounted) > region.CountVoters(desc)/2
}

// objectToLackOfSpace objects if the leader r and a majority of its voters certainly have enough
// space.
func (r *replica) objectToLackOfSpace() string {
	s := r.store
	lacksSpace := func(m *metapb.Peer) bool {
		return m.GetRole() != metapb.PeerRole_Learner && s.link(m.GetStoreId()).health.lacksSpace
	}
	canAppend := func(m *metapb.Peer) bool {
		heard := getOrCreate(r.contacts, m.GetId()).raftTick
		isResponsive := !r.hibernating && heard > r.activeSince && s.ticks-heard < s.ElectionTicks
		return m.GetId() == r.self().GetId() || (isResponsive && !lacksSpace(m))
	}
	switch _, worst := s.health.spaceStates(); {
	case worst != ordealpb.DiskState_AMPLE:
		return ""
	case !slices.ContainsFunc(r.region.GetPeers(), lacksSpace):
		return "no voter lacks space"
	case s.hasExactClock() && !region.IsJoint(r.region) && isMajority(r.region, canAppend):
		return "a majority has space, and responds"
	}
	return ""
}

// mayPrefer reports whether the store of m has recently reported better health than s has. Contact
// with PD counts before the speed of the disks.
func (s *storeModel) mayPrefer(m *metapb.Peer) bool {
	other := &s.link(m.GetStoreId()).health
	switch {
	case s.ticks-other.at > 3*s.ElectionTicks:
		return false
	case s.health.lacksPD() && other.reachesPD:
		return s.ticks-other.reachesPDSince >= pdContactHeartbeats*s.StoreHeartbeatTicks
	}
	isFaster := !other.isSlow && other.syncMillis > 0 && 2*other.syncMillis <= s.health.disk.SyncMillis
	return s.health.isSlow() && isFaster && (other.reachesPD || s.health.lacksPD())
}

// hasFasterVoter reports whether the hibernating leader r certainly can hand over because of its
// slow disk.
func (r *replica) hasFasterVoter() bool {
	s := r.store
	isFaster := func(m *metapb.Peer) bool {
		l := s.link(m.GetStoreId())
		isFit := region.IsVoter(m) && !l.health.lacksSpace && !s.mayFindSilent(l)
		return isFit && s.mayPrefer(m) && 2*l.health.syncMillis < s.health.disk.SyncMillis
	}
	return s.health.isSlow() && !s.health.lacksPD() && slices.ContainsFunc(r.region.GetPeers(), isFaster)
}
