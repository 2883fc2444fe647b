package pdcheck

import (
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster/internal/nodeid"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

const (
	// mebibyte is the unit of the sizes of regions.
	mebibyte = 1 << 20
	// snapshotsMax bounds the number of snapshots that a store receives at once.
	snapshotsMax = 8
	// spareStoresMax bounds the number of initial stores beyond the number of replicas.
	spareStoresMax = 4
	// mockStoresMax bounds the number of stores, including removed ones.
	mockStoresMax = 10
	// domainsPerLabel is the number of values of a location label.
	domainsPerLabel = 3
	// largeCapacity is the capacity of a store that only a fault can fill, in bytes.
	largeCapacity = 100 << 30
	// smallCapacity is that of a store that a few regions fill.
	smallCapacity = 100 * mebibyte
	// One in unlabeledOdds location labels is missing.
	unlabeledOdds = 10
	// faultRoundsMax bounds the duration of a store's fault, and of a region's hibernation.
	faultRoundsMax = 16
	// flapRounds is the interval between the heartbeats of a slow store.
	flapRounds = 3
	// One in lossOdds region heartbeats is lost.
	lossOdds = 4
	// One in unknownStoreOdds random store IDs is not registered.
	unknownStoreOdds = 20
	// delayedMax is the number of recent region heartbeats that may be delivered again.
	delayedMax = 64
)

// mockLabels are the location labels of the stores, widest first.
var mockLabels = []string{"zone", "rack"}

// mockCluster generates the messages of stores and of an administrator. It has no data and no Raft
// groups: a region is only its next heartbeat.
type mockCluster struct {
	*exercise
	// changesMax bounds the number of random changes in a round.
	changesMax int
	// One in progressOdds rounds lets the peers of a region catch up, and ends its joint
	// configuration.
	progressOdds int
	// capacity is the capacity of each store, in bytes.
	capacity uint64
	// stores holds the IDs of the stores, which count from 1.
	stores []uint64
	// regions holds the regions in key order.
	regions []*mockRegion
	// focus is the region that changed last, or nil.
	focus *mockRegion
	// focusStore is the store that changed last, or 0.
	focusStore uint64
	// quietUntil maps the ID of a hibernating region to the round in which it reports again.
	quietUntil map[uint64]int
	// mute lists the regions that had no live leader in the latest round of the calm.
	mute []uint64
	// lastID is the last ID given to a region or peer that PD did not request.
	lastID uint64
	// outbox holds the messages of the next round.
	outbox []proto.Message
	// delayed holds the most recent region heartbeats.
	delayed []proto.Message
	// later maps a future round to the messages that are sent at its end.
	later map[int][]proto.Message
}

// The faults of a mock store, which its heartbeats reveal.
var (
	silent    = &fault{variant: "net/link", impairs: world.LinksDegraded, text: "loses the store heartbeats of %s"}
	slow      = &fault{variant: "net/link", impairs: world.LinksDegraded, text: "loses most store heartbeats of %s"}
	full      = &fault{variant: "disk/device", impairs: world.DiskImpaired, text: "fills the disk of %s"}
	exhausted = &fault{variant: "disk/device", impairs: world.DiskImpaired, text: "leaves no space on the disk of %s"}
	slowDisk  = &fault{variant: "disk/device", impairs: world.DiskImpaired, text: "slows the disk of %s down"}
	busy      = &fault{text: "makes %s busy"}
	receiving = &fault{text: "makes %s receive snapshots"}
)

// unreliable is a fault of PD's links that lasts for a whole exercise.
var unreliable = &fault{
	variant: "net/link",
	impairs: world.LinksDegraded,
	text:    "loses some region heartbeats to %s, and repeats old ones",
}

// StoreVariants lists the variants of the faults of Exercise.
var StoreVariants = []string{restartVariant, unreliable.variant, full.variant}

// newMockCluster returns a cluster whose regions are all on the first stores.
func newMockCluster(e *exercise, replicas int) *mockCluster {
	rng := e.rng
	c := &mockCluster{
		exercise:     e,
		changesMax:   xrand.Pick(rng, 1, 2, changesPerRoundMax),
		progressOdds: xrand.Pick(rng, 2, 2, 6),
		capacity:     xrand.Pick[uint64](rng, largeCapacity, largeCapacity, smallCapacity),
		quietUntil:   map[uint64]int{},
		lastID:       firstMockID,
		later:        map[int][]proto.Message{},
	}
	firstStore := c.addStore()
	for range replicas + rng.IntN(spareStoresMax) {
		c.addStore()
	}
	first := c.addFirstRegion(replicas)
	c.send(&pdpb.BootstrapRequest{Store: firstStore, Region: proto.CloneOf(first.Region)})
	for range mockRegionsMax / 2 {
		c.split(xrand.Pick(rng, c.regions...))
	}
	c.recordStart("for %d stores and %d replicas per region", len(c.stores), replicas)
	return c
}

func (c *mockCluster) send(req proto.Message) { c.outbox = append(c.outbox, req) }

// addStore registers a store at a random location, and returns its metadata.
func (c *mockCluster) addStore() *metapb.Store {
	id := uint64(len(c.stores) + 1)
	meta := &metapb.Store{Id: id, Address: fmt.Sprintf("%d/0", id)}
	for _, key := range mockLabels {
		if !xrand.OneIn(c.rng, unlabeledOdds) {
			domain := fmt.Sprint(c.rng.IntN(domainsPerLabel))
			meta.Labels = append(meta.Labels, &metapb.StoreLabel{Key: key, Value: domain})
		}
	}
	c.stores = append(c.stores, id)
	c.send(&pdpb.PutStoreRequest{Store: meta})
	return meta
}

// anyStore returns a random store ID. It is occasionally one that is not registered.
func (c *mockCluster) anyStore() uint64 {
	if c.rng.IntN(unknownStoreOdds) == 0 {
		return uint64(len(c.stores) + 1)
	}
	return xrand.Pick(c.rng, c.stores...)
}

// storeFor returns a random store ID, which is usually that of one of r's peers.
func (c *mockCluster) storeFor(r *mockRegion) uint64 {
	member := xrand.Pick(c.rng, r.Region.Peers...).GetStoreId()
	return xrand.Pick(c.rng, member, member, c.anyStore())
}

// disturb makes one random change that concerns r.
func (c *mockCluster) disturb(r *mockRegion) {
	c.focus = r
	change := xrand.Pick(c.rng, c.changeStore, c.changeRegion, c.changeRegion, c.changeRegion)
	change(r)
}

// anyRegion returns a random region. It favors the one that changed last, so that changes combine.
func (c *mockCluster) anyRegion() *mockRegion {
	if slices.Contains(c.regions, c.focus) && c.rng.IntN(2) == 0 {
		return c.focus
	}
	return xrand.Pick(c.rng, c.regions...)
}

// nextRound changes the cluster at random, and returns the messages of one round. They are valid
// until the next call of a method.
func (c *mockCluster) nextRound() []proto.Message {
	for i := range c.rng.IntN(c.changesMax + 1) {
		c.act(changeAction+i, func() { c.disturb(c.anyRegion()) })
	}
	for _, s := range c.stores {
		c.sendStoreHeartbeat(s)
	}
	isUnreliable := c.has(memberNode, unreliable)
	for _, r := range c.regions {
		c.progress(r)
		isLost := c.rng.IntN(lossOdds) == 0 && isUnreliable
		if c.round >= c.quietUntil[r.Region.GetId()] && !isLost {
			c.send(r)
		}
	}
	c.delayed = append(c.delayed, proto.CloneOf(xrand.Pick(c.rng, c.regions...)))
	c.delayed = c.delayed[max(0, len(c.delayed)-delayedMax):]
	if old := xrand.Pick(c.rng, c.delayed...); isUnreliable {
		c.send(old)
	}
	c.act(requestAction, func() { c.orderOperator(c.anyRegion()) })

	messages := append(c.outbox, c.later[c.round]...)
	c.outbox = nil
	return messages
}

// nextCalmRound is like nextRound, for a cluster that changes only at PD's command. l is the record
// of PD's leader. No heartbeat is lost, all sizes are known, and only the peers on the stores that l
// knows to be silent or removed lag.
func (c *mockCluster) nextCalmRound(l *leader) []proto.Message {
	if c.round == rounds+1 {
		c.beginCalm()
	}
	for _, s := range c.stores {
		c.sendStoreHeartbeat(s)
	}
	c.mute = nil
	isDead := func(p *metapb.Peer) bool { return !l.info(p.GetStoreId()).Alive || c.has(p.GetStoreId(), silent) }
	for _, r := range c.regions {
		c.leaveJoint(r)
		canLead := func(p *metapb.Peer) bool { return isVoter(p) && !isDead(p) }
		if successor := xslices.Find(r.Region.Peers, canLead); successor != nil && isDead(r.Leader) {
			r.Leader = successor
			r.Term++
		}
		r.PendingPeers, r.DownPeers = xslices.Filter(r.Region.Peers, isDead), nil
		r.ApproximateSize = max(r.ApproximateSize, mebibyte)
		r.Interval = oneSecond()
		if isDead(r.Leader) {
			c.mute = append(c.mute, r.Region.GetId())
		} else {
			c.send(r)
		}
	}
	messages := c.outbox
	c.outbox = nil
	return messages
}

// beginCalm ends all temporary faults and measures, and pauses the schedulers that need not
// converge. It then leaves PD some work: wrong peers, and a store that is lost, full or removed.
func (c *mockCluster) beginCalm() {
	c.endFaults(func(activeFault) bool { return true })
	for round := c.round; round <= c.round+faultRoundsMax; round++ {
		c.outbox = append(c.outbox, c.later[round]...)
	}
	for _, s := range schedule.Schedulers() {
		if !slices.Contains(convergingKinds, schedule.Kind(s.Name)) {
			c.send(pauseRequest(s.Name, 2*calmMax))
		}
	}
	c.act(changeAction, func() {
		c.note("changes a peer of each region, and then stops changing the regions")
		for _, r := range c.regions {
			changePeers(r, c.randomChange(r))
		}
	})
	c.act(changeAction+1, func() {
		store := xrand.Pick(c.rng, c.stores...)
		if f := xrand.Pick(c.rng, silent, exhausted, nil); f != nil {
			c.inject(f, world.NodeID(store), math.MaxInt)
			return
		}
		c.note("requests the removal of %s", mention(store))
		c.send(&ordealpb.RemoveStoreRequest{StoreId: store})
	})
}

// sendStoreHeartbeat sends the heartbeat that the store's fault, if any, calls for.
func (c *mockCluster) sendStoreHeartbeat(store uint64) {
	has := func(f *fault) bool { return c.has(store, f) }
	if has(silent) || (has(slow) && c.round%flapRounds != 0) {
		return
	}
	stats := &pdpb.StoreStats{StoreId: store, Capacity: c.capacity, IsBusy: has(busy)}
	for _, r := range c.regions {
		if region.FindPeer(r.Region, store) != nil {
			stats.UsedSize += r.ApproximateSize
		}
	}
	stats.Available = c.capacity - min(stats.UsedSize, c.capacity)
	if has(full) {
		// The additional data belongs to the store or to another program.
		stats.Available = min(stats.Available, xrand.Between(c.rng, 0, c.capacity/3))
		stats.UsedSize = xrand.Pick(c.rng, stats.UsedSize, c.capacity-stats.Available)
	}
	if has(exhausted) {
		stats.Available = 0
	}
	if has(slowDisk) {
		stats.SlowScore = xrand.Pick[uint64](c.rng, core.SlowScoreThreshold, core.SlowScoreMax)
	}
	if has(receiving) {
		stats.ReceivingSnapCount = c.rng.Uint32N(snapshotsMax)
	}
	c.send(&pdpb.StoreHeartbeatRequest{Stats: stats})
}

// changeStore starts a fault of a store, or a temporary measure of the administrator.
func (c *mockCluster) changeStore(r *mockRegion) {
	store := c.stores[min(int(c.storeFor(r)), len(c.stores))-1]
	end := c.round + 1 + c.rng.IntN(faultRoundsMax)
	duration := time.Duration(end-c.round) * roundTime
	c.focusStore = store
	switch c.rng.IntN(7) {
	case 0:
		if len(c.stores) < mockStoresMax && c.rng.IntN(2) == 0 {
			c.note("adds %s", mention(c.addStore().GetId()))
		}
		// The newest store has the fewest peers, so its removal may finish before it is canceled.
		id := xrand.Pick(c.rng, store, uint64(len(c.stores)))
		c.note("requests the removal of %s, and cancels it after %v", mention(id), duration)
		c.send(&ordealpb.RemoveStoreRequest{StoreId: id})
		c.later[end] = append(c.later[end], &ordealpb.RemoveStoreRequest{StoreId: id, Cancel: true})
	case 1, 2:
		evict := fmt.Sprintf("%s-%d", schedule.KindEvictLeader, store)
		grant := fmt.Sprintf("%s-%d", schedule.KindGrantLeader, c.anyStore())
		name := xrand.Pick(c.rng, evict, evict, grant, string(schedule.KindScatter))
		c.send(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Add{Add: name}})
		c.note("adds the scheduler %s to %s for %v", name, mention(nodeid.PDNode), duration)
		remove := &ordealpb.PolicyRequest_Remove{Remove: name}
		c.later[end] = append(c.later[end], &ordealpb.PolicyRequest{Change: remove})
	case 3:
		// Without repairs, the other schedulers see regions with too few or too many peers.
		name := xrand.Pick(c.rng, string(schedule.KindReplica), xrand.Pick(c.rng, schedule.Schedulers()...).Name)
		c.note("pauses the scheduler %s of %s for %v", name, mention(nodeid.PDNode), duration)
		c.send(pauseRequest(name, duration))
		if xrand.OneIn(c.rng, 2) {
			c.later[end] = append(c.later[end], pauseRequest(name, 0))
		}
	default:
		f := xrand.Pick(c.rng, silent, silent, silent, slow, slowDisk, slowDisk, full, full, busy, receiving)
		c.inject(f, world.NodeID(store), end)
	}
}

