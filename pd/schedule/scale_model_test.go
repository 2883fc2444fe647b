package schedule_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

const (
	// replicas is the number of peers per region.
	replicas = 3
	// catchUpTicks is the number of ticks that a new peer needs to catch up.
	catchUpTicks = 3
	// operatorsPerStore is the per-store limit for operators and, separately, for leader transfers.
	operatorsPerStore = 32
	operatorTimeout   = time.Minute
	// downTicks is the number of ticks after which a dead store is down.
	downTicks = 4
	// reportLagTicks is the interval at which the used space of a store follows its regions.
	reportLagTicks = 14
	// compression is the factor by which a region's size exceeds the space that it uses.
	compression = 2
	// regionMiBMax is the maximum region size, at which stores would split it.
	regionMiBMax = 96
)

// scale configures the size of a model. The last empty stores start without regions.
type scale struct {
	seed                   uint64
	stores, empty, regions int
	// zones, if not 0, is the number of zones, to which the stores are assigned in turn.
	zones int
	// production selects PD's default limits and rules, and regions of at least half the maximum
	// size that are all written to. The peers of new regions catch up at different speeds.
	production bool
}

// model runs the real schedulers and controller on a simulated cluster of any size, in virtual
// time. Regions execute commands immediately, a new peer needs a few ticks to catch up, and only
// changes are reported. There are no clients or faults. One tick is one second.
type model struct {
	// busy is 0 unless a test sets it, so that all load is spread. The stores report no usage.
	busy       schedule.BusyLimit
	scale      scale
	rng        *rand.Rand
	now        world.Time
	cluster    *core.Cluster
	ctl        *schedule.Controller
	schedulers *schedule.SchedulerSet
	stores     uint64
	lastID     uint64
	// catchUp maps a region to the tick at which its new peer will have caught up.
	catchUp map[uint64]int
	ticks   int
	// movedOff is the set of (region, store) pairs for which the region has left the store. A
	// return is counted in moveBacks.
	movedOff         map[[2]uint64]bool
	moves, moveBacks int
	transfers        int
	// movedBytes is the total size of the moved regions.
	movedBytes uint64
	planner    schedule.Planner
	// started lists all operators in the order of their starts.
	started []*schedule.Operator
	// replicas is the desired number of peers per region.
	replicas int
	// dead is the set of stores that send no heartbeats.
	dead map[uint64]bool
	// capacity holds the capacities of the stores that report one, in bytes.
	capacity map[uint64]uint64
	// used holds the bytes that each store reports as used. They are updated every reportLagTicks.
	used map[uint64]uint64
}

