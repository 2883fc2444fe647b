package pdcheck

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

const (
	// mockRegionsMax bounds the number of regions.
	mockRegionsMax = 10
	// firstMockID is above all IDs that PD allocates during an exercise.
	firstMockID = 1_000_000
	// amountBits bounds sizes in MiB, key counts and loads, which are powers of 2.
	amountBits = 6
	// One in overtakeOdds commands is lost while its region or a store changes.
	overtakeOdds = 10
	// One in rollbackOdds merges is rolled back.
	rollbackOdds = 4
)

// mockRegion is the state of a region, in the form of its next heartbeat.
type mockRegion = pdpb.RegionHeartbeatRequest

func (c *mockCluster) nextID() uint64 {
	c.lastID++
	return c.lastID
}

// addFirstRegion adds a region with all keys. Its IDs are small, since PD allocates above them.
func (c *mockCluster) addFirstRegion(replicas int) *mockRegion {
	r := &mockRegion{
		Region:   &metapb.Region{Id: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}},
		Interval: oneSecond(),
	}
	for _, store := range c.stores[:replicas] {
		r.Region.Peers = append(r.Region.Peers, &metapb.Peer{Id: 1 + store, StoreId: store})
	}
	c.elect(r)
	c.regions = append(c.regions, r)
	return r
}

// oneSecond returns the interval over which a mock region measures its traffic.
func oneSecond() *pdpb.TimeInterval { return &pdpb.TimeInterval{EndTimestamp: 1} }

// changeRegion changes r at random, without a command from PD.
func (c *mockCluster) changeRegion(r *mockRegion) {
	p := xrand.Pick(c.rng, r.Region.Peers...)
	name := phrase.Region(r.Region.GetId())
	switch c.rng.IntN(11) {
	case 0:
		// A new leader reports its followers as pending until they respond.
		c.elect(r)
		r.PendingPeers = slices.Clone(r.Region.Peers)
		c.note("makes %s the leader of %s", mention(r.Leader.GetStoreId()), name)
	case 1:
		c.note("splits %s, if that is possible", name)
		c.split(r)
	case 2, 3:
		c.resize(r)
		c.note("gives %s %d MiB and %d keys", name, r.ApproximateSize/mebibyte, r.ApproximateKeys)
	case 4:
		c.note("reports the peer of %s on %s as pending", name, mention(p.GetStoreId()))
		r.PendingPeers = append(r.PendingPeers, p)
	case 5:
		c.note("reports the peer of %s on %s as down", name, mention(p.GetStoreId()))
		r.DownPeers = append(r.DownPeers, &pdpb.PeerStats{Peer: p})
	case 6:
		changePeers(r, c.randomChange(r), c.randomChange(r))
		c.elect(r) // the winner may be a voter that is being demoted
		c.resize(r)
		c.note("gives %s the peers %s, led by %s", name, formatPeers(r), mention(r.Leader.GetStoreId()))
	case 7:
		c.note("lets %s hibernate", name)
		c.quietUntil[r.Region.GetId()] = c.round + c.rng.IntN(faultRoundsMax)
	default:
		// PD does not see the states between several changes.
		for range xrand.Pick(c.rng, 1, 1, 2, 3) {
			changePeers(r, c.randomChange(r))
		}
		c.note("gives %s the peers %s", name, formatPeers(r))
	}
}

// formatPeers lists the peers of r.
func formatPeers(r *mockRegion) string { return xslices.Join(r.Region.Peers, ",", region.FormatPeer) }

// randomChange returns a change of r's peer on a random store.
func (c *mockCluster) randomChange(r *mockRegion) *pdpb.ChangePeer {
	store := xrand.Pick(c.rng, c.storeFor(r), c.anyStore())
	p := region.FindPeer(r.Region, store)
	if p == nil {
		p = &metapb.Peer{Id: c.nextID(), StoreId: store}
	}
	kind := xrand.Pick(c.rng,
		pdpb.ConfChangeType_AddNode, pdpb.ConfChangeType_AddLearnerNode, pdpb.ConfChangeType_RemoveNode)
	return &pdpb.ChangePeer{Peer: p, ChangeType: kind}
}

// elect makes a random voter the leader of r.
func (c *mockCluster) elect(r *mockRegion) {
	r.Leader = xrand.Pick(c.rng, xslices.Filter(r.Region.Peers, isVoter)...)
	r.Term++
}

