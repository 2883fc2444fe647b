package pd

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/pd/core"
	"ordeal/world"
)

// The cluster version is one of PD's keys. A new cluster starts at the oldest version that its
// first leader supports. Stores and members report their supported versions continually, and the
// leader raises the cluster version once all of them have recently reported a higher one. A node
// that is down therefore holds the version back until it returns or is removed.
//
// A rise ends the option of a rollback, so only a new cluster makes one by itself. Each rise holds
// the version, and an administrator must release it for the next.
//
// The entry that raises the version precedes all entries that depend on it, and a snapshot includes
// it. A member that does not support the version stops there, at the latest.

// versionReportsMax bounds the number of stores whose reports the leader keeps. Only refused stores
// can reach it, since they need not be registered.
const versionReportsMax = 4096

// versionReport is the last report of a node.
type versionReport struct {
	versions *ordealpb.NodeVersions
	received world.Time
}

// versionReports holds the reports that the leader has received in its term, by ID.
type versionReports map[uint64]versionReport

// list returns the reports in ID order.
func (reports versionReports) list() (all []*ordealpb.VersionReport) {
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		all = append(all, &ordealpb.VersionReport{Id: id, Versions: reports[id].versions})
	}
	return all
}

// ClusterVersion returns the cluster version as of the applied index, or 0 if there is none yet.
// The member may propose and write the formats of that version. It is also valid on followers.
func (m *Member) ClusterVersion() version.Version { return m.rep.version }

// Versions returns the cluster version and the nodes' last reports. Only the leader has them.
func (m *Member) Versions() *ordealpb.VersionsResponse {
	members := maps.Clone(m.memberReports)
	members[m.rep.self] = versionReport{versions: m.rep.versionReport()}
	return &ordealpb.VersionsResponse{
		Cluster: m.version,
		Stores:  m.storeReports.list(),
		Members: members.list(),
	}
}

// loadVersionRecord returns the applied record of the cluster version. Its version is 0 if there is
// none.
func loadVersionRecord(eng *engine.Engine) *ordealpb.ClusterVersion {
	raw, _ := eng.Get(engine.PDKey(keyVersion))
	return wire.MustDecode[ordealpb.ClusterVersion](raw)
}

// loadVersion reads the applied cluster version, and returns an error if this build does not
// support it.
func (r *replica) loadVersion() error {
	r.version = version.Version(loadVersionRecord(r.eng).GetVersion())
	if r.version == 0 {
		return nil
	}
	return r.cfg.Versions.Check("the member's disk", r.version)
}

// adoptVersion adopts the cluster version if w writes it. It stops the member if this build does
// not support that version.
func (r *replica) adoptVersion(w *ordealpb.PDWrites) {
	key := engine.PDKey(keyVersion)
	for _, write := range w.GetWrites() {
		if !bytes.Equal(write.GetKey(), key) {
			continue
		}
		v := version.Version(wire.MustDecode[ordealpb.ClusterVersion](write.GetValue()).GetVersion())
		if v == r.version {
			continue
		}
		wire.Stop(r.cfg.Versions.Check("the cluster", v))
		adopted := event.VersionAdopted{Store: r.id(), Old: r.version, New: v}
		event.Publish(&r.cfg.Events.VersionAdopted, adopted)
		if r.version != 0 {
			r.mustSync = true // so that an older build is refused at its start
		}
		r.version = v
	}
}

// versionReport returns this member's report for the other members.
func (r *replica) versionReport() *ordealpb.NodeVersions {
	report := wire.ReportVersions(r.cfg.Versions, r.version)
	if r.version < version.V5 {
		report.ProposedSettings = r.proposedSettings
	}
	return report
}

// leaderVersion returns the leader's cluster version, which may not be committed yet. Only messages
// that wait in the outbox may carry it.
func (m *Member) leaderVersion() version.Version { return version.Version(m.version.GetVersion()) }

// saveVersion adds the cluster version to this step's log entry. If held is set, the version is not
// raised automatically.
func (m *Member) saveVersion(v version.Version, held bool) {
	m.version = &ordealpb.ClusterVersion{Version: uint32(v), Held: held}
	m.outbox.put(engine.PDKey(keyVersion), wire.Marshal(m.version))
}

