package pd

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

// The names of PD's keys; Records has the types of their values. Each key is written before any
// response that depends on it, except for the regions, whose leaders report them again anyway.
const (
	// keyCluster exists once the cluster is bootstrapped.
	keyCluster   = "cluster"
	keyClusterID = "cluster-id"
	// keyIDs holds the highest reserved ID.
	keyIDs = "ids"
	// keyTSO holds the highest reserved physical timestamp, in milliseconds.
	keyTSO = "tso"
	// keyMembers exists once the members have changed.
	keyMembers   = engine.PDMembersName
	keyVersion   = "version"
	prefixStore  = "store/"
	prefixRegion = "region/"
	// keyPolicy holds the settings of the cluster, and the pauses of schedulers.
	keyPolicy = engine.PDPolicyName
	// keySafePoints holds the safe points of garbage collection. In the stored value, the
	// ttl_seconds of a barrier is its expiry time.
	keySafePoints = "safe-points"
	// keyRecovery holds the last committed removal of failed stores.
	keyRecovery = "recovery"
	// keyRebuilding exists from the start of a rebuilt group until its state is complete. Its value
	// is the group's first index.
	keyRebuilding = "rebuilding"
	// keyRebuiltAt holds PDCheckpoint.rebuilt_at.
	keyRebuiltAt = "rebuilt-at"
)

// numberedKey returns the key of a store or region. The ID is big-endian, so keys sort by ID.
func numberedKey(prefix string, id uint64) []byte {
	return binary.BigEndian.AppendUint64(engine.PDKey(prefix), id)
}

// isRegionKey reports whether key holds data that can be recovered from heartbeats.
func isRegionKey(key []byte) bool { return bytes.HasPrefix(key, engine.PDKey(prefixRegion)) }

// findWrite returns the first write in w to the key with the given name, or nil.
func findWrite(w *ordealpb.PDWrites, name string) *ordealpb.PDWrite {
	key := engine.PDKey(name)
	for _, write := range w.GetWrites() {
		if bytes.Equal(write.GetKey(), key) {
			return write
		}
	}
	return nil
}

// Record describes one kind of key in PD's replicated state.
type Record struct {
	// Name is the key or, if Numbered is set, its prefix.
	Name string
	// Numbered is set if the name is followed by an ID of 8 big-endian bytes.
	Numbered bool
	// Value is an empty message of the value's type, or nil if the value is 8 big-endian bytes.
	Value proto.Message
}

// Records lists all kinds of keys that PD may write. It must not be modified. A member stops at any
// other key, and a change to the list needs a new version; see package version.
var Records = []Record{
	{Name: keyCluster, Value: &metapb.Cluster{}},
	{Name: keyClusterID},
	{Name: keyIDs},
	{Name: keyMembers, Value: &ordealpb.PDMembers{}},
	{Name: keyPolicy, Value: &ordealpb.PlacementPolicy{}},
	{Name: keyRebuilding},
	{Name: keyRebuiltAt},
	{Name: keyRecovery, Value: &ordealpb.RecoveryRecord{}},
	{Name: keySafePoints, Value: &pdpb.GCState{}},
	{Name: keyTSO},
	{Name: keyVersion, Value: &ordealpb.ClusterVersion{}},
	{Name: prefixRegion, Numbered: true, Value: &metapb.Region{}},
	{Name: prefixStore, Numbered: true, Value: &metapb.Store{}},
}

// matches reports whether an engine key is of this kind.
func (r Record) matches(key []byte) bool {
	rest, ok := bytes.CutPrefix(key, engine.PDKey(r.Name))
	return ok && (r.Numbered || len(rest) == 0)
}

// checkWrite returns an error unless this build understands the key and the value of w. Followers
// do not interpret writes, but any of them may become the leader, which would ignore what it does
// not know.
func checkWrite(w *ordealpb.PDWrite) error {
	for _, r := range Records {
		if !r.matches(w.GetKey()) {
			continue
		}
		if r.Value == nil {
			return nil
		}
		return wire.CheckKnown(r.Value.ProtoReflect().Descriptor(), w.GetValue())
	}
	return fmt.Errorf("unknown key %q, which is not in pd.Records", w.GetKey())
}
