package engine

import (
	"encoding/binary"
	"fmt"
)

// The key spaces of a node. They are disjoint and identified by a key's first byte.
//
//	0x01 0x01               store identity
//	0x01 0x02               a store's state for disaster recovery
//	0x01 0x03               the tables of an unfinished ingestion
//	0x01 0x04               the staged tables that survive a restart
//	0x01 0x10               the disks that a PD member has registered
//	0x01 0x11               the watermarks of this node and of others
//	0x02 region 0x01 index  Raft log entry
//	0x02 region 0x02        Raft hard state
//	0x02 region 0x03        apply state
//	0x03 region             region state: range, epoch and peers, or a tombstone
//	0x04 name               PD data
//	0x05 region seq         chunk of an incoming snapshot, written only by builds of version 1
//	'z'  user key           user data
//
// Numbers are encoded as 8 big-endian bytes, so that keys sort numerically.
const (
	spaceStore       = 0x01
	spaceRaft        = 0x02
	spaceRegionState = 0x03
	spacePD          = 0x04
	spaceSpool       = 0x05
	spaceData        = 'z'

	storeIdent      = 0x01
	storeRecovery   = 0x02
	storeIngestion  = 0x03
	storeKept       = 0x04
	pdAdmission     = 0x10
	storeWatermarks = 0x11

	raftLog        = 0x01
	raftHardState  = 0x02
	raftApplyState = 0x03
)

const (
	// raftKeyLen is the length of a Raft key without an index: key space, region and kind.
	raftKeyLen = 1 + 8 + 1
	// raftLogKeyLen is the length of the key of a Raft log entry.
	raftLogKeyLen = raftKeyLen + 8
)

// keyRange is the range of engine keys [start, end).
type keyRange struct {
	start []byte
	end   []byte
}

// StoreIdentKey returns the key of the store's identity.
func StoreIdentKey() []byte { return []byte{spaceStore, storeIdent} }

// StoreRecoveryKey returns the key of the store's state for disaster recovery.
func StoreRecoveryKey() []byte { return []byte{spaceStore, storeRecovery} }

// IngestionKey returns the key that lists the tables of an unfinished ingestion; see ingest.go.
func IngestionKey() []byte { return []byte{spaceStore, storeIngestion} }

// KeptKey returns the key that describes the staging that survives a restart; see [Batch.Keep].
func KeptKey() []byte { return []byte{spaceStore, storeKept} }

// PDAdmissionKey returns the key of a PD member's record of its own disk and of the other members'.
func PDAdmissionKey() []byte { return []byte{spaceStore, pdAdmission} }

// WatermarksKey returns the key of a node's watermarks; see package watermark.
func WatermarksKey() []byte { return []byte{spaceStore, storeWatermarks} }

// RaftLogKey returns the key of an entry in a region's Raft log.
func RaftLogKey(region, index uint64) []byte {
	return binary.BigEndian.AppendUint64(raftKey(region, raftLog), index)
}

// RaftLogRange returns the key range of the entries [lo, hi) of a region's Raft log.
func RaftLogRange(region, lo, hi uint64) (start, end []byte) {
	return RaftLogKey(region, lo), RaftLogKey(region, hi)
}

// HardStateKey returns the key of a region's Raft hard state (term, vote, commit).
func HardStateKey(region uint64) []byte { return raftKey(region, raftHardState) }

// ApplyStateKey returns the key of a region's apply state, which records its applied index.
func ApplyStateKey(region uint64) []byte { return raftKey(region, raftApplyState) }

// RegionRaftRange returns the key range of a region's Raft log, hard state and apply state.
func RegionRaftRange(region uint64) (start, end []byte) {
	start = binary.BigEndian.AppendUint64([]byte{spaceRaft}, region)
	end = binary.BigEndian.AppendUint64([]byte{spaceRaft}, region)
	return start, successor(end)
}

// RegionStateKey returns the key of a region's state. The key remains as a tombstone after the
// region's Raft state and data are removed.
func RegionStateKey(region uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{spaceRegionState}, region)
}

