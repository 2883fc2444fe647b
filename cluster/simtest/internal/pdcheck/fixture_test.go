package pdcheck

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// fixture plays a PD that makes whatever decisions a test dictates. It has six stores, and two
// adjacent regions on stores 1 to 3, which store 1 leads. Store 4 shares a zone with store 1.
type fixture struct {
	*leader
	t       *testing.T
	cluster *core.Cluster
	// rules take effect with the next heartbeats.
	rules schedule.Rules
	// left is the next heartbeat of region 1, on which decisions are made.
	left *mockRegion
	// right is the next heartbeat of region 2.
	right *mockRegion
	// stats holds the next heartbeat of each store.
	stats map[uint64]*pdpb.StoreStats
	// found lists the violations.
	found []*checker.Violation
}

// scenario is a sequence of decisions, with a part of the first violation, or "" for none.
type scenario struct {
	want string
	do   func(f *fixture)
}

// runScenarios runs scenarios whose violations are those of one property.
func runScenarios(t *testing.T, p checker.Property, scenarios []scenario) {
	for _, s := range scenarios {
		t.Run(s.want, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			s.do(f)
			if s.want == "" {
				require.Empty(t, f.found)
				return
			}
			require.NotEmpty(t, f.found)
			require.Equal(t, p.Title, f.found[0].Check)
			require.Contains(t, f.found[0].Message, s.want)
		})
	}
}

func newFixture(t *testing.T) *fixture {
	cfg := pd.DefaultConfig()
	cfg.OperatorTimeout = time.Minute
	cfg.Schedulers = append(cfg.Schedulers, "joint-state", "split", "merge")
	liveness := core.Liveness{DisconnectAfter: cfg.StoreDisconnectAfter, DownAfter: cfg.StoreDownAfter}
	f := &fixture{
		t:       t,
		cluster: core.NewCluster(liveness),
		rules:   schedule.Rules{LocationLabels: []string{"zone"}, MergeBytes: 10, SplitBytes: 100},
		left:    newRegion(1, "", "m"),
		right:   newRegion(2, "m", ""),
		stats:   map[uint64]*pdpb.StoreStats{},
	}
	for i, zone := range []string{"a", "b", "c", "a", "d", "e"} {
		id := uint64(i + 1)
		meta := &metapb.Store{Id: id, Address: fmt.Sprint(id), Labels: []*metapb.StoreLabel{{Key: "zone", Value: zone}}}
		require.NoError(t, f.cluster.PutStore(meta, 0))
		f.stats[id] = &pdpb.StoreStats{StoreId: id}
	}
	elected := pd.TookOver{Source: pd.Source{Cluster: f.cluster}, Config: cfg}
	f.leader = newLeader(elected, func(v *checker.Violation) { f.found = append(f.found, v) })
	f.now = world.Time(time.Second)
	f.sendHeartbeats()
	return f
}

func newRegion(id uint64, start, end string) *mockRegion {
	r := &metapb.Region{
		Id:          id,
		StartKey:    []byte(start),
		EndKey:      []byte(end),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 5, Version: 5},
		Peers:       []*metapb.Peer{peer(1), peer(2), peer(3)},
	}
	second := &pdpb.TimeInterval{EndTimestamp: 1}
	return &mockRegion{Region: r, Leader: peer(1), Term: 5, ApproximateSize: 1, Interval: second}
}

// peer returns a voter whose ID is that of its store.
func peer(store uint64) *metapb.Peer { return &metapb.Peer{Id: store, StoreId: store} }

func add(store uint64) schedule.Step { return schedule.AddPeer{Store: store, PeerID: store} }

func remove(store uint64) schedule.Step { return schedule.RemovePeer{Store: store, PeerID: store} }

func transfer(to uint64) schedule.Step { return schedule.TransferLeader{From: 1, To: to} }

func (f *fixture) source() pd.Source { return pd.Source{Now: f.now, Cluster: f.cluster} }

