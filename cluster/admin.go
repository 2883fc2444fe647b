package cluster

import (
	"bytes"
	"fmt"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// admin gives a nemesis's commands to a cluster, as an operator would: through a client.
type admin struct {
	// find returns the current description of a region, nil if there is none.
	find func(p world.Proc, id uint64) *metapb.Region
	// pdMembers is where the PD members are, in the order in which they are asked.
	pdMembers func() []world.Addr
	// timeout bounds one command.
	timeout time.Duration
	// replied is told of the regions in answers. It may be nil.
	replied *event.Topic[event.AdminReplied]
	// evicted are the stores that PD was ever told to relieve of leaders: a word of it may come late,
	// behind the one that ends it.
	evicted *[]world.NodeID
	// kept are the regions that were told to stay in a joint configuration, and have not left it for sure.
	kept map[uint64]bool
	// splitEmpty says that a region may be split where it has too little data: where there are thousands, most are
	// empty.
	splitEmpty bool
	// txn says that the cluster takes transactional calls, whose keys are encoded in borders.
	txn bool
}

// plain is the key that a border is made of, border the border of a key.
func (a admin) plain(border []byte) []byte {
	if a.txn && len(border) > 0 {
		return mvcc.Decode(border)
	}
	return border
}

func (a admin) border(key []byte) []byte {
	if a.txn {
		return mvcc.Encode(key)
	}
	return key
}

func (a admin) client(p world.Proc) *kvclient.Client {
	return newClient(p, a.pdMembers(), kvclient.Options{CallTimeout: a.timeout, OpTimeout: a.timeout})
}

func newClient(p world.Proc, pdMembers []world.Addr, o kvclient.Options) *kvclient.Client {
	return kvclient.New(p, pdMembers, o)
}

// hear tells of the region in an answer, if there is one.
func (a admin) hear(r *metapb.Region, err error) error {
	if err == nil && r != nil && a.replied != nil {
		a.replied.Tell(event.AdminReplied{Region: r})
	}
	return err
}

// TransferPD implements nemesis.PDMembers.
func (a admin) TransferPD(p world.Proc, to world.NodeID) error {
	return a.client(p).TransferPDLeader(uint64(to))
}

// TransferLeader implements nemesis.Transfers.
func (a admin) TransferLeader(p world.Proc, id uint64, to world.NodeID) error {
	r := a.find(p, id)
	m := region.FindPeer(r, uint64(to))
	if m == nil {
		return fmt.Errorf("region %d has no peer on store %d", id, to)
	}
	return a.client(p).TransferLeader(r, m)
}

// AddPeer implements nemesis.Members.
func (a admin) AddPeer(p world.Proc, id uint64, on world.NodeID) error {
	r := a.find(p, id)
	if r == nil {
		return fmt.Errorf("there is no region %d", id)
	}
	cl := a.client(p)
	peerID, err := cl.AllocID()
	if err != nil {
		return err
	}
	return a.hear(cl.ChangePeer(r, pdpb.ConfChangeType_AddNode, &metapb.Peer{Id: peerID, StoreId: uint64(on)}))
}

// RemovePeer implements nemesis.Members.
func (a admin) RemovePeer(p world.Proc, id uint64, from world.NodeID) error {
	r := a.find(p, id)
	m := region.FindPeer(r, uint64(from))
	if m == nil {
		return fmt.Errorf("region %d has no peer on store %d", id, from)
	}
	return a.hear(a.client(p).ChangePeer(r, pdpb.ConfChangeType_RemoveNode, m))
}

// ChangePeers implements nemesis.JointMembers.
func (a admin) ChangePeers(p world.Proc, id uint64, changes []nemesis.PeerChange, explicitLeave bool) error {
	r := a.find(p, id)
	if r == nil {
		return fmt.Errorf("there is no region %d", id)
	}
	cl := a.client(p)
	var asked []*pdpb.ChangePeer
	for _, c := range changes {
		m := region.FindPeer(r, uint64(c.Store))
		if m == nil {
			peerID, err := cl.AllocID()
			if err != nil {
				return err
			}
			m = &metapb.Peer{Id: peerID, StoreId: uint64(c.Store)}
		}
		asked = append(asked, &pdpb.ChangePeer{Peer: m, ChangeType: changeTypes[c.Kind]})
	}
	if explicitLeave {
		a.kept[id] = true
	}
	return a.hear(cl.ChangePeers(r, asked, explicitLeave))
}

// changeTypes says what kinds of changes are on the wire.
var changeTypes = map[nemesis.PeerChangeKind]pdpb.ConfChangeType{
	nemesis.MakeVoter:   pdpb.ConfChangeType_AddNode,
	nemesis.MakeLearner: pdpb.ConfChangeType_AddLearnerNode,
	nemesis.Drop:        pdpb.ConfChangeType_RemoveNode,
}

// LeaveJoint implements nemesis.JointMembers.
func (a admin) LeaveJoint(p world.Proc, id uint64) error {
	r := a.find(p, id)
	if r == nil {
		return fmt.Errorf("there is no region %d", id)
	}
	left, err := a.client(p).LeaveJoint(r)
	if err == nil {
		delete(a.kept, id)
	}
	return a.hear(left, err)
}

// Merge implements nemesis.Merges.
func (a admin) Merge(p world.Proc, source, target uint64) error {
	from, to := a.find(p, source), a.find(p, target)
	if from == nil || to == nil {
		return fmt.Errorf("there is no region %d or no region %d", source, target)
	}
	return a.client(p).Merge(from, to)
}

// Check implements nemesis.Health.
func (a admin) Check(p world.Proc, id uint64) error {
	r := a.find(p, id)
	if r == nil {
		return fmt.Errorf("there is no region %d", id)
	}
	return a.client(p).CheckConsistency(r)
}

// Split implements nemesis.Splits.
func (a admin) Split(p world.Proc, key []byte) error {
	return a.BatchSplit(p, [][]byte{key}, false)
}

// BatchSplit implements nemesis.BatchSplits.
func (a admin) BatchSplit(p world.Proc, keys [][]byte, right bool) error {
	parts, err := a.client(p).BatchSplit(keys, right)
	for _, r := range parts {
		_ = a.hear(r, nil)
	}
	return err
}

// To find keys to split at up to splitScan pairs are looked at, splitPiece at a time, and no further piece after
// splitLook: stores may give a single pair in an answer, and a nemesis has more to do.
const (
	splitScan  = 64
	splitPiece = 8
	splitLook  = 50 * time.Millisecond
)

// SplitKey implements nemesis.Splits.
func (a admin) SplitKey(p world.Proc, id uint64) []byte {
	if keys := a.dataKeys(p, a.find(p, id), 1); len(keys) > 0 {
		return keys[0]
	}
	if a.splitEmpty {
		if keys := a.SplitKeys(p, id, 1); len(keys) > 0 {
			return keys[0]
		}
	}
	return nil
}

// SplitKeys implements nemesis.BatchSplits. Where there are too few data, keys without any are added: regions may be
// empty.
func (a admin) SplitKeys(p world.Proc, id uint64, n int) [][]byte {
	n = min(n, region.SplitKeysMax)
	r := a.find(p, id)
	keys := a.dataKeys(p, r, n)
	if r == nil || len(keys) == n {
		return keys
	}
	last := r.GetStartKey()
	if len(keys) > 0 {
		last = keys[len(keys)-1]
	}
	for i := len(keys); i < n; i++ {
		key := append(bytes.Clone(a.plain(last)), emptySplit...)
		if key = a.border(append(key, byte('a'+i))); region.Contains(r, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// emptySplit stands in keys that regions are cut at where there are no data. No workload's keys have it.
const emptySplit = "~cut"

// look returns the first pairs of a region, as many as are soon found.
func (a admin) look(p world.Proc, r *metapb.Region) (pairs []*kvrpcpb.KvPair) {
	cl, start := a.client(p), r.GetStartKey()
	if a.txn {
		if t, err := cl.Begin(kvclient.TxnOptions{}); err == nil {
			pairs, _ = t.Scan(append(bytes.Clone(a.plain(start)), 0), a.plain(r.GetEndKey()), splitScan)
		}
		return pairs
	}
	for end := p.Now().Add(splitLook); len(pairs) < splitScan && (len(pairs) == 0 || p.Now() < end); {
		piece, _, err := cl.Scan(start, r.GetEndKey(), splitPiece)
		if pairs = append(pairs, piece...); err != nil || len(piece) < splitPiece {
			break
		}
		start = append(bytes.Clone(piece[len(piece)-1].GetKey()), 0)
	}
	return pairs
}

// dataKeys returns up to n keys that cut what is looked at into parts of about as many pairs each.
func (a admin) dataKeys(p world.Proc, r *metapb.Region, n int) [][]byte {
	if r == nil {
		return nil
	}
	pairs := a.look(p, r)
	// The first pair stays in front of all cuts.
	n = min(n, len(pairs)-1)
	var keys [][]byte
	for i := range max(n, 0) {
		keys = append(keys, a.border(pairs[(i+1)*len(pairs)/(n+1)].GetKey()))
	}
	return keys
}
