package core

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// RegionInfo is the state of a region according to one heartbeat. It must not be modified once it
// has been passed to a Cluster, because snapshots share it.
type RegionInfo struct {
	Region *metapb.Region
	// Leader is the peer that sent the heartbeat. It is nil for a region that was loaded from disk
	// or bootstrapped and has not sent a heartbeat yet.
	Leader *metapb.Peer `restart:"volatile"`
	// Term is the leader's Raft term, or 0 if the leader is unknown.
	Term uint64 `restart:"volatile"`
	// Down are the peers from which the leader has received no recent message.
	Down []*pdpb.PeerStats `restart:"volatile"`
	// Pending are the peers that need a snapshot or are far behind in the log.
	Pending []*metapb.Peer `restart:"volatile"`
	// Progress describes how the pending peers and the learners catch up.
	Progress []*Progress `restart:"volatile"`
	// ApproximateSize is the size in bytes, or 0 if unknown.
	ApproximateSize uint64 `restart:"volatile"`
	// ApproximateKeys is the number of keys. It is meaningful only if the size is known, and is 1
	// only if the region certainly has no second key.
	ApproximateKeys uint64 `restart:"volatile"`
	// Load is the client traffic of the region.
	Load Load `restart:"volatile"`
	// Unmeasured is true if Load is zero only because no leader has measured this range yet, as
	// after a split.
	Unmeasured bool `restart:"volatile"`
	// Reported is the arrival time of the heartbeat, or 0 if there was none since this PD leader
	// was elected. Later heartbeats that change nothing do not update it; see
	// Cluster.LastHeartbeat.
	Reported world.Time `restart:"volatile"`
	// LastSplit is the latest time at which the region may have been split. Split times are not
	// persisted, so it is the arrival of the first heartbeat that this PD leader received from the
	// region, or of the last one that showed a narrower range. ProcessHeartbeat sets it.
	LastSplit world.Time `restart:"volatile"`
}

// Load is a region's read and write traffic in bytes and keys per second. It is zero if unknown.
type Load struct {
	ReadBytes  uint64
	WriteBytes uint64
	ReadKeys   uint64
	WriteKeys  uint64
}

// KeyCost is the load of reading or writing a key in addition to its size, in bytes. Without it,
// small values would count for nothing, although each request costs processor time.
const KeyCost = 512

// Writes returns the load of the writes in bytes per second, including the KeyCost.
func (l Load) Writes() uint64 { return l.WriteBytes + KeyCost*l.WriteKeys }

// Total is like Writes, for both reads and writes.
func (l Load) Total() uint64 { return l.Writes() + l.ReadBytes + KeyCost*l.ReadKeys }

// FromHeartbeat converts a heartbeat to a RegionInfo. The result shares the messages in req, so the
// caller must not modify them afterward.
func FromHeartbeat(req *pdpb.RegionHeartbeatRequest) *RegionInfo {
	return &RegionInfo{
		Region:          req.GetRegion(),
		Leader:          req.GetLeader(),
		Term:            req.GetTerm(),
		Down:            req.GetDownPeers(),
		Pending:         req.GetPendingPeers(),
		ApproximateSize: req.GetApproximateSize(),
		ApproximateKeys: req.GetApproximateKeys(),
		Load:            loadFromHeartbeat(req),
		Unmeasured:      req.GetInterval() == nil,
	}
}

// loadFromHeartbeat returns the traffic rates over the heartbeat's interval, or zero if the
// interval is missing or empty.
func loadFromHeartbeat(req *pdpb.RegionHeartbeatRequest) Load {
	from := req.GetInterval().GetStartTimestamp()
	to := req.GetInterval().GetEndTimestamp()
	if to <= from {
		return Load{}
	}
	seconds := to - from
	return Load{
		ReadBytes:  req.GetBytesRead() / seconds,
		WriteBytes: req.GetBytesWritten() / seconds,
		ReadKeys:   req.GetKeysRead() / seconds,
		WriteKeys:  req.GetKeysWritten() / seconds,
	}
}

// ID returns the region ID.
func (r *RegionInfo) ID() uint64 { return r.Region.GetId() }