// resize gives r a random size and a random load. Either may be unknown.
func (c *mockCluster) resize(r *mockRegion) {
	amount := func() uint64 { return 1 << min(c.rng.IntN(amountBits), c.rng.IntN(2*amountBits)) }
	isMeasured := xrand.Pick[uint64](c.rng, 0, 1, 1, 1, 1)
	r.ApproximateSize = isMeasured * amount() * mebibyte
	r.ApproximateKeys = isMeasured * amount()
	r.BytesRead = amount()
	r.BytesWritten = amount()
	r.KeysRead = amount()
	r.KeysWritten = amount()
	r.Interval = xrand.Pick(c.rng, nil, oneSecond(), oneSecond(), oneSecond())
}

// progress lets r recover by itself at random. A leader never reports itself as lagging.
func (c *mockCluster) progress(r *mockRegion) {
	recovers := c.rng.IntN(c.progressOdds) == 0
	isCurrent := func(p *metapb.Peer) bool {
		return recovers || p.GetId() == r.Leader.GetId() || region.FindPeerByID(r.Region, p.GetId()) == nil
	}
	r.PendingPeers = slices.DeleteFunc(r.PendingPeers, isCurrent)
	r.DownPeers = slices.DeleteFunc(r.DownPeers, func(s *pdpb.PeerStats) bool { return isCurrent(s.GetPeer()) })
	if recovers {
		c.leaveJoint(r)
	}
}

// execute executes a command of PD, unless it is stale. Sometimes it drops the command and makes a
// random change instead, so that PD must check the step again; rare commands are dropped more
// often. action identifies that change within the round.
func (c *mockCluster) execute(cmd *pdpb.RegionHeartbeatResponse, action int) {
	r := c.find(cmd.GetRegionId(), cmd.GetRegionEpoch())
	if r == nil {
		return
	}
	isRare := cmd.GetChangePeerV2() != nil || cmd.GetMerge() != nil
	isOvertaken := false
	c.act(action, func() {
		if !c.isCalm() && (c.rng.IntN(overtakeOdds) == 0 || (isRare && c.rng.IntN(2) == 0)) {
			target := cmd.GetMerge().GetTarget()
			other := cmp.Or(c.find(target.GetId(), target.GetRegionEpoch()), r)
			isOvertaken = true
			c.note("ignores a command for %s", phrase.Region(cmd.GetRegionId()))
			c.disturb(xrand.Pick(c.rng, r, other))
		}
	})
	switch {
	case isOvertaken:
	case cmd.GetChangePeer() != nil:
		changePeers(r, cmd.GetChangePeer())
	case len(cmd.GetChangePeerV2().GetChanges()) > 0:
		changePeers(r, cmd.GetChangePeerV2().GetChanges()...)
	case cmd.GetChangePeerV2() != nil:
		c.leaveJoint(r)
	case cmd.GetTransferLeader() != nil:
		r.Leader = cmd.GetTransferLeader().GetPeer()
		r.Term++
	case cmd.GetSplitRegion() != nil:
		c.split(r)
	case cmd.GetMerge() != nil:
		c.merge(r, cmd.GetMerge().GetTarget())
	}
}

// find returns the region with an ID if it has the given epoch, or nil.
func (c *mockCluster) find(id uint64, epoch *metapb.RegionEpoch) *mockRegion {
	return xslices.Find(c.regions, func(r *mockRegion) bool {
		return r.Region.GetId() == id && region.SameEpoch(r.Region.GetRegionEpoch(), epoch)
	})
}

// changePeers applies the valid ones of some changes. Several changes enter a joint configuration.
func changePeers(r *mockRegion, changes ...*pdpb.ChangePeer) {
	if region.IsJoint(r.Region) {
		return
	}
	isJoint := len(changes) > 1
	for _, change := range changes {
		if change.GetPeer().GetId() != r.Leader.GetId() && changePeer(r, change, isJoint) {
			r.Region.RegionEpoch.ConfVer++
		}
	}
}

