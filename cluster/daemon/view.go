package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/system/store"
	"ordeal/world"
)

// View is the state of a cluster as seen by the PD leader. It is built from heartbeats, so it can
// be several seconds old.
type View struct {
	// Leader is the name of the member that produced the view.
	Leader string `json:"leader"`
	// SlowMembers lists the names of PD's members whose disks are much slower than those of the
	// others.
	SlowMembers []string `json:"slow_members,omitempty"`
	// Stores lists the stores other than tombstones.
	Stores []StoreView `json:"stores"`
	// Regions lists the regions in key order.
	Regions []RegionView `json:"regions"`
	// Replicas is the configured number of replicas per region.
	Replicas int `json:"replicas"`
	// LocationLabels lists the labels by which PD separates replicas, from widest to narrowest.
	LocationLabels []string `json:"location_labels,omitempty"`
	// SplitBytes is the size at which PD splits regions, or 0 if it leaves that to the stores.
	SplitBytes uint64 `json:"split_bytes,omitempty"`
	// Operators lists the running operators.
	Operators []OperatorView `json:"operators"`
	// Ended lists up to endedOperatorsMax operators that have ended, newest first.
	Ended []OperatorView `json:"ended"`
	// Versions describes the versions of the cluster and its nodes.
	Versions VersionsView `json:"versions"`
	// Cluster is the ID of PD's cluster.
	Cluster uint64 `json:"cluster_id,string"`
	// OtherCluster is the ID of another cluster whose nodes are calling PD, or 0.
	OtherCluster uint64 `json:"other_cluster_id,omitempty,string"`
	// FirstStores lists the stores that must yet start before an empty PD creates a cluster.
	FirstStores []uint64 `json:"first_stores,omitempty"`
	// Outdated is true if PD has lost data that the stores have seen, and therefore refuses
	// requests.
	Outdated bool `json:"outdated,omitempty"`
	// Rebuilding is true while PD is being rebuilt from the stores.
	Rebuilding bool `json:"rebuilding,omitempty"`
	// AwaitedStores lists the stores for which the rebuild still waits.
	AwaitedStores []uint64 `json:"awaited_stores,omitempty"`
}

// OperatorView describes a PD operator: a leader transfer, a replica move, a split or a merge.
type OperatorView struct {
	// Region is the ID of the region on which the operator works.
	Region uint64 `json:"region"`
	// Kind is the operator's schedule.Operator.Kind.
	Kind string `json:"kind"`
	// Reason explains why the operator was created.
	Reason string `json:"reason"`
	// Steps describes the operator's steps, for people.
	Steps string `json:"steps"`
	// Began is when the operator started, on the PD leader's clock.
	Began time.Time `json:"began"`
	// Progress describes the current step of a running operator, for people.
	Progress string `json:"progress,omitempty"`
	// Stalled is the time since a running operator last made progress, in nanoseconds in JSON.
	Stalled time.Duration `json:"stalled,omitempty"`
	// Ended is zero while the operator runs.
	Ended time.Time `json:"ended,omitzero"`
	// Outcome is empty while the operator runs. It may end with a reason in parentheses.
	Outcome string `json:"outcome,omitempty"`
}

// stalledAfter is the time without progress after which an operator is reported as stalled. It is
// well above the interval of region heartbeats, and below the time at which operators expire.
const stalledAfter = 10 * time.Second

// String formats the operator as a single line.
func (o OperatorView) String() string {
	began := o.Began.Local().Format(time.TimeOnly)
	text := fmt.Sprintf("%s r%d %s (%s): %s", began, o.Region, o.Kind, o.Reason, o.Steps)
	if o.Progress != "" {
		text += "; at " + o.Progress
	}
	if o.Stalled >= stalledAfter {
		text += fmt.Sprintf("; no progress for %v", o.Stalled.Round(time.Second))
	}
	if o.Outcome != "" {
		text += fmt.Sprintf(": %s after %v", o.Outcome, o.Ended.Sub(o.Began).Round(time.Millisecond))
	}
	return text
}