// initVersion runs on a new leader. It sets the version of a new cluster, and holds that of any
// other, which earlier builds have left released. A PD that is being rebuilt gets the version from
// the stores instead.
func (m *Member) initVersion() {
	switch v := m.leaderVersion(); {
	case v == 0 && m.rebuild == nil:
		m.saveVersion(m.cfg.Versions.Oldest, false /* held */)
	case v > m.cfg.Versions.Oldest && !m.version.GetHeld():
		m.saveVersion(v, true /* held */)
	}
}

// observeMemberVersions handles the report in a packet from another member. It stops this member if
// the cluster has moved beyond its build, before the packet can change its log or get its vote.
func (m *Member) observeMemberVersions(from uint64, req *ordealpb.PDRequest) {
	if clusterIDsDiffer(req.GetPdPacket().GetClusterId(), m.rep.clusterID) {
		return
	}
	report := req.GetSenderVersions()
	if v := version.Version(report.GetCluster()); v > m.cfg.Versions.Newest {
		wire.Stop(m.cfg.Versions.Check("the cluster", v))
	}
	if m.term != 0 && m.rep.member(from) != nil {
		m.memberReports[from] = versionReport{versions: report, received: m.now}
	}
}

// routeFromStore is like route, for a registration or a heartbeat with a report of the store's
// versions. It refuses a store that cannot run at the cluster version.
func (m *Member) routeFromStore(req *ordealpb.PDRequest) (proto.Message, error) {
	report := req.GetSenderVersions()
	id := cmp.Or(req.GetPutStore().GetStore().GetId(), req.GetStoreHeartbeat().GetStats().GetStoreId())
	if _, known := m.storeReports[id]; known || len(m.storeReports) < versionReportsMax {
		m.storeReports[id] = versionReport{versions: report, received: m.now}
	}

	// A store is ahead of PD only if PD has lost its data and was rebuilt. The store's data then
	// determines the version.
	v := max(m.leaderVersion(), version.Version(report.GetCluster()))
	if !m.cfg.Versions.Contains(v) {
		return nil, requestErrorf(pdpb.ErrorType_INCOMPATIBLE_VERSION,
			"store %d has version %d, but PD's build supports version %s: "+
				"start PD with a build that supports version %d",
			id, v, m.cfg.Versions, v)
	}
	if err := wire.SupportedVersions(report).Check("the cluster", v); err != nil {
		return nil, requestErrorf(pdpb.ErrorType_INCOMPATIBLE_VERSION, "PD refused store %d: %v", id, err)
	}

	result, err := m.route(req)
	if err != nil {
		return nil, err
	}
	if v > m.leaderVersion() {
		m.saveVersion(v, true /* held */)
	}
	return result, nil
}

// raiseVersion raises the cluster version to the highest one that all members and all stores other
// than tombstones support, unless it is held.
func (m *Member) raiseVersion() {
	target := m.cfg.Versions.Newest
	if m.version.GetHeld() || target <= m.leaderVersion() {
		return
	}
	for _, member := range m.rep.members.GetMembers() {
		if member.GetId() != m.rep.self {
			target = min(target, m.newestSupported(m.memberReports[member.GetId()]))
		}
	}
	for _, s := range m.cluster.Stores(m.now) {
		if s.State != core.StoreTombstone {
			target = min(target, m.newestSupported(m.storeReports[s.ID()]))
		}
	}
	if target > m.leaderVersion() {
		m.saveVersion(target, true /* held */)
	}
}

// newestSupported returns the highest version in a report, or 0 if the report is missing or old. A
// node that has stopped reporting may return with another build.
func (m *Member) newestSupported(r versionReport) version.Version {
	if m.now.Sub(r.received) > m.cfg.StoreDisconnectAfter {
		return 0
	}
	return wire.SupportedVersions(r.versions).Newest
}

// expireVersionReports drops the reports of removed nodes, and the old reports of stores that were
// never admitted.
func (m *Member) expireVersionReports() {
	maps.DeleteFunc(m.memberReports, func(id uint64, _ versionReport) bool { return m.rep.member(id) == nil })
	maps.DeleteFunc(m.storeReports, func(id uint64, r versionReport) bool {
		if s, known := m.cluster.Store(id, m.now); known {
			return s.State == core.StoreTombstone
		}
		return m.now.Sub(r.received) > m.cfg.StoreDownAfter
	})
}

// changeVersions applies the requested change, if any, and returns the versions.
func (m *Member) changeVersions(req *ordealpb.VersionsRequest) *ordealpb.VersionsResponse {
	if req.GetChange() != nil {
		m.saveVersion(m.leaderVersion(), req.GetHold())
	}
	return m.Versions()
}
