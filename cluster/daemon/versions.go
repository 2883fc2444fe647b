package daemon

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
	"ordeal/world/real"
)

// VersionsView describes the versions of a cluster and its nodes, as seen by the PD leader.
type VersionsView struct {
	// Cluster is the version at which the cluster runs.
	Cluster version.Version `json:"cluster"`
	// Held is true if the cluster version does not rise until an administrator releases it.
	Held bool `json:"held"`
	// Nodes lists the PD members, the stores other than tombstones, and recently refused nodes.
	Nodes []NodeVersions `json:"nodes"`
}

// NodeVersions describes the versions of one node.
type NodeVersions struct {
	// Name is the node's name, such as pd1 or store2.
	Name string `json:"name"`
	// Supports is the range of the node's build. It is zero if the node has not reported to the
	// current PD leader, or if its build has version 0.
	Supports version.Range `json:"supports"`
	// Knows is the cluster version that the node has recorded, or 0.
	Knows version.Version `json:"knows"`
	// Refused is true if the node cannot run at the cluster version.
	Refused bool `json:"refused"`
	// IDTooNew is true if the node is a store whose ID needs a higher cluster version.
	IDTooNew bool `json:"id_too_new,omitempty"`
}

// Build formats the versions that the node's build supports.
// A refused node that has reported no range has version 0.
func (v NodeVersions) Build() string {
	if v.Refused && !v.Supports.IsValid() {
		return "0"
	}
	return v.Supports.String()
}

// versionsOf returns the PD leader's view of the versions. It must be called between two steps of
// that member.
func (n *node) versionsOf(m *pd.Member) VersionsView {
	reports := m.Versions()
	v := VersionsView{
		Cluster: version.Version(reports.GetCluster().GetVersion()),
		Held:    reports.GetCluster().GetHeld(),
	}

	// nodes holds each node's report. The report is nil if the node has sent none, and empty if the
	// node was refused for having version 0.
	nodes := map[world.NodeID]*ordealpb.NodeVersions{}
	for _, member := range m.Members().GetMembers() {
		nodes[world.NodeID(member.GetId())] = nil
	}
	for _, s := range m.Stores() {
		if s.State != core.StoreTombstone {
			nodes[cluster.StoreNode(s.ID())] = nil
		}
	}
	for _, r := range reports.GetMembers() {
		nodes[world.NodeID(r.GetId())] = r.GetVersions()
	}
	for _, r := range reports.GetStores() {
		nodes[cluster.StoreNode(r.GetId())] = r.GetVersions()
	}
	for _, id := range n.unversioned.recent() {
		nodes[id] = &ordealpb.NodeVersions{}
	}

	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		supports := wire.SupportedVersions(nodes[id])
		v.Nodes = append(v.Nodes, NodeVersions{
			Name:     nameOfNode(id),
			Supports: supports,
			Knows:    version.Version(nodes[id].GetCluster()),
			Refused:  nodes[id] != nil && !supports.Contains(v.Cluster),
			IDTooNew: !cluster.IsPD(id) && wire.OldestVersionForStore(cluster.StoreID(id)) > v.Cluster,
		})
	}
	return v
}

// nameOfNode returns the name of a store or a PD member.
func nameOfNode(id world.NodeID) string {
	if cluster.IsPD(id) {
		return RolePD.NodeName(PDMemberID(uint64(id)))
	}
	return RoleStore.NodeName(cluster.StoreID(id))
}

