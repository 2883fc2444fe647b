package pd

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/pd/core"
	"ordeal/raft"
)

// A PD that has lost its data is rebuilt from the checkpoints of the stores (checkpoint.go). The
// new members start with empty disks and Config.Rebuild. Their leader allocates nothing at first,
// and collects the checkpoints, which stores send when their heartbeats go unacknowledged. Once
// every store in the newest checkpoint has reported, the leader writes that checkpoint to its log,
// with higher bounds for IDs and timestamps. The stores then report their regions.
//
// The log of the new group starts at a higher index and term than the lost group can have reached.
// A former member that still has its disk can therefore never lead the new group. If its ID is that
// of a new member, it receives a snapshot like any follower that lags behind.
//
// The rebuilt PD starts wire.RebuildTimeGap above the highest bound of timestamps that a store reports,
// and no store uses a timestamp beyond what its durable bound covers. A timestamp that no store has
// used can be allocated twice if the lost PD's clock had jumped ahead. Making each allocation wait for
// the stores would be exact, but PD would then depend on them.

const (
	// rebuildIDGap is the number of IDs that a rebuilt PD skips. It covers the IDs that clients
	// obtained after the last checkpoint. Stores receive a checkpoint together with their IDs.
	rebuildIDGap = 1_000_000_000
	// rebuildShift is the position of Rebuild.Number in the new group's first index, its first term
	// and the version of its member list.
	rebuildShift = 32
)

// Rebuild identifies one rebuild of a cluster's PD. It implements flag.Value.
type Rebuild struct {
	// ClusterID is the ID that the stores have.
	ClusterID uint64
	// Number is 1 for the cluster's first rebuild, and one higher for each further rebuild.
	Number uint16
}

// NextRebuild returns the value for rebuilding a PD whose member list had the given version.
func NextRebuild(clusterID, membersVersion uint64) Rebuild {
	return Rebuild{ClusterID: clusterID, Number: uint16(membersVersion>>rebuildShift) + 1}
}

// String formats r as CLUSTER-NUMBER, and the zero value as "".
func (r Rebuild) String() string {
	if r == (Rebuild{}) {
		return ""
	}
	return fmt.Sprintf("%d-%d", r.ClusterID, r.Number)
}

// Set parses the result of String.
func (r *Rebuild) Set(text string) error {
	clusterText, numberText, _ := strings.Cut(text, "-")
	cluster, clusterErr := strconv.ParseUint(clusterText, 10, 64)
	number, numberErr := strconv.ParseUint(numberText, 10, 16)
	if clusterErr != nil || numberErr != nil || cluster == 0 || number == 0 {
		return errors.New("want CLUSTER-NUMBER, as printed by `ordeal ctl doctor`")
	}
	*r = Rebuild{ClusterID: cluster, Number: uint16(number)}
	return nil
}

// origin returns the first index, term and member list version of the rebuilt group.
func (r Rebuild) origin() uint64 { return uint64(r.Number) << rebuildShift }

// initializeRebuild writes the initial state of a rebuilt group, which is the same on all members.
func (r *replica) initializeRebuild(memberIDs []uint64) {
	origin := r.cfg.Rebuild.origin()
	r.applied = raft.ID{Index: origin, Term: origin}
	members := r.cfg.initialMembers(memberIDs)
	members.Version = origin
	r.batch.Put(engine.PDKey(keyMembers), wire.Marshal(members))
	if r.cfg.ClusterID == 0 {
		id := binary.BigEndian.AppendUint64(nil, r.cfg.Rebuild.ClusterID)
		r.batch.Put(engine.PDKey(keyClusterID), id)
	}
	r.batch.Put(engine.PDKey(keyRebuilding), binary.BigEndian.AppendUint64(nil, origin))
}

// checkRebuilt returns an error if a rebuild is configured, but the disk was not created by it or
// by a later one.
func (r *replica) checkRebuilt(id *ordealpb.PDIdentity) error {
	if r.cfg.Rebuild == (Rebuild{}) {
		return nil
	}
	r.loadClusterID()
	version := r.loadMembers(id.GetMembers()).GetVersion()
	if r.clusterID == r.cfg.Rebuild.ClusterID && version >= r.cfg.Rebuild.origin() {
		return nil
	}
	return fmt.Errorf("rebuild %s needs an empty data directory, "+
		"but this one has data of an earlier placement driver: "+
		"move the directory away, or start the member without -rebuild", r.cfg.Rebuild)
}

// rebuild is the leader's state while it collects checkpoints. A new leader starts over.
type rebuild struct {
	// newest is the newest checkpoint that was reported, or nil.
	newest *ordealpb.PDCheckpoint
	// stores lists the stores in newest.
	stores []*metapb.Store
	// reports holds the latest descriptor of each store that has reported.
	reports map[uint64]*metapb.Store
	// timestampBound is the highest bound in any report.
	timestampBound uint64
	// failed lists the stores that an administrator has declared lost.
	failed []uint64
	// written is true once the rebuilt state was added to the log.
	written bool
}

// reportOf returns the descriptor that a store of the checkpoint has reported, or nil. It ignores a
// store with another disk, which has lost the data that it had under this ID.
func (r *rebuild) reportOf(s *metapb.Store) *metapb.Store {
	report := r.reports[s.GetId()]
	if region.Label(report, region.DiskLabel) != region.Label(s, region.DiskLabel) {
		return nil
	}
	return report
}

