package invariants

import (
	"bytes"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// This file models the state that each node's disk keeps in the worst power loss. The model is
// built from the writes that reach the disk, and not from the node's own events. It therefore also
// lacks any state that a node has failed to write.

// versions holds the durable value of some state, and the values that are not synced yet.
type versions[T any] struct {
	durable T
	// unsynced holds the value after each later engine commit that has changed it, oldest first.
	unsynced []version[T]
}

// version is the value of some state after an engine commit.
type version[T any] struct {
	commit uint64
	value  T
}

// latest returns the last value that was written, whether or not it is durable.
func (v *versions[T]) latest() *T {
	if n := len(v.unsynced); n > 0 {
		return &v.unsynced[n-1].value
	}
	return &v.durable
}

// write returns the value after the given commit for the caller to change, and reports whether this
// is the commit's first change.
func (v *versions[T]) write(commit uint64) (value *T, first bool) {
	n := len(v.unsynced)
	first = n == 0 || v.unsynced[n-1].commit != commit
	if first {
		v.unsynced = append(v.unsynced, version[T]{commit: commit, value: *v.latest()})
	}
	return v.latest(), first
}

// sync records that the commits up to the given one are durable.
func (v *versions[T]) sync(commit uint64) {
	n := 0
	for n < len(v.unsynced) && v.unsynced[n].commit <= commit {
		n++
	}
	if n > 0 {
		v.durable = v.unsynced[n-1].value
		v.unsynced = slices.Delete(v.unsynced, 0, n)
	}
}

// rollBack records that the commits up to the given one are durable, and that the others are lost.
func (v *versions[T]) rollBack(commit uint64) {
	v.sync(commit)
	v.unsynced = nil
}

// diskModel is the state on the disk of a store or a PD member.
type diskModel struct {
	node versions[diskNode]
	// replicas holds the state of each region, by its ID.
	replicas map[uint64]*versions[diskReplica]
	// wiped is true if the disk has ever been erased.
	wiped bool
}

// diskNode is the state that concerns a whole node.
type diskNode struct {
	// identityCommit is the engine commit that first wrote the node's identity, or 0.
	identityCommit uint64
	// attempt is the attempt of a recovery for which a store is suspended, or 0.
	attempt uint64
	// hasPlan is true if the store has prepared the plan of that attempt.
	hasPlan bool
	// membersVersion is the version of a PD member's list of members.
	membersVersion uint64
	// admission is a PD member's record of disks, or nil.
	admission *ordealpb.PDAdmission
	// watermark is the node's own watermark.
	watermark uint64
}

// diskReplica is the state that concerns one region on one node.
type diskReplica struct {
	term, vote uint64
	// lastEntry is the index of the entry that was written last, and thus ends the log.
	lastEntry uint64
	// firstWritten is the first index that this version's commit has written, or 0.
	firstWritten uint64
	// applied is the applied index.
	applied uint64
	epoch   checker.Epoch
	// endedPeer is the highest ID among the peers that can never serve on the node again.
	endedPeer uint64
	// endedTerm is the highest term that a destroyed peer had reached.
	endedTerm uint64
	// merged is true if a tombstone records that the region was merged into another.
	merged bool
}

// lastIndex returns the index up to which the replica has the log, or a snapshot of it.
func (r *diskReplica) lastIndex() uint64 { return max(r.lastEntry, r.applied) }

// cannotVoteForOther reports whether the replica can never vote for another peer than
// candidate in a term.
func (r *diskReplica) cannotVoteForOther(term, candidate uint64) bool {
	return r.term > term || (r.term == term && r.vote == candidate)
}

// hasEpoch reports whether the replica has reached an epoch.
func (r *diskReplica) hasEpoch(e checker.Epoch) bool {
	return r.epoch.ConfVer >= e.ConfVer && r.epoch.Version >= e.Version
}

// The keys and fields that the model reads.
var (
	identityKey          = engine.StoreIdentKey()
	recoveryKey          = engine.StoreRecoveryKey()
	watermarksKey        = engine.WatermarksKey()
	regionStatePrefix, _ = engine.RegionStateRange()
	pdAdmissionKey       = engine.PDAdmissionKey()
	pdMembersKey         = engine.PDKey("members")

	appliedIndexField  = fieldNumber(&ordealpb.ApplyState{}, "applied_index")
	truncatedTermField = fieldNumber(&ordealpb.ApplyState{}, "truncated_term")
)

// trackDisks maintains the models of the disks. It needs [Observer.WatchDisks].
func trackDisks(ob *Observer) {
	event.On(&ob.KeyWritten, ob.onKeyWritten)
	event.On(&ob.EntryWritten, func(e event.EntryWritten) {
		r := ob.writeReplica(e.Store, e.Region, e.Commit)
		r.lastEntry = e.Index
		if r.firstWritten == 0 || e.Index < r.firstWritten {
			r.firstWritten = e.Index
		}
	})
	event.On(&ob.DiskRecovered, func(e event.DiskRecovered) {
		d := ob.disk(e.Store)
		d.node.rollBack(e.Commit)
		for _, id := range slices.Sorted(maps.Keys(d.replicas)) {
			d.replicas[id].rollBack(e.Commit)
		}
	})
	event.On(&ob.DiskWiped, func(e event.DiskWiped) {
		delete(ob.disks, e.Store)
		ob.disk(e.Store).wiped = true
	})
}

// onKeyWritten updates the model of a disk. Of a malformed value, it uses what can be decoded.
func (ob *Observer) onKeyWritten(e event.KeyWritten) {
	region, isRaftKey := engine.DecodeRaftKey(e.Key)
	switch {
	case isRaftKey && bytes.Equal(e.Key, engine.ApplyStateKey(region)):
		ob.writeReplica(e.Store, region, e.Commit).setApplyState(e.Value)
	case isRaftKey && bytes.Equal(e.Key, engine.HardStateKey(region)):
		h, _ := raft.DecodeHardState(e.Value)
		r := ob.writeReplica(e.Store, region, e.Commit)
		r.term = h.Term
		r.vote = h.Vote
	case bytes.HasPrefix(e.Key, regionStatePrefix):
		state := decode[ordealpb.RegionLocalState](e.Value)
		ob.writeReplica(e.Store, state.GetRegion().GetId(), e.Commit).setState(state)
	case bytes.Equal(e.Key, identityKey):
		if n, _ := ob.nodeOnDisk(e.Store).write(e.Commit); n.identityCommit == 0 {
			n.identityCommit = e.Commit
		}
	case bytes.Equal(e.Key, recoveryKey):
		state := decode[ordealpb.StoreRecoveryState](e.Value)
		n, _ := ob.nodeOnDisk(e.Store).write(e.Commit)
		n.attempt = state.GetAttempt()
		n.hasPlan = state.GetPlan() != nil
	case bytes.Equal(e.Key, pdAdmissionKey):
		n, _ := ob.nodeOnDisk(e.Store).write(e.Commit)
		n.admission = decode[ordealpb.PDAdmission](e.Value)
	case bytes.Equal(e.Key, watermarksKey):
		n, _ := ob.nodeOnDisk(e.Store).write(e.Commit)
		n.watermark = decode[ordealpb.Watermarks](e.Value).GetOwn()
	case bytes.Equal(e.Key, pdMembersKey):
		node := ob.nodeOnDisk(e.Store)
		n, _ := node.write(e.Commit)
		n.membersVersion = decode[ordealpb.PDMembers](e.Value).GetVersion()
		if n.identityCommit == e.Commit {
			// A rebuilt member derives its first list from its settings, and would do so again.
			node.durable.membersVersion = n.membersVersion
		}
	}
}

// setApplyState records the value of the replica's engine.ApplyStateKey.
func (r *diskReplica) setApplyState(value []byte) {
	r.applied = codec.FindField(value, appliedIndexField).Value
	// A peer starts at least in the term in which its log begins. A rebuilt PD relies on that.
	if term := codec.FindField(value, truncatedTermField).Value; term > r.term {
		r.term = term
		r.vote = 0
	}
}

// setState records the value of the replica's engine.RegionStateKey.
func (r *diskReplica) setState(state *ordealpb.RegionLocalState) {
	peer := state.GetPeer().GetId()
	switch state.GetState() {
	case ordealpb.PeerState_TOMBSTONE:
		r.endedTerm = max(r.endedTerm, r.term)
		r.term = 0
		r.vote = 0
		r.lastEntry = 0
		r.applied = 0
		r.merged = len(state.GetMerged().GetRegions()) > 0
		r.endedPeer = max(r.endedPeer, peer)
	case ordealpb.PeerState_QUARANTINED:
		r.endedPeer = max(r.endedPeer, peer)
	default:
		r.epoch = epochOf(state.GetRegion())
	}
}

// disk returns the model of a node's disk, creating it if necessary.
func (ob *Observer) disk(node world.NodeID) *diskModel {
	d := ob.disks[node]
	if d == nil {
		d = &diskModel{replicas: map[uint64]*versions[diskReplica]{}}
		ob.disks[node] = d
	}
	return d
}

// durableCommits returns the number of durable commits on a node's disk, or 0 if it is unknown.
func (ob *Observer) durableCommits(node world.NodeID) uint64 {
	if !ob.watchesDisks() {
		return 0
	}
	_, durable := ob.commits(node)
	return durable
}

// hasLostDisk reports whether a node's disk was erased or its machine destroyed. Such a node may
// have had any state.
func (ob *Observer) hasLostDisk(node world.NodeID) bool {
	made, _ := ob.commits(node)
	isDestroyed := made == 0 // a destroyed machine has no disk that counts commits
	return isDestroyed || ob.disk(node).wiped
}

// nodeOnDisk returns the current versions of a node's own state.
func (ob *Observer) nodeOnDisk(node world.NodeID) *versions[diskNode] {
	v := &ob.disk(node).node
	v.sync(ob.durableCommits(node))
	return v
}

// replicaOnDisk returns the current versions of a region's state on a node.
func (ob *Observer) replicaOnDisk(node world.NodeID, region uint64) *versions[diskReplica] {
	v := getOrCreate(ob.disk(node).replicas, region)
	if len(v.unsynced) > 0 {
		v.sync(ob.durableCommits(node))
	}
	return v
}

// writeReplica returns a region's state on a node after a commit, for the caller to change.
func (ob *Observer) writeReplica(node world.NodeID, region, commit uint64) *diskReplica {
	r, first := ob.replicaOnDisk(node, region).write(commit)
	if first {
		r.firstWritten = 0
	}
	return r
}

// decode returns the message that data encodes, or a part of it if data is malformed.
func decode[M any, P interface {
	*M
	proto.Message
}](data []byte) P {
	m := P(new(M))
	_ = wire.Unmarshal(data, m)
	return m
}