// LeaderStore returns the ID of the leader's store, or 0 if the leader is unknown.
func (r *RegionInfo) LeaderStore() uint64 { return r.Leader.GetStoreId() }

// IsPending reports whether the given peer is in r.Pending.
func (r *RegionInfo) IsPending(peerID uint64) bool {
	return slices.ContainsFunc(r.Pending, func(p *metapb.Peer) bool { return p.GetId() == peerID })
}

// IsDown reports whether the given peer is in r.Down.
func (r *RegionInfo) IsDown(peerID uint64) bool {
	return slices.ContainsFunc(r.Down, func(s *pdpb.PeerStats) bool { return s.GetPeer().GetId() == peerID })
}

// String formats r on one line, such as
//
//	r1001 [a,m) v2 c3 {s1:1002,s2:1003} leader=1 term=5 pending=2 down=3 size=4096
//
// where leader, pending and down are store IDs, and read and write are in bytes per second. Empty
// and zero fields are omitted.
func (r *RegionInfo) String() string {
	s := region.Format(r.Region)
	if r.Leader != nil {
		s += fmt.Sprintf(" leader=%d term=%d", r.LeaderStore(), r.Term)
	}
	down := xslices.Map(r.Down, (*pdpb.PeerStats).GetPeer)
	s += formatStores("pending", r.Pending) + formatStores("down", down)
	s += formatCount("size", r.ApproximateSize) + formatCount("keys", r.ApproximateKeys)
	s += formatCount("read", r.Load.ReadBytes) + formatCount("write", r.Load.WriteBytes)
	return s
}

// validate returns ErrInvalid if r is malformed. A valid region preserves the invariants of the
// region tree and the store counts.
func (r *RegionInfo) validate() error {
	if err := r.checkFields(); err != nil {
		return fmt.Errorf("%w: %w in %s", ErrInvalid, err, region.Format(r.Region))
	}
	return nil
}

// checkFields returns an error that describes the first malformed field of r, or nil.
func (r *RegionInfo) checkFields() error {
	m := r.Region
	switch {
	case m.GetId() == 0:
		return errors.New("missing ID")
	case m.GetRegionEpoch().GetVersion() == 0 || m.GetRegionEpoch().GetConfVer() == 0:
		return errors.New("missing epoch")
	case len(m.GetEndKey()) > 0 && bytes.Compare(m.GetStartKey(), m.GetEndKey()) >= 0:
		return errors.New("empty key range")
	case len(m.GetPeers()) == 0 || len(m.GetPeers()) > region.PeersMax:
		return fmt.Errorf("%d peers (want 1..%d)", len(m.GetPeers()), region.PeersMax)
	case r.Leader != nil && !isPeer(m, r.Leader):
		return fmt.Errorf("leader %s is not a peer", region.FormatPeer(r.Leader))
	}
	for i, p := range m.GetPeers() {
		for _, q := range slices.Backward(m.GetPeers()[:i]) {
			if p.GetStoreId() == q.GetStoreId() || p.GetId() == q.GetId() {
				return fmt.Errorf("peers %s and %s share an ID or a store",
					region.FormatPeer(q), region.FormatPeer(p))
			}
		}
		if p.GetId() == 0 || p.GetStoreId() == 0 {
			return fmt.Errorf("peer %s lacks an ID or a store", region.FormatPeer(p))
		}
	}
	return nil
}

// isPeer reports whether m has a peer with p's ID on p's store. It ignores p's role.
func isPeer(m *metapb.Region, p *metapb.Peer) bool {
	q := region.FindPeerByID(m, p.GetId())
	return q != nil && q.GetStoreId() == p.GetStoreId()
}

// formatStores formats the stores of peers as " name=1,2", or returns "" if there are none.
func formatStores(name string, peers []*metapb.Peer) string {
	if len(peers) == 0 {
		return ""
	}
	return " " + name + "=" + xslices.Join(peers, ",", func(p *metapb.Peer) string {
		return fmt.Sprint(p.GetStoreId())
	})
}

// formatCount formats n as " name=n", or returns "" if n is 0.
func formatCount(name string, n uint64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" %s=%d", name, n)
}