// current returns a store of the checkpoint with the labels that it has reported, if any. These
// hold its addresses, which may have changed since the checkpoint.
func (r *rebuild) current(s *metapb.Store) *metapb.Store {
	report := r.reportOf(s)
	if report == nil {
		return s
	}
	updated := proto.CloneOf(s)
	updated.Labels = report.GetLabels()
	return updated
}

// loadRebuild starts to collect checkpoints if the state has yet to be rebuilt.
func (m *Member) loadRebuild() {
	m.checkpoints.rebuiltAt, _ = m.loadLimit(keyRebuiltAt, "rebuilt ID")
	if _, ok := m.rep.eng.Get(engine.PDKey(keyRebuilding)); ok {
		m.rebuild = &rebuild{reports: map[uint64]*metapb.Store{}}
	}
}

// Rebuilding reports whether this leader is rebuilding PD's state. If so, it returns the stores
// that have yet to report, which are unknown until the first store has reported.
func (m *Member) Rebuilding() (rebuilding bool, awaited []uint64) {
	if m.rebuild == nil {
		return false, nil
	}
	for _, s := range m.rebuild.stores {
		reported := m.rebuild.reportOf(s) != nil
		gone := s.GetState() == metapb.StoreState_Tombstone || slices.Contains(m.rebuild.failed, s.GetId())
		if !reported && !gone {
			awaited = append(awaited, s.GetId())
		}
	}
	return true, awaited
}

// rebuildingError returns the retryable error for requests that arrive during a rebuild.
func (m *Member) rebuildingError() error {
	_, awaited := m.Rebuilding()
	return requestErrorf(pdpb.ErrorType_UNKNOWN,
		"the placement driver is being rebuilt, and waits for the stores %v; see `ordeal ctl doctor`",
		awaited)
}

// admitWhileRebuilding returns an error if req must wait for a rebuild in progress. It collects the
// checkpoint in a store's registration.
func (m *Member) admitWhileRebuilding(req *ordealpb.PDRequest) error {
	if m.rebuild == nil {
		return nil
	}
	switch body := req.GetBody().(type) {
	case *ordealpb.PDRequest_GetMembers, *ordealpb.PDRequest_GetStore, *ordealpb.PDRequest_GetAllStores,
		*ordealpb.PDRequest_Recovery:
		return nil
	case *ordealpb.PDRequest_PutStore:
		m.collectCheckpoint(body.PutStore.GetStore(), req.GetCheckpoint())
	}
	return m.rebuildingError()
}

// collectCheckpoint records a store's report. The stores are also added to the leader's view, for
// their addresses and liveness. That view is discarded when the rebuild ends, so conflicts in it do
// not matter.
func (m *Member) collectCheckpoint(from *metapb.Store, c *ordealpb.PDCheckpoint) {
	r := m.rebuild
	if c.GetState() == nil || r.written {
		return // a store without a checkpoint has never been admitted
	}
	r.reports[from.GetId()] = from
	r.timestampBound = max(r.timestampBound, c.GetTimestampBound())
	if wire.IsNewerCheckpoint(c, r.newest) {
		r.newest = c
		r.stores = storesIn(c)
		for _, s := range r.stores {
			_ = m.cluster.PutStore(r.current(s), m.now)
		}
	}
	if s, known := m.cluster.Store(from.GetId(), m.now); !known || s.State != core.StoreTombstone {
		_ = m.cluster.PutStore(from, m.now)
		_ = m.cluster.HeartbeatStore(&pdpb.StoreStats{StoreId: from.GetId()}, m.now)
	}
}

// storesIn returns the stores in a checkpoint, sorted by ID.
func storesIn(c *ordealpb.PDCheckpoint) []*metapb.Store {
	var stores []*metapb.Store
	for _, w := range c.GetState().GetWrites() {
		if bytes.HasPrefix(w.GetKey(), engine.PDKey(prefixStore)) {
			stores = append(stores, wire.MustDecode[metapb.Store](w.GetValue()))
		}
	}
	return stores
}

// advanceRebuild writes the rebuilt state once all stores have reported, and starts to use that
// state once it is applied.
func (m *Member) advanceRebuild() {
	rebuilding, awaited := m.Rebuilding()
	switch {
	case !rebuilding:
	case m.rebuild.written && m.isApplied():
		m.becomeLeader()
	case !m.rebuild.written && m.rebuild.newest != nil && len(awaited) == 0:
		m.writeRebuiltState()
		m.rebuild.written = true
	}
}

// writeRebuiltState adds the newest checkpoint to this step's log entry.
func (m *Member) writeRebuiltState() {
	c := m.rebuild.newest
	// Even if the checkpoint predates the bootstrap, a second first region must never be created.
	m.saveCluster()
	for _, w := range c.GetState().GetWrites() {
		m.outbox.put(w.GetKey(), w.GetValue())
	}
	for _, s := range m.rebuild.stores {
		if current := m.rebuild.current(s); !proto.Equal(current, s) {
			m.saveStore(current)
		}
	}
	idBound := c.GetIdBound() + rebuildIDGap
	m.saveIDs(idBound)
	m.saveTSO(int64(m.rebuild.timestampBound + wire.RebuildTimeGap))
	m.outbox.put(engine.PDKey(keyRebuiltAt), binary.BigEndian.AppendUint64(nil, idBound))
	m.outbox.remove(engine.PDKey(keyRebuilding))
}