// newModel places regions of 1 to regionMiBMax MiB on all stores except the empty ones. The first
// peer of each region is its leader.
func newModel(o scale) (*model, error) {
	m := &model{
		scale:    o,
		rng:      rand.New(rand.NewPCG(o.seed, 5)),
		cluster:  core.NewCluster(core.Liveness{DisconnectAfter: 3 * time.Second, DownAfter: downTicks * time.Second}),
		ctl:      schedule.NewController(limits(o.stores)),
		stores:   uint64(o.stores),
		lastID:   uint64((1 + replicas) * o.regions),
		catchUp:  map[uint64]int{},
		movedOff: map[[2]uint64]bool{},
		replicas: replicas,
		dead:     map[uint64]bool{},
		capacity: map[uint64]uint64{},
		used:     map[uint64]uint64{},
	}
	var err error
	m.schedulers, err = schedule.NewSchedulerSet(string(schedule.KindReplica), string(schedule.KindBalanceRegion),
		string(schedule.KindBalanceLeader))
	if o.production {
		m.ctl = schedule.NewController(pd.DefaultConfig().Limits)
		m.schedulers, err = schedule.NewSchedulerSet(append(pd.DefaultConfig().Schedulers, "replica")...)
	}
	if err != nil {
		return nil, err
	}
	for id := uint64(1); id <= m.stores; id++ {
		if err := m.putStore(id, metapb.StoreState_Up); err != nil {
			return nil, err
		}
	}
	if err := m.heartbeats(); err != nil {
		return nil, err
	}
	full := o.stores - o.empty
	for i := range o.regions {
		r := &metapb.Region{
			Id:          uint64(i + 1),
			StartKey:    fmt.Appendf(nil, "%08d", i),
			EndKey:      fmt.Appendf(nil, "%08d", i+1),
			RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: replicas},
		}
		at := m.rng.IntN(full)
		for p := range replicas {
			r.Peers = append(r.Peers, &metapb.Peer{Id: uint64(replicas*i + p + 1), StoreId: uint64(at + 1)})
			// these steps are too short to reach a store twice
			at = (at + 1 + m.rng.IntN(full/replicas)) % full
		}
		size := uint64(1+m.rng.IntN(regionMiBMax)) << 20
		info := &core.RegionInfo{Region: r, Leader: r.Peers[0], Term: 1, ApproximateSize: size}
		if o.production {
			info.ApproximateSize = (size + regionMiBMax<<20) / 2
			// The load is uniform over the keys, with a measuring error of up to 10%.
			info.Load.WriteBytes = info.ApproximateSize / 40_000 * uint64(90+m.rng.IntN(21))
		}
		if err := m.report(info); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// putStore registers a store, or changes its state.
func (m *model) putStore(id uint64, state metapb.StoreState) error {
	meta := &metapb.Store{Id: id, Address: fmt.Sprintf("%d/0", id), State: state}
	if m.scale.zones > 0 {
		meta.Labels = []*metapb.StoreLabel{{Key: "zone", Value: fmt.Sprint(int(id) % m.scale.zones)}}
	}
	return m.cluster.PutStore(meta, m.now)
}

// limits returns equal limits for moves and leader transfers.
func limits(stores int) schedule.Limits {
	return schedule.Limits{
		OperatorsMax:               operatorsPerStore * stores / 2,
		OperatorsPerStoreMax:       operatorsPerStore,
		LeaderTransfersMax:         operatorsPerStore * stores / 2,
		LeaderTransfersPerStoreMax: operatorsPerStore,
	}
}

func (m *model) report(r *core.RegionInfo) error {
	r.Reported = m.now
	_, err := m.cluster.ProcessHeartbeat(r)
	return err
}

func (m *model) heartbeats() error {
	for _, s := range m.cluster.Stores(m.now) {
		id := s.ID()
		if m.dead[id] {
			continue
		}
		if m.ticks%reportLagTicks == 1 {
			m.used[id] = s.Counts.Size / compression
		}
		capacity, used := m.capacity[id], m.used[id]
		stats := &pdpb.StoreStats{StoreId: id, Capacity: capacity, UsedSize: used, Available: capacity - min(capacity, used)}
		if err := m.cluster.HeartbeatStore(stats, m.now); err != nil {
			return err
		}
	}
	return nil
}

// round returns a round of the planner, which is valid until the next heartbeat.
func (m *model) round() *schedule.Round {
	start := func(o *schedule.Operator) bool {
		if m.ctl.Add(o) != "" {
			return false
		}
		m.started = append(m.started, o)
		return true
	}
	return &schedule.Round{Input: m.input(), Schedulers: m.schedulers, Start: start}
}

func (m *model) input() schedule.Input {
	view := m.cluster.View(m.now)
	rules := schedule.Rules{TolerancePercent: 1}
	if m.scale.production {
		rules = pd.DefaultConfig().Rules
	}
	return schedule.Input{
		Snapshot: view,
		Busy:     m.busy,
		Running:  m.ctl.Running(view),
		Rand:     m.rng,
		Replicas: m.replicas,
		Timeout:  operatorTimeout,
		NextID: func() uint64 {
			m.lastID++
			return m.lastID
		},
		Rules: rules,
	}
}

// tick advances time by one second and returns the number of operators started.
func (m *model) tick() (started int, err error) {
	before := len(m.started)
	m.ticks++
	m.now = m.now.Add(time.Second)
	if err := m.heartbeats(); err != nil {
		return 0, err
	}
	for _, o := range m.ctl.Operators() {
		if err := m.advance(o.Region); err != nil {
			return 0, err
		}
	}
	m.planner.Tick(m.round())
	return len(m.started) - before, nil
}

// advance sends a heartbeat for a region that has an operator, and executes the resulting command.
func (m *model) advance(id uint64) error {
	r := m.cluster.Region(id)
	if at, lags := m.catchUp[id]; lags && m.ticks >= at {
		r = copyOf(r) // clears the pending peers
		delete(m.catchUp, id)
		if err := m.report(r); err != nil {
			return err
		}
	}
	round := m.round()
	cmd, end := m.ctl.Dispatch(round.Snapshot, r)
	if end.Operator != nil {
		m.planner.OnEnded(end.Operator)
	}
	m.planner.Inspect(round, r)
	m.planner.Refill(round)
	if cmd == nil {
		return nil
	}
	return m.execute(r, cmd)
}

func (m *model) execute(old *core.RegionInfo, cmd *pdpb.RegionHeartbeatResponse) error {
	r := copyOf(old)
	r.Pending = old.Pending
	if to := cmd.GetTransferLeader().GetPeer(); to != nil {
		r.Leader, r.Term = to, r.Term+1
		m.transfers++
		return m.report(r)
	}
	p := cmd.GetChangePeer().GetPeer()
	r.Region.RegionEpoch.ConfVer++
	switch cmd.GetChangePeer().GetChangeType() {
	case pdpb.ConfChangeType_AddLearnerNode:
		if on := region.FindPeerByID(r.Region, p.GetId()); on != nil {
			on.Role = metapb.PeerRole_Learner
			break
		}
		p = &metapb.Peer{Id: p.GetId(), StoreId: p.GetStoreId(), Role: metapb.PeerRole_Learner}
		r.Region.Peers = append(r.Region.Peers, p)
		r.Pending = []*metapb.Peer{p}
		m.catchUp[r.ID()] = m.ticks + catchUpTicks
		if m.scale.production {
			m.catchUp[r.ID()] += m.rng.IntN(catchUpTicks * int(p.GetStoreId()))
		}
		m.moves++
		m.movedBytes += r.ApproximateSize
		if m.movedOff[[2]uint64{r.ID(), p.GetStoreId()}] {
			m.moveBacks++
		}
	case pdpb.ConfChangeType_AddNode:
		region.FindPeer(r.Region, p.GetStoreId()).Role = metapb.PeerRole_Voter
	case pdpb.ConfChangeType_RemoveNode:
		region.RemovePeer(r.Region, p.GetStoreId())
		m.movedOff[[2]uint64{r.ID(), p.GetStoreId()}] = true
	}
	return m.report(r)
}

// copyOf returns a copy of r without pending peers.
func copyOf(r *core.RegionInfo) *core.RegionInfo {
	return &core.RegionInfo{
		Region:          region.Clone(r.Region),
		Leader:          r.Leader,
		Term:            r.Term,
		ApproximateSize: r.ApproximateSize,
		Load:            r.Load,
	}
}

// maxDeviation returns the largest deviation of any store from the mean weight and the mean leader
// count, in percent.
func (m *model) maxDeviation() (weights, leaders float64) {
	stores := m.cluster.Stores(m.now)
	var w, l float64
	for _, st := range stores {
		w += float64(st.Counts.Weight) / float64(len(stores))
		l += float64(st.Counts.Leaders) / float64(len(stores))
	}
	for _, st := range stores {
		weights = max(weights, math.Abs(float64(st.Counts.Weight)-w)/w*100)
		leaders = max(leaders, math.Abs(float64(st.Counts.Leaders)-l)/l*100)
	}
	return weights, leaders
}

// minMoves estimates the minimum number of peer moves from the excess weight of the stores above
// the mean, assuming equal region weights.
func (m *model) minMoves() float64 {
	var sum, over float64
	stores := m.cluster.Stores(m.now)
	for _, st := range stores {
		sum += float64(st.Counts.Weight)
	}
	mean := sum / float64(len(stores))
	for _, st := range stores {
		over += max(float64(st.Counts.Weight)-mean, 0)
	}
	return over / (sum / float64(replicas*m.cluster.RegionCount()))
}