// RegionStateRange returns the key range of all region states, which sort by region ID.
func RegionStateRange() (start, end []byte) {
	return []byte{spaceRegionState}, []byte{spaceRegionState + 1}
}

// PDMembersName is the name under which PD stores its list of members.
const PDMembersName = "members"

// PDPolicyName is the name under which PD stores its policy, which includes the cluster's settings.
const PDPolicyName = "policy"

// PDKey returns the key under which PD stores name.
func PDKey(name string) []byte { return append([]byte{spacePD}, name...) }

// PDRange returns the key range of all PD names with the given prefix.
func PDRange(prefix string) (start, end []byte) {
	return PDKey(prefix), successor(PDKey(prefix))
}

// SpoolKey returns the key under which builds of version 1 keep chunk seq of a region's incoming
// snapshot.
func SpoolKey(region, seq uint64) []byte {
	k := binary.BigEndian.AppendUint64([]byte{spaceSpool}, region)
	return binary.BigEndian.AppendUint64(k, seq)
}

// AllSpoolsRange returns the range of all keys of SpoolKey.
func AllSpoolsRange() (start, end []byte) { return []byte{spaceSpool}, []byte{spaceSpool + 1} }

// DataKey returns the engine key for a user key. Any user key is valid, including the empty one.
func DataKey(user []byte) []byte { return AppendDataKey(make([]byte, 0, 1+len(user)), user) }

// AppendDataKey appends DataKey(user) to dst.
func AppendDataKey(dst, user []byte) []byte {
	return append(append(dst, spaceData), user...)
}

// DataRange returns the key range of the user keys [startUser, endUser). An empty endUser means no
// upper bound.
func DataRange(startUser, endUser []byte) (start, end []byte) {
	if len(endUser) == 0 {
		return DataKey(startUser), []byte{spaceData + 1}
	}
	return DataKey(startUser), DataKey(endUser)
}

// DataPairs returns a function that uses scan to visit the pairs in [startUser, endUser), passing
// user keys to visit.
func DataPairs(
	startUser, endUser []byte, scan func(start, end []byte, fn func(key, value []byte) bool) error,
) func(visit func(key, value []byte)) error {
	return func(visit func(key, value []byte)) error {
		start, end := DataRange(startUser, endUser)
		return scan(start, end, func(k, v []byte) bool {
			visit(UserKey(k), v)
			return true
		})
	}
}

// IsDataKey reports whether key belongs to the user data.
func IsDataKey(key []byte) bool { return len(key) > 0 && key[0] == spaceData }

// UserKey returns the user key in dataKey, without copying it. It panics if dataKey is not a data
// key.
func UserKey(dataKey []byte) []byte {
	if !IsDataKey(dataKey) {
		panic(fmt.Sprintf("engine: %x is not a data key", dataKey))
	}
	return dataKey[1:]
}

// DecodeRaftLogKey is the inverse of RaftLogKey. It returns false if key is not a Raft log key.
func DecodeRaftLogKey(key []byte) (region, index uint64, ok bool) {
	if len(key) != raftLogKeyLen || key[0] != spaceRaft || key[raftKeyLen-1] != raftLog {
		return 0, 0, false
	}
	return binary.BigEndian.Uint64(key[1:]), binary.BigEndian.Uint64(key[raftKeyLen:]), true
}

// DecodeRaftKey returns the region of a key in the Raft key space, or false for any other key.
func DecodeRaftKey(key []byte) (region uint64, ok bool) {
	if len(key) < raftKeyLen || key[0] != spaceRaft {
		return 0, false
	}
	return binary.BigEndian.Uint64(key[1:]), true
}

// raftKey returns the key, or for raftLog the key prefix, of one kind of a region's Raft state. The
// result has spare capacity for an index.
func raftKey(region uint64, suffix byte) []byte {
	k := make([]byte, 0, raftLogKeyLen)
	k = append(k, spaceRaft)
	k = binary.BigEndian.AppendUint64(k, region)
	return append(k, suffix)
}

// successor returns the smallest key greater than all keys with the given prefix, or nil if there
// is none. It modifies prefix.
func successor(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			prefix[i]++
			return prefix[:i+1]
		}
	}
	return nil
}
