// Package admin executes a nemesis's commands through a client, as an operator would. It works
// alike on simulated and real clusters.
package admin

import (
	"bytes"
	"fmt"
	"time"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// Config describes the cluster on which an [Admin] works.
type Config struct {
	// FindRegion returns the current descriptor of a region, or nil if the region does not exist.
	FindRegion func(p world.Proc, id uint64) *metapb.Region
	// PDMembers returns the addresses of the PD members, in the order in which they are tried.
	PDMembers func() []world.Addr
	// Timeout bounds one request, including its retries.
	Timeout time.Duration
	// Replies receives the region descriptors found in responses. It may be nil.
	Replies *event.Topic[event.AdminReplied]
	// SplitEmpty allows splitting regions that have too little data. In a cluster with thousands of
	// regions, most are empty.
	SplitEmpty bool
	// Txn is true if the cluster serves the transactional API, where region boundaries are encoded
	// keys.
	Txn bool
}

// Admin implements the nemesis capabilities that need only a client. It uses a new client for each
// command, so that no command depends on what an earlier one has cached.
type Admin struct {
	cfg Config
	// explicitJoint holds the regions that were asked to stay in a joint configuration and are not
	// known to have left it.
	explicitJoint map[uint64]bool
}

// New returns an Admin for the cluster that cfg describes.
func New(cfg Config) *Admin {
	return &Admin{cfg: cfg, explicitJoint: map[uint64]bool{}}
}

// StaysJoint reports whether a region was asked to stay in a joint configuration and is not known
// to have left it.
func (a *Admin) StaysJoint(id uint64) bool { return a.explicitJoint[id] }

// UserKey returns the user key of a region boundary. It is the inverse of [Admin.Boundary].
func (a *Admin) UserKey(boundary []byte) []byte {
	if a.cfg.Txn && len(boundary) > 0 {
		return mvcc.Decode(boundary)
	}
	return boundary
}

// KeysBetween implements target.Traits.KeysBetween. It describes failures, so it accepts a boundary
// that a broken store has not encoded.
func (a *Admin) KeysBetween(start, end []byte) world.KeyRange {
	decode := func(boundary []byte) string {
		if !mvcc.IsEncodedKey(boundary) {
			return string(boundary)
		}
		return string(a.UserKey(boundary))
	}
	return world.KeyRange{Start: decode(start), End: decode(end)}
}

// Boundary returns the region boundary for a user key.
func (a *Admin) Boundary(key []byte) []byte {
	if a.cfg.Txn {
		return mvcc.Encode(key)
	}
	return key
}

// AdminClient returns a new client whose requests time out after Config.Timeout.
func (a *Admin) AdminClient(p world.Proc) *kvclient.Client {
	timeout := a.cfg.Timeout
	return kvclient.New(p, a.cfg.PDMembers(), kvclient.Options{CallTimeout: timeout, OpTimeout: timeout})
}

// publishRegion publishes the region of a successful response. It does nothing if r is nil.
func (a *Admin) publishRegion(r *metapb.Region) {
	if r != nil && a.cfg.Replies != nil {
		event.Publish(a.cfg.Replies, event.AdminReplied{Region: r})
	}
}

// publishResult publishes the region that a request has changed, unless the request has failed. It
// returns err.
func (a *Admin) publishResult(changed *metapb.Region, err error) error {
	if err == nil {
		a.publishRegion(changed)
	}
	return err
}

// TransferPD implements target.PDMembers.
func (a *Admin) TransferPD(p world.Proc, to world.NodeID) error {
	return a.AdminClient(p).TransferPDLeader(uint64(to))
}

// TransferLeader implements target.Transfers.
func (a *Admin) TransferLeader(p world.Proc, id uint64, to world.NodeID) error {
	r := a.cfg.FindRegion(p, id)
	m := region.FindPeer(r, uint64(to))
	if m == nil {
		return fmt.Errorf("region %d has no peer on s%d", id, to)
	}
	return a.AdminClient(p).TransferLeader(r, m)
}

// AddPeer implements target.Members.
// It allocates a peer ID from PD, and adds the peer as a voter.
func (a *Admin) AddPeer(p world.Proc, id uint64, storeID world.NodeID) error {
	r := a.cfg.FindRegion(p, id)
	if r == nil {
		return fmt.Errorf("region %d not found", id)
	}
	cl := a.AdminClient(p)
	peerID, err := cl.AllocID()
	if err != nil {
		return err
	}
	peer := &metapb.Peer{Id: peerID, StoreId: uint64(storeID)}
	return a.publishResult(cl.AddVoter(r, peer))
}

// RemovePeer implements target.Members.
func (a *Admin) RemovePeer(p world.Proc, id uint64, from world.NodeID) error {
	r := a.cfg.FindRegion(p, id)
	m := region.FindPeer(r, uint64(from))
	if m == nil {
		return fmt.Errorf("region %d has no peer on s%d", id, from)
	}
	return a.publishResult(a.AdminClient(p).ChangePeer(r, pdpb.ConfChangeType_RemoveNode, m))
}

// ChangePeers implements target.JointMembers. A change for a store without a peer gets a new peer
// ID. If explicitLeave is true, the region is recorded as staying joint even if the call fails,
// because the request may still take effect.
func (a *Admin) ChangePeers(p world.Proc, id uint64, changes []target.PeerChange, explicitLeave bool) error {
	r := a.cfg.FindRegion(p, id)
	if r == nil {
		return fmt.Errorf("region %d not found", id)
	}
	cl := a.AdminClient(p)
	var requests []*pdpb.ChangePeer
	for _, c := range changes {
		m := region.FindPeer(r, uint64(c.Store))
		if m == nil {
			peerID, err := cl.AllocID()
			if err != nil {
				return err
			}
			m = &metapb.Peer{Id: peerID, StoreId: uint64(c.Store)}
		}
		requests = append(requests, &pdpb.ChangePeer{Peer: m, ChangeType: changeTypes[c.Kind]})
	}
	if explicitLeave {
		a.explicitJoint[id] = true
	}
	return a.publishResult(cl.ChangePeers(r, requests, explicitLeave))
}

// changeTypes maps each kind of peer change to its wire type.
var changeTypes = map[target.PeerChangeKind]pdpb.ConfChangeType{
	target.MakeVoter:   pdpb.ConfChangeType_AddNode,
	target.MakeLearner: pdpb.ConfChangeType_AddLearnerNode,
	target.Drop:        pdpb.ConfChangeType_RemoveNode,
}

// LeaveJoint implements target.JointMembers.
func (a *Admin) LeaveJoint(p world.Proc, id uint64) error {
	r := a.cfg.FindRegion(p, id)
	if r == nil {
		return fmt.Errorf("region %d not found", id)
	}
	changed, err := a.AdminClient(p).LeaveJoint(r)
	if err != nil {
		return err
	}
	delete(a.explicitJoint, id)
	a.publishRegion(changed)
	return nil
}

// Merge implements target.Merges.
func (a *Admin) Merge(p world.Proc, source, target uint64) error {
	from := a.cfg.FindRegion(p, source)
	to := a.cfg.FindRegion(p, target)
	if from == nil || to == nil {
		return fmt.Errorf("region %d or region %d not found", source, target)
	}
	return a.AdminClient(p).Merge(from, to)
}

// Check implements target.Losses.
func (a *Admin) Check(p world.Proc, id uint64) error {
	r := a.cfg.FindRegion(p, id)
	if r == nil {
		return fmt.Errorf("region %d not found", id)
	}
	return a.AdminClient(p).CheckConsistency(r)
}

// Split implements target.Splits.
func (a *Admin) Split(p world.Proc, key []byte) error {
	return a.BatchSplit(p, [][]byte{key}, false /* right */)
}

// BatchSplit implements target.BatchSplits.
func (a *Admin) BatchSplit(p world.Proc, keys [][]byte, right bool) error {
	parts, err := a.AdminClient(p).BatchSplit(keys, right)
	for _, r := range parts {
		a.publishRegion(r)
	}
	return err
}

// Split keys are chosen from the first pairs of a region, which a scan finds.
const (
	// splitScanPairsMax bounds the pairs from which split keys are chosen.
	splitScanPairsMax = 64
	// splitScanBatch is the number of pairs per request.
	splitScanBatch = 8
	// splitScanTimeout is the time after which no further request is sent. It is needed because a
	// store may return a single pair per response.
	splitScanTimeout = 50 * time.Millisecond
)

// SplitKey implements target.Splits. It returns the median of the region's first pairs, or nil if
// the region has too little data and Config.SplitEmpty is false.
func (a *Admin) SplitKey(p world.Proc, id uint64) []byte {
	r := a.cfg.FindRegion(p, id)
	keys, err := a.dataKeys(p, r, 1)
	// A region that cannot be read now may well have data, and can be split at any key.
	if err != nil || a.cfg.SplitEmpty {
		keys = a.addUnusedKeys(r, keys, 1)
	}
	if len(keys) == 0 {
		return nil
	}
	return keys[0]
}

// SplitKeys implements target.BatchSplits. If the region has too little data, it adds unused keys,
// which produces empty regions.
func (a *Admin) SplitKeys(p world.Proc, id uint64, n int) [][]byte {
	n = min(n, region.SplitKeysMax)
	r := a.cfg.FindRegion(p, id)
	keys, _ := a.dataKeys(p, r, n) // unused keys replace those that could not be read
	return a.addUnusedKeys(r, keys, n)
}

// addUnusedKeys appends keys of r that no workload uses, until there are n or the range has no more.
func (a *Admin) addUnusedKeys(r *metapb.Region, keys [][]byte, n int) [][]byte {
	if r == nil || len(keys) == n {
		return keys
	}
	last := r.GetStartKey()
	if len(keys) > 0 {
		last = keys[len(keys)-1]
	}
	for i := len(keys); i < n; i++ {
		key := append(bytes.Clone(a.UserKey(last)), emptySplitSuffix...)
		// The keys stay printable, or no workload could have a key in the new regions.
		const letters = 'z' - 'a'
		key = append(key, bytes.Repeat([]byte{'z'}, i/letters)...)
		key = a.Boundary(append(key, byte('a'+i%letters)))
		if region.Contains(r, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// emptySplitSuffix is part of the split keys generated for ranges without data. No workload key
// contains it.
const emptySplitSuffix = "~cut"

// scanHead returns the first pairs of a region, within the limits splitScanPairsMax and
// splitScanTimeout. After an error, it returns the pairs that it has read so far.
func (a *Admin) scanHead(p world.Proc, r *metapb.Region) (pairs []*kvrpcpb.KvPair, err error) {
	cl := a.AdminClient(p)
	start := r.GetStartKey()
	if a.cfg.Txn {
		t, err := cl.Begin(kvclient.TxnOptions{})
		if err != nil {
			return nil, err
		}
		return t.Scan(successor(a.UserKey(start)), a.UserKey(r.GetEndKey()), splitScanPairsMax)
	}

	deadline := p.Now().Add(splitScanTimeout)
	for {
		page, _, err := cl.Scan(start, r.GetEndKey(), splitScanBatch)
		pairs = append(pairs, page...)
		exhausted := err != nil || len(page) < splitScanBatch
		if exhausted || len(pairs) >= splitScanPairsMax || p.Now() >= deadline {
			return pairs, err
		}
		start = successor(page[len(page)-1].GetKey())
	}
}

// successor returns the smallest key after key.
func successor(key []byte) []byte { return append(bytes.Clone(key), 0) }

// dataKeys returns up to n keys that divide the scanned pairs into parts of about equal size. It also
// returns the error that has ended the scan, if any.
func (a *Admin) dataKeys(p world.Proc, r *metapb.Region, n int) ([][]byte, error) {
	if r == nil {
		return nil, nil
	}
	pairs, err := a.scanHead(p, r)
	// The first pair precedes all split keys.
	n = min(n, len(pairs)-1)
	var keys [][]byte
	for i := range max(n, 0) {
		firstOfPart := pairs[(i+1)*len(pairs)/(n+1)]
		keys = append(keys, a.Boundary(firstOfPart.GetKey()))
	}
	return keys, err
}