// pauseRequest returns a request that pauses a checker or scheduler. A duration of 0 resumes it.
func pauseRequest(name string, d time.Duration) *ordealpb.PolicyRequest {
	pause := &ordealpb.SchedulerPause{Name: name, Milliseconds: uint64(d.Milliseconds())}
	return &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{Pause: pause}}
}

// orderOperator requests a random operator, which need not be valid.
func (c *mockCluster) orderOperator(r *mockRegion) {
	index := slices.Index(c.regions, r)
	req := &ordealpb.OperatorRequest{RegionId: r.Region.GetId()}
	switch c.rng.IntN(12) {
	case 0, 1:
		req.What = &ordealpb.OperatorRequest_LeadFrom{LeadFrom: xrand.Pick(c.rng, c.storeFor(r), c.focusStore)}
	case 2, 3:
		move := &ordealpb.PeerMove{FromStore: c.storeFor(r), ToStore: xrand.Pick(c.rng, c.anyStore(), c.focusStore)}
		req.What = &ordealpb.OperatorRequest_Move{Move: move}
	case 4:
		req.What = &ordealpb.OperatorRequest_Split{Split: true}
	case 5, 6, 7:
		target := (len(c.regions) + index + xrand.Pick(c.rng, -1, -1, 0, 1, 1, 2)) % len(c.regions)
		req.What = &ordealpb.OperatorRequest_MergeInto{MergeInto: c.regions[target].Region.GetId()}
	case 8, 9:
		req.What = &ordealpb.OperatorRequest_Scatter{Scatter: true}
	case 10:
		req.What = &ordealpb.OperatorRequest_Show{Show: true}
	default:
		req.What = &ordealpb.OperatorRequest_Cancel{Cancel: true}
	}
	c.note("requests an operator for %s: %v", phrase.Region(req.GetRegionId()),
		apigen.Text{Message: req, Omit: []protoreflect.Name{"region_id"}})
	c.send(req)
}