// StoreView describes one store. Sizes are in bytes.
type StoreView struct {
	// ID is the store ID.
	ID uint64 `json:"id"`
	// Clients is the client address that the store advertises.
	Clients string `json:"clients"`
	// Labels holds the store's values of View.LocationLabels. It omits those that the store lacks.
	Labels map[string]string `json:"labels,omitempty"`
	// State is the store's state in PD, such as up or down.
	State string `json:"state"`
	// Alive is true if the store sends heartbeats.
	Alive bool `json:"alive"`
	// Leaders is the number of regions that the store leads.
	Leaders int `json:"leaders"`
	// Replicas is the number of regions with a replica on the store.
	Replicas int `json:"replicas"`
	// Size is the approximate size of the keys and values in those replicas.
	Size uint64 `json:"size"`
	// Capacity is the size of the disk, or the store's configured capacity.
	Capacity uint64 `json:"capacity"`
	// Used is the size of the store's files. It may exceed a configured capacity.
	Used uint64 `json:"used"`
	// Available is the part of the capacity that is free.
	Available uint64 `json:"available"`
	// LowSpace is true if the store is too full to receive new replicas.
	LowSpace bool `json:"low_space"`
	// SlowDisk is true if the store reports that its disk is much slower than those of its peers.
	SlowDisk bool `json:"slow_disk,omitempty"`
}

// RegionView describes one region. Replicas are identified by their store IDs.
type RegionView struct {
	// ID is the region ID.
	ID uint64 `json:"id"`
	// Start is the inclusive start key. In a transactional cluster, both keys are encoded.
	Start []byte `json:"start"`
	// End is the exclusive end key. It is empty for the last region.
	End []byte `json:"end"`
	// Leader is 0 if no leader has reported yet.
	Leader uint64 `json:"leader"`
	// Voters lists all replicas other than learners, including those of a joint configuration.
	Voters []uint64 `json:"voters"`
	// Learners lists the replicas that do not vote.
	Learners []uint64 `json:"learners"`
	// Down lists the unresponsive replicas.
	Down []uint64 `json:"down"`
	// Pending lists the replicas that lag far behind.
	Pending []uint64 `json:"pending"`
	// Size is the approximate size in bytes.
	Size uint64 `json:"size"`
	// Keys is the approximate number of keys.
	Keys uint64 `json:"keys"`
	Traffic
}

// Traffic is the client load per second, averaged over the stores' traffic interval.
type Traffic struct {
	// ReadBytes is the number of bytes read per second.
	ReadBytes uint64 `json:"read_bytes"`
	// WriteBytes is the number of bytes written per second.
	WriteBytes uint64 `json:"write_bytes"`
	// ReadKeys is the number of keys read per second.
	ReadKeys uint64 `json:"read_keys"`
	// WriteKeys is the number of keys written per second.
	WriteKeys uint64 `json:"write_keys"`
}

// endedOperatorsMax is the maximum number of ended operators in a View.
const endedOperatorsMax = 20