// changePeer applies a change to a follower or a new peer, and reports whether it was valid.
func changePeer(r *mockRegion, change *pdpb.ChangePeer, isJoint bool) bool {
	store := change.GetPeer().GetStoreId()
	p := region.FindPeer(r.Region, store)
	if change.GetChangeType() == pdpb.ConfChangeType_RemoveNode {
		return !isJoint && region.RemovePeer(r.Region, store) != nil
	}
	isNew := p == nil
	if isNew {
		if len(r.Region.Peers) == region.PeersMax {
			return false
		}
		p = &metapb.Peer{Id: change.GetPeer().GetId(), StoreId: store, Role: metapb.PeerRole_Learner}
		r.Region.Peers = append(r.Region.Peers, p)
		r.PendingPeers = append(r.PendingPeers, p)
	}
	promotes := change.GetChangeType() == pdpb.ConfChangeType_AddNode
	switch {
	case promotes && p.Role == metapb.PeerRole_Learner:
		p.Role = metapb.PeerRole_IncomingVoter
	case !promotes && p.Role == metapb.PeerRole_Voter:
		p.Role = metapb.PeerRole_DemotingVoter
	default:
		return isNew
	}
	if !isJoint {
		p.Role = finalRole(p)
	}
	return true
}

// finalRole returns the role that p has after a joint configuration.
func finalRole(p *metapb.Peer) metapb.PeerRole {
	if region.IsVoter(p) {
		return metapb.PeerRole_Voter
	}
	return metapb.PeerRole_Learner
}

// leaveJoint ends the joint configuration of r, if any.
func (c *mockCluster) leaveJoint(r *mockRegion) {
	for _, p := range r.Region.Peers {
		if p.Role != finalRole(p) {
			p.Role = finalRole(p)
			r.Region.RegionEpoch.ConfVer++
		}
	}
	if !isVoter(region.FindPeerByID(r.Region, r.Leader.GetId())) {
		c.elect(r)
	}
}

// split splits r in the middle. Either half may keep the ID. If r cannot split, it only changes its
// size.
func (c *mockCluster) split(r *mockRegion) {
	c.resize(r)
	start := keyNumber(r.Region.GetStartKey(), 0)
	end := keyNumber(r.Region.GetEndKey(), math.MaxUint16)
	middle := start + (end-start)/2
	if len(c.regions) == mockRegionsMax || middle == start || region.IsJoint(r.Region) {
		return
	}
	r.Region.RegionEpoch.Version++
	right := proto.CloneOf(r)
	r.Region.EndKey = binary.BigEndian.AppendUint16(nil, middle)
	right.Region.StartKey = r.Region.EndKey
	c.regions = slices.Insert(c.regions, slices.Index(c.regions, r)+1, right)

	created := xrand.Pick(c.rng, r, right)
	created.Region.Id = c.nextID()
	for _, p := range created.Region.Peers {
		p.Id = c.nextID()
	}
	c.elect(created)
	c.resize(created)
}

// keyNumber returns the number that a key encodes, or unbounded for the empty key.
func keyNumber(key []byte, unbounded uint16) uint16 {
	if len(key) == 0 {
		return unbounded
	}
	return binary.BigEndian.Uint16(key)
}

// merge prepares the merge of source, and then commits it or rolls it back.
func (c *mockCluster) merge(source *mockRegion, planned *metapb.Region) {
	epoch := source.Region.RegionEpoch
	epoch.Version++
	epoch.ConfVer++
	c.send(proto.CloneOf(source))
	c.later[c.round+1] = append(c.later[c.round+1], proto.CloneOf(source))

	target := c.find(planned.GetId(), planned.GetRegionEpoch())
	index := slices.Index(c.regions, source)
	commits := target != nil && c.rng.IntN(rollbackOdds) > 0
	switch {
	case commits && slices.Index(c.regions, target) == index-1:
		target.Region.EndKey = source.Region.EndKey
	case commits && slices.Index(c.regions, target) == index+1:
		target.Region.StartKey = source.Region.StartKey
	default:
		epoch.Version++
		return
	}
	target.Region.RegionEpoch.Version = max(target.Region.RegionEpoch.Version, epoch.Version) + 1
	c.regions = slices.Delete(c.regions, index, index+1)

	// A split keeps up the number of regions, and may open a gap for the source's late heartbeat.
	c.send(proto.CloneOf(target))
	c.split(xrand.Pick(c.rng, target, c.anyRegion()))
}