func (f *fixture) sendHeartbeats() {
	f.cfg.Rules = f.rules
	f.adoptPolicy(nil /* pause */)
	for _, stats := range f.stats {
		require.NoError(f.t, f.cluster.HeartbeatStore(stats, f.now))
		f.onStoreHeartbeat(stats)
	}
	f.sendHeartbeat(f.left)
	f.sendHeartbeat(f.right)
}

func (f *fixture) sendHeartbeat(r *mockRegion) {
	info := core.FromHeartbeat(proto.CloneOf(r))
	info.Reported = f.now
	_, err := f.cluster.ProcessHeartbeat(info)
	f.claim(r, err)
}

// claim publishes the outcome of a heartbeat without processing it.
func (f *fixture) claim(r *mockRegion, err error) {
	f.onRegionHandled(pd.RegionHandled{Source: f.source(), Heartbeat: proto.CloneOf(r), Err: err})
}

// fail silences a store until it is down.
func (f *fixture) fail(store uint64) {
	delete(f.stats, store)
	f.now = f.now.Add(f.cfg.StoreDownAfter)
}

func (f *fixture) lag(stores ...uint64) {
	for _, store := range stores {
		f.left.PendingPeers = append(f.left.PendingPeers, peer(store))
	}
}

// setRole adds a peer to the left region, or changes its role.
func (f *fixture) setRole(store uint64, role metapb.PeerRole) {
	f.drop(store)
	f.left.Region.Peers = append(f.left.Region.Peers, &metapb.Peer{Id: store, StoreId: store, Role: role})
}

func (f *fixture) drop(store uint64) {
	region.RemovePeer(f.left.Region, store)
	f.left.Region.RegionEpoch.ConfVer++
}

func (f *fixture) startOperator(o *schedule.Operator) {
	f.sendHeartbeats()
	o.Start = f.now
	o.Timeout = time.Minute
	snapshot := f.cluster.View(f.now)
	f.onStarted(pd.OperatorStarted{Operator: o, Input: schedule.Input{Snapshot: snapshot}})
}

func (f *fixture) start(kind schedule.Kind, steps ...schedule.Step) {
	f.startOperator(&schedule.Operator{Region: 1, Kind: kind, Steps: steps})
}

func (f *fixture) startRight(kind schedule.Kind, steps ...schedule.Step) {
	f.startOperator(&schedule.Operator{Region: 2, Kind: kind, Steps: steps})
}

func (f *fixture) startMerge() {
	steps := []schedule.Step{schedule.MergeInto{Target: f.right.Region}}
	f.startOperator(&schedule.Operator{Region: 1, OtherRegions: []uint64{2}, Kind: schedule.KindMerge, Steps: steps})
}

// respond sends a command, which may be nil, to the left region on store 1.
func (f *fixture) respond(cmd *pdpb.RegionHeartbeatResponse) {
	f.sendHeartbeats()
	if cmd != nil {
		cmd.RegionId = 1
		cmd.RegionEpoch = f.left.Region.RegionEpoch
		cmd.TargetPeer = peer(1)
	}
	f.onDispatched(pd.Dispatched{Region: 1, Stores: f.cluster.Stores(f.now), Command: cmd})
}

func (f *fixture) change(kind pdpb.ConfChangeType, store uint64) {
	f.respond(&pdpb.RegionHeartbeatResponse{ChangePeer: &pdpb.ChangePeer{ChangeType: kind, Peer: peer(store)}})
}

func (f *fixture) end(outcome schedule.Outcome) {
	f.onEnded(schedule.OperatorRecord{Operator: f.running[0].Operator, Outcome: outcome})
}

func (f *fixture) cancelOnRequest() {
	o := f.running[0].Operator
	f.onEnded(schedule.OperatorRecord{Operator: o, Outcome: schedule.OutcomeCanceled, Reason: pd.CanceledOnRequest})
}

// setState publishes the state of a store without changing PD's view.
func (f *fixture) setState(store uint64, state metapb.StoreState) {
	meta := &metapb.Store{Id: store, State: state}
	f.onStoreChanged(pd.StoreChanged{Source: f.source(), Store: core.StoreInfo{Meta: meta}})
}