// viewOf returns the PD member's view of the cluster. It must be called between two steps of that
// member.
func (n *node) viewOf(m *pd.Member) *View {
	// The world's time counts from the start of the node.
	zero := time.Now().Add(-n.instance.World.Now().Sub(0))
	wall := func(t world.Time) time.Time { return zero.Add(t.Sub(0)).Round(time.Millisecond) }
	// The slices are not nil, so that they are encoded as [] instead of null.
	v := &View{
		Stores:    []StoreView{},
		Regions:   []RegionView{},
		Operators: []OperatorView{},
		Ended:     []OperatorView{},
	}
	v.Replicas = m.Settings().Replicas
	v.LocationLabels = m.Settings().Rules.LocationLabels
	v.SplitBytes = m.Settings().Rules.SplitBytes
	for _, s := range m.Stores() {
		if s.State == core.StoreTombstone {
			continue
		}
		v.Stores = append(v.Stores, StoreView{
			ID:        s.ID(),
			Clients:   StoreAddrs(s.Meta).Clients,
			Labels:    locationOf(&s, v.LocationLabels),
			State:     s.State.String(),
			Alive:     s.Alive,
			Leaders:   s.Counts.Leaders,
			Replicas:  s.Counts.Regions,
			Size:      s.Counts.Size,
			Capacity:  s.Stats.GetCapacity(),
			Used:      s.Stats.GetUsedSize(),
			Available: s.Stats.GetAvailable(),
			LowSpace:  s.IsLowSpace(),
			SlowDisk:  s.Alive && s.Stats.GetSlowScore() >= core.SlowScoreThreshold,
		})
	}

	for _, id := range m.SlowMembers() {
		v.SlowMembers = append(v.SlowMembers, wire.PDMemberName(id))
	}
	v.Versions = n.versionsOf(m)
	v.Cluster = m.ClusterID()
	v.OtherCluster = m.OtherCluster()
	v.FirstStores = m.AwaitedFirstStores()
	v.Outdated = m.Outdated()
	v.Rebuilding, v.AwaitedStores = m.Rebuilding()
	v.Regions = append(v.Regions, xslices.Map(m.Regions(), regionView)...)

	for _, o := range m.Operators() {
		running := operatorView(o, wall(o.Start))
		running.Progress = o.ProgressText(m.Region(o.Region))
		running.Stalled = max(0, n.instance.World.Now().Sub(o.LastProgress()))
		v.Operators = append(v.Operators, running)
	}
	ends := m.History()
	for i := len(ends) - 1; i >= 0 && len(v.Ended) < endedOperatorsMax; i-- {
		e := ends[i]
		o := operatorView(e.Operator, wall(e.Operator.Start))
		o.Ended = wall(e.At)
		o.Outcome = fmt.Sprint(e.Outcome)
		if e.Reason != "" {
			o.Outcome += " (" + e.Reason + ")"
		}
		v.Ended = append(v.Ended, o)
	}
	return v
}

// locationOf returns a store's values of the given labels, without those that it lacks.
func locationOf(s *core.StoreInfo, labels []string) map[string]string {
	values := map[string]string{}
	for _, label := range labels {
		if value := s.Label(label); value != "" {
			values[label] = value
		}
	}
	return values
}

// operatorView describes an operator as if it were still running.
func operatorView(o *schedule.Operator, began time.Time) OperatorView {
	return OperatorView{
		Region: o.Region,
		Kind:   string(o.Kind),
		Reason: o.Reason,
		Steps:  o.StepsText(),
		Began:  began,
	}
}

// regionView describes a region. Its lists of replicas are never nil.
func regionView(r *core.RegionInfo) RegionView {
	v := RegionView{
		ID:       r.ID(),
		Start:    r.Region.GetStartKey(),
		End:      r.Region.GetEndKey(),
		Leader:   r.LeaderStore(),
		Voters:   []uint64{},
		Learners: []uint64{},
		Down:     []uint64{},
		Pending:  []uint64{},
		Size:     r.ApproximateSize,
		Keys:     r.ApproximateKeys,
		Traffic:  Traffic(r.Load),
	}
	for _, p := range r.Region.GetPeers() {
		if p.GetRole() == metapb.PeerRole_Learner {
			v.Learners = append(v.Learners, p.GetStoreId())
		} else {
			v.Voters = append(v.Voters, p.GetStoreId())
		}
		if r.IsDown(p.GetId()) {
			v.Down = append(v.Down, p.GetStoreId())
		}
		if r.IsPending(p.GetId()) {
			v.Pending = append(v.Pending, p.GetStoreId())
		}
	}
	return v
}

// errNotLeader is the response of a node that is not the PD leader to a forwarded request.
var errNotLeader = errors.New("node is not the PD leader")

// view returns the PD leader's view of the cluster. If another node is the leader and forward is
// true, it fetches the view from that node.
func (n *node) view(ctx context.Context, forward bool) (*View, error) {
	var v *View
	// A member that does not respond counts as a follower.
	_ = n.inspect(ctx, func(_ *store.Store, m *pd.Member) {
		if m != nil && m.Leads() {
			v = n.viewOf(m)
		}
	})
	if v != nil {
		v.Leader = n.name()
		return v, nil
	}
	if !forward {
		return nil, errNotLeader
	}
	return n.status.View(ctx, n.topology.Load().PD, noForwardQuery)
}