// problems describes the refused nodes, and an upgrade that is not complete.
func (v VersionsView) problems() (found []string) {
	var newest version.Version
	for _, node := range v.Nodes {
		switch {
		case !node.Refused:
			newest = max(newest, node.Supports.Newest)
		case node.IDTooNew:
			found = append(found, fmt.Sprintf("Node %s was refused: its ID needs cluster version %d, but the "+
				"cluster has version %d. Finish the upgrade first.", node.Name, node.Supports.Oldest, v.Cluster))
		case node.Supports.Oldest > v.Cluster:
			found = append(found, v.describeRefusal(node, "new"))
		default:
			found = append(found, v.describeRefusal(node, "old"))
		}
	}
	behind := xslices.Filter(v.Nodes, func(node NodeVersions) bool {
		return !node.Refused && node.Supports.Newest < newest
	})
	switch {
	case newest <= v.Cluster:
		// No upgrade is in progress.
	case len(behind) > 0:
		names := xslices.Map(behind, func(node NodeVersions) string { return node.Name + ": " + node.Build() })
		found = append(found, fmt.Sprintf("The builds are mixed. The cluster stays at version %d until all nodes "+
			"support version %d. Upgrade, start or remove the others (%s).",
			v.Cluster, newest, strings.Join(names, ", ")))
	case v.Held:
		found = append(found, fmt.Sprintf("All nodes support version %d, but the cluster is held at version %d. "+
			"Run `ordeal ctl version release` to finish the upgrade.", newest, v.Cluster))
	}
	return found
}

// describeRefusal describes a node whose build is too old or too new.
func (v VersionsView) describeRefusal(node NodeVersions, too string) string {
	return fmt.Sprintf("Node %s was refused as too %s: the cluster has version %d, but its build supports version %s. "+
		"Replace it with a build that supports version %[3]d.", node.Name, too, v.Cluster, node.Build())
}

// ExplainRefusal adds both versions and the remedy to the error of a connection, if the other side
// has a build of version 0. It returns other errors unchanged.
func ExplainRefusal(err error) error {
	if !errors.Is(err, real.ErrOldProtocol) {
		return err
	}
	return fmt.Errorf("%w: %w", err, version.Supported().Check("its build", 0))
}

// unversionedFor is how long a node of version 0 is reported after its last connection attempt.
const unversionedFor = 10 * time.Second

// unversionedNodes tracks the stores and PD members whose builds have version 0. They are refused
// when they connect, so PD never gets a report from them.
type unversionedNodes struct {
	// mu guards refusedAt.
	mu sync.Mutex
	// refusedAt holds the time of each node's last refusal.
	refusedAt map[world.NodeID]time.Time
}

// add records that a node was refused just now.
func (u *unversionedNodes) add(id world.NodeID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.refusedAt == nil {
		u.refusedAt = map[world.NodeID]time.Time{}
	}
	u.refusedAt[id] = time.Now()
}

// recent returns the nodes that were refused within unversionedFor, in no particular order.
func (u *unversionedNodes) recent() []world.NodeID {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.refusedAt, func(_ world.NodeID, at time.Time) bool { return time.Since(at) > unversionedFor })
	return slices.Collect(maps.Keys(u.refusedAt))
}

// onVersionAdopted records a new cluster version in the data directory, before the node writes
// anything that depends on it. It blocks the event loop for one sync, once for each version.
func (n *node) onVersionAdopted(e event.VersionAdopted) {
	err := n.recordVersion(e.New)
	wire.Must(err, "record cluster version %d", e.New)
}

// checkClusterVersion returns an error unless this build supports the cluster version.
func checkClusterVersion(versions *ordealpb.VersionsResponse) error {
	return version.Supported().Check("the cluster", version.Version(versions.GetCluster().GetVersion()))
}

// checkStoreID returns an error if the cluster version is too low for a store with the given ID.
// mayRise is false if that will last until an administrator acts, because the version is held, or
// because another node has an older build.
func checkStoreID(id uint64, versions *ordealpb.VersionsResponse) (mayRise bool, err error) {
	needed := wire.OldestVersionForStore(id)
	current := version.Version(versions.GetCluster().GetVersion())
	if needed == version.Oldest || current >= needed {
		return true, nil
	}
	isOlder := func(r *ordealpb.VersionReport) bool { return wire.SupportedVersions(r.GetVersions()).Newest < needed }
	hasOlder := slices.ContainsFunc(slices.Concat(versions.GetMembers(), versions.GetStores()), isOlder)
	mayRise = !hasOlder && !versions.GetCluster().GetHeld()
	return mayRise, fmt.Errorf("%w: store ID %d needs cluster version %d, but the cluster has version %d: "+
		"upgrade and start all other nodes first (see `ordeal ctl version`), or use an ID below %d or above %d",
		version.ErrIncompatible, id, needed, current, wire.FirstPDMemberID, wire.LastReservedNodeID)
}
