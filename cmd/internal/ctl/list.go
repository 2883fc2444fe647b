package ctl

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
)

// regionView is the JSON representation of a region.
type regionView struct {
	// ID is the region's ID.
	ID uint64 `json:"id"`
	// Start is the first key of the range, MVCC-encoded in a transactional cluster.
	Start []byte `json:"start"`
	// End is the exclusive end of the range, encoded like Start. It is empty for the last region.
	End []byte `json:"end"`
	// Leader is the store of the leader, or 0 if none is known.
	Leader uint64 `json:"leader_store"`
	// Voters lists the stores of the replicas that are not learners, in ascending order.
	Voters []uint64 `json:"voters"`
	// Learners lists the stores of the learners.
	Learners []uint64 `json:"learners,omitempty"`
	// Down lists the stores of the replicas that the leader reports as down.
	Down []uint64 `json:"down,omitempty"`
	// ConfVer increases with each membership change.
	ConfVer uint64 `json:"conf_ver"`
	// Version increases with each split and merge.
	Version uint64 `json:"version"`
}

// viewOf converts PD's description of a region. A region without a known leader has Leader 0.
func viewOf(r *pdpb.Region) regionView {
	m := r.GetRegion()
	v := regionView{
		ID:      m.GetId(),
		Start:   m.GetStartKey(),
		End:     m.GetEndKey(),
		Leader:  r.GetLeader().GetStoreId(),
		Voters:  []uint64{},
		ConfVer: m.GetRegionEpoch().GetConfVer(),
		Version: m.GetRegionEpoch().GetVersion(),
	}
	for _, p := range m.GetPeers() {
		if p.GetRole() == metapb.PeerRole_Learner {
			v.Learners = append(v.Learners, p.GetStoreId())
		} else {
			v.Voters = append(v.Voters, p.GetStoreId())
		}
	}
	v.Down = xslices.Map(r.GetDownPeers(), func(p *pdpb.PeerStats) uint64 { return p.GetPeer().GetStoreId() })
	slices.Sort(v.Voters)
	return v
}

// showRegions prints the regions in the given order. all should not be nil; see printTable.
func (inv *invocation) showRegions(all []regionView) error {
	return printTable(inv, all, []any{"region", "from", "to", "leader", "replicas", "epoch"}, regionView.row)
}

// row returns the cells of the region in the table of showRegions. The epoch has the form
// ConfVer.Version.
func (v regionView) row() []any {
	from, to := formatBounds(v.Start, v.End)
	replicas := formatStoreIDs(v.Voters)
	if len(v.Learners) > 0 {
		replicas += ", learner " + formatStoreIDs(v.Learners)
	}
	if len(v.Down) > 0 {
		replicas += ", down: " + formatStoreIDs(v.Down)
	}
	epoch := fmt.Sprintf("%d.%d", v.ConfVer, v.Version)
	return []any{v.ID, from, to, fmt.Sprintf("store %d", v.Leader), replicas, epoch}
}

// regions prints all regions, as PD knows them.
func regions(inv *invocation, _ []string) error {
	all, err := inv.kv.Regions()
	if err != nil {
		return err
	}
	views := make([]regionView, len(all))
	for i, r := range all {
		views[i] = viewOf(r)
	}
	return inv.showRegions(views)
}

// regionOf prints the region that holds a key.
func regionOf(inv *invocation, args []string) error {
	key, err := inv.regionKey(args[0])
	if err != nil {
		return err
	}
	r, leader, err := inv.kv.LocateRegion(key)
	if err != nil {
		return err
	}
	return inv.showRegions([]regionView{viewOf(&pdpb.Region{Region: r, Leader: leader})})
}

// storeView is the JSON representation of a store.
type storeView struct {
	// ID is the store's ID.
	ID uint64 `json:"id"`
	// State is up, offline or tombstone. A result of daemon.StatusClient.StoreConditions replaces up, and
	// follows offline.
	State string `json:"state"`
	// Leaders is the number of regions that the store leads, according to PD.
	Leaders int `json:"leaders"`
	// Replicas is the number of regions with a replica on the store, according to PD.
	Replicas int `json:"replicas"`
	// Versions are the cluster versions that the store supports, or zero if they are unknown.
	Versions version.Range `json:"versions"`
}

// stores prints all stores with their numbers of leaders and replicas.
func stores(inv *invocation, _ []string) error {
	all, err := inv.kv.Stores()
	if err != nil {
		return err
	}
	allRegions, err := inv.kv.Regions()
	if err != nil {
		return err
	}
	versions, err := inv.kv.Versions()
	if err != nil {
		return err
	}

	view, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if err != nil {
		return err
	}
	conditions := inv.status.StoreConditions(inv.ctx, view)

	views := make([]storeView, len(all))
	for i, st := range all {
		leads := func(r *pdpb.Region) bool { return r.GetLeader().GetStoreId() == st.GetId() }
		hosts := func(r *pdpb.Region) bool { return region.FindPeer(r.GetRegion(), st.GetId()) != nil }
		views[i] = storeView{
			ID:       st.GetId(),
			State:    describeState(st, conditions[st.GetId()]),
			Leaders:  xslices.Count(allRegions, leads),
			Replicas: xslices.Count(allRegions, hosts),
			Versions: wire.ReportedVersions(versions.GetStores(), st.GetId()),
		}
	}
	return printTable(inv, views, []any{"store", "state", "leaders", "replicas", "versions"},
		func(v storeView) []any { return []any{v.ID, v.State, v.Leaders, v.Replicas, v.Versions} })
}

// describeState returns the state of a store that PD has persisted, and the store's condition, if any.
func describeState(s *metapb.Store, condition string) string {
	state := strings.ToLower(s.GetState().String())
	switch {
	case condition == "":
		return state
	case s.GetState() == metapb.StoreState_Up:
		return condition
	}
	return state + "," + condition
}

// operators prints PD's running operators, and then those that have recently ended.
func operators(inv *invocation, _ []string) error {
	v, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if err != nil {
		return err
	}
	return inv.print(map[string][]daemon.OperatorView{"running": v.Operators, "ended": v.Ended}, func() {
		if len(v.Operators) == 0 {
			fmt.Fprintln(inv.Out, "no running operators")
		}
		for _, o := range v.Operators {
			fmt.Fprintln(inv.Out, "running:", o)
		}
		for _, o := range v.Ended {
			fmt.Fprintln(inv.Out, "ended:  ", o)
		}
	})
}
