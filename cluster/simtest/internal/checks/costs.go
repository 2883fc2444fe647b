package checks

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A store can return correct results at a cost that no operator would accept, so runs also measure
// some costs. Each bound follows from the design, as its comment explains.

// Cost is a measure of resource use.
type Cost struct {
	// Name is the cost's key in a summary.
	Name string
	// unit describes the measurement, and completes the sentence "There are at most N ...".
	unit string
	// Bound is the highest value that passes.
	Bound float64
	// title names a violation.
	title string
	// Check is violated by a value above Bound. declareCost sets it.
	Check *state.Check
}

var (
	// CostDisk is the disk space under load. A disk holds the data once. The WAL holds the Raft log
	// with as much garbage again, and up to three times the flush size; see
	// internal/engine/release.go.
	CostDisk = declareCost(Cost{
		Name:  "disk",
		unit:  "bytes on a store's disk, including the WAL, per byte of its data plus 512 KiB",
		Bound: 1 + 2 + 3,
		title: "store uses too much disk space",
	})
	// CostIdleDisk is the disk space at rest. Once writes stop, leaders compact their logs to
	// LogIdleBytes, the tables are merged, and the WAL shrinks to twice its live entries plus
	// engine.SimIdleBytes; see internal/engine/reclaim.go. The tables get the same factor, for their
	// indexes, filters and footers.
	CostIdleDisk = declareCost(Cost{
		Name:  "idle-disk",
		unit:  "bytes in an idle store's files per byte of its data, idle Raft logs and 16 KiB",
		Bound: 2,
		title: "idle store does not free disk space",
	})
	// CostIdle is the disk commits at rest. Nothing is persisted periodically, so the quietest window
	// has no commit.
	CostIdle = declareCost(Cost{
		Name:  "idle-commits",
		unit:  "disk commits in ten idle ticks",
		Bound: 0,
		title: "idle node keeps writing",
	})
	// CostSent is the bytes sent for a write. An entry is sent once, and again if the leader probes
	// the follower. The rest is for headers.
	CostSent = declareCost(Cost{
		Name:  "bytes-sent",
		unit:  "bytes sent per acknowledged byte and follower",
		Bound: 2.5,
		title: "replication sends too many bytes",
	})
	// CostCalls is the requests of an operation. With a warm region cache, an operation is one
	// request.
	CostCalls = declareCost(Cost{
		Name:  "calls",
		unit:  "client requests per put or get",
		Bound: 1,
		title: "client sends unnecessary requests",
	})
	// CostTSO is PD's commits for timestamps. PD reserves timestamps for seconds, so the measurement
	// spans at most one reservation. That is one commit to append it and one to apply it.
	CostTSO = declareCost(Cost{
		Name:  "tso-commits",
		unit:  "disk commits by a PD member per 20 timestamps",
		Bound: 2,
		title: "PD persists its timestamp limit too often",
	})
	// CostPackets is the packets between stores. A turn sends a store at most one packet at once and
	// one after the sync. In each tick, a store has a turn for the tick, and one for each of the
	// other store's messages and syncs that it responds to.
	CostPackets = declareCost(Cost{
		Name:  "packets",
		unit:  "packets per tick from one store to another",
		Bound: 2 * (1 + 4),
		title: "stores exchange too many messages",
	})
	// CostPDCalls is the calls to PD. Heartbeats and queries are sent by timers, at most one per tick
	// and peer.
	CostPDCalls = declareCost(Cost{
		Name:  "pd-calls",
		unit:  "messages per tick and peer from a store to PD",
		Bound: 1,
		title: "store calls PD too often",
	})
)

// declareCost declares a cost and the check of its bound. Like state.NewCheck, it must be called only
// to initialize a package variable.
func declareCost(c Cost) *Cost {
	text := fmt.Sprintf("There are at most %g %s.", c.Bound, c.unit)
	c.Check = state.NewCheck(c.title, text)
	return &c
}

// CostMeter measures the costs of a healed cluster. Background work can inflate any single
// measurement, so most measurements are repeated, and the lowest or the median value counts.
type CostMeter struct {
	state.Script
	// Highest holds the highest value of each cost by name, rounded to two decimals.
	Highest map[string]float64
}

// RecordCost records a cost and fails the run if the cost exceeds its bound. subject describes what
// was measured.
//
// If the configuration is not bounded, the cost appears in the summary but is not checked.
func (cm *CostMeter) RecordCost(c *Cost, value float64, subject string) {
	cm.RecordRatio(c.Name, value, 1)
	if !cm.Config.Bounded() || cm.HasViolation() { // costs are meaningless after a violation
		return
	}
	cm.CountChecks(c.Check, 1)
	if value > c.Bound {
		cm.Violate(c.Check, "%s: %.3g %s; the bound is %g", subject, value, c.unit, c.Bound)
	}
}

// RecordRatio records a measurement for the summary, as a multiple of a reference value.
func (cm *CostMeter) RecordRatio(name string, value, reference float64) {
	rounded := math.Round(value/reference*100) / 100
	cm.Highest[name] = max(cm.Highest[name], rounded)
}

const (
	// measuredWrites is the number of writes whose traffic is measured.
	measuredWrites = 7
	// measuredBytes is the size of each write, which is enough to outweigh heartbeats and headers.
	measuredBytes = 32 << 10
	// diskSlack is the space that a disk may use without any data, for Raft logs and unflushed WAL
	// segments.
	diskSlack = 512 << 10
	// entryOverheadFactor is the space that the WAL needs per byte of the smallest Raft entries.
	entryOverheadFactor = 4
	// reclaimRounds is the number of chances that the stores get to free their space. A round may
	// coincide with a snapshot or a consistency check, whose view keeps old values alive.
	reclaimRounds = 20
)

// measurementPatience is how long a measurement retries an operation. Even in a healthy cluster, a slow
// sync can outlast a short timeout. The few retries do not change a median.
const measurementPatience = 2 * time.Second

// backlogPatience is how long the first measured write is retried. After an overload, a leader may
// still be working through the requests that their clients have given up.
const backlogPatience = harness.RecoveryTimeout

// MeasureWrites records the disk usage and the network amplification of a healthy cluster.
func (cm *CostMeter) MeasureWrites() {
	regions := cm.Cluster.Regions()
	if len(regions) == 0 {
		return
	}
	for _, d := range cm.Cluster.Disks() {
		used, live := d.Usage()
		subject := fmt.Sprintf("%d bytes on disk for %d bytes of data", used, live)
		cm.RecordCost(CostDisk, float64(used)/float64(live+diskSlack), subject)
	}

	var sent []float64 // the bytes that all nodes have sent during each write
	cm.Do("costs", backlogPatience+harness.RecoveryTimeout, func(p world.Proc) {
		kv := cm.Cluster.KV(p, kvclient.Leader)
		key := cm.Cluster.FirstKey(regions[0])
		nodes := slices.Concat(cm.Cluster.Stores(), cm.Cluster.PDs())
		put := func() error { return kv.Put(context.Background(), key, fmt.Sprintf("%*d", measuredBytes, p.Now())) }
		patience := backlogPatience
		for range measuredWrites {
			// A move that outlasts the wait has stalled, and sends little.
			_ = state.RetryUntil(p, p.Now().Add(measurementPatience), cm.checkNoMove)
			_, before := cm.trafficFrom(nodes...)
			if err := state.RetryUntil(p, p.Now().Add(patience), put); err != nil {
				cm.CutShort("a write has failed: %v", err)
				return
			}
			_, after := cm.trafficFrom(nodes...)
			sent = append(sent, float64(after-before))
			patience = measurementPatience
		}
	})
	// A failed write voids the measurement. Availability is the subject of other checks.
	if len(sent) == measuredWrites {
		subject := fmt.Sprintf("writes of %d bytes to region %d", measuredBytes, regions[0].ID)
		followers := float64(cm.Config.Replicas - 1)
		cm.RecordCost(CostSent, median(sent)/measuredBytes/followers, subject)
	}
}

// checkNoMove returns an error if a region has an additional replica. Its snapshot and its entries would
// count as the cost of a write, and one move can span most of the measured writes.
func (cm *CostMeter) checkNoMove() error {
	for _, r := range cm.Cluster.Regions() {
		if len(r.Peers) > cm.Config.Replicas {
			return fmt.Errorf("region %d has %d replicas", r.ID, len(r.Peers))
		}
	}
	return nil
}

// MeasureIdleDisks deletes the value that MeasureWrites has overwritten, and records the size of
// the stores' files once they have had the time to free its space. The deletion is repeated in each
// round, so the stores are not entirely idle.
func (cm *CostMeter) MeasureIdleDisks() {
	regions := cm.Cluster.Regions()
	if len(regions) == 0 {
		return
	}
	// The first period may still be busy. The logs are compacted within it, too.
	round := cm.Knobs.Elections(2) + cm.Knobs.Ticks(2*cm.Knobs.Store.ReclaimTicks)
	least := math.Inf(1)
	subject := ""
	for i := 0; i < reclaimRounds && least > CostIdleDisk.Bound; i++ {
		cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
			kv := cm.Cluster.KV(p, kvclient.Leader)
			// If the value stays, it counts as data.
			_ = kv.Delete(context.Background(), cm.Cluster.FirstKey(regions[0]))
		})
		cm.Advance(round)
		if ratio, disk := cm.largestIdleDisk(); ratio < least {
			least = ratio
			subject = disk
		}
	}
	cm.RecordCost(CostIdleDisk, least, subject)
}

// largestIdleDisk returns the highest value of CostIdleDisk among the stores, and a description.
func (cm *CostMeter) largestIdleDisk() (largest float64, subject string) {
	// Allow each store an idle Raft log for every region.
	logs := uint64(len(cm.Cluster.Regions())) * cm.Knobs.Store.LogIdleBytes * entryOverheadFactor
	for _, d := range cm.Cluster.Disks() {
		files, pairs := d.Footprint()
		ratio := float64(files) / float64(pairs+logs+engine.SimIdleBytes)
		if ratio > largest {
			largest = ratio
			subject = fmt.Sprintf("%d bytes in files for %d bytes of data", files, pairs)
		}
	}
	return largest, subject
}

// Some bugs change no result, such as retrying without backoff or responding to a response. They
// are visible only in the traffic of a cluster without clients, which may have a faulty minority.

// trafficMeter measures traffic in several time windows. For the traffic to stores and to PD, it
// finds the busiest link in the quietest window. Traffic caused by a bug persists in all windows.
type trafficMeter struct {
	// costs receives the results.
	costs *CostMeter
	// began is the start of the current window.
	began world.Time
	// before holds each link's packet count at the start of the window.
	before map[link]uint64
	// toStores is the busiest link between stores in their quietest window so far.
	toStores linkRate
	// toPD is the same for the links from stores to PD.
	toPD linkRate
}

// linkRate is the traffic of one link in one window.
type linkRate struct {
	// rate is in packets per tick and sender. It is infinite until a window has been measured.
	rate float64
	// where describes the link.
	where string
}

// link is one direction of the connection between two nodes.
type link struct {
	from world.NodeID
	to   world.NodeID
}

// meterTraffic returns a meter whose first window starts now.
func (cm *CostMeter) meterTraffic() *trafficMeter {
	m := &trafficMeter{
		costs:    cm,
		began:    cm.World.Now(),
		before:   map[link]uint64{},
		toStores: linkRate{rate: math.Inf(1)},
		toPD:     linkRate{rate: math.Inf(1)},
	}
	m.EndWindow() // reads the initial packet counts
	return m
}

// EndWindow ends the current window and starts the next.
// A window shorter than one tick is not measured.
func (m *trafficMeter) EndWindow() {
	cm := m.costs
	ticks := float64(cm.World.Now().Sub(m.began)) / float64(cm.Knobs.Store.TickInterval)
	m.began = cm.World.Now()
	peers := map[world.NodeID]float64{}
	for _, p := range cm.Cluster.Peers(nil) {
		peers[p.Store]++
	}

	// The traffic to PD may grow with the number of peers, whereas that to stores is batched.
	toStores := m.busiestLink(cm.Cluster.Stores(), ticks, nil)
	toPD := m.busiestLink(cm.Cluster.PDs(), ticks, peers)
	if ticks < 1 {
		return
	}
	if toStores.rate < m.toStores.rate {
		m.toStores = toStores
	}
	if toPD.rate < m.toPD.rate {
		m.toPD = toPD
	}
}

// busiestLink returns the busiest link from a store to one of the targets in the window that is
// ending, and resets the packet counts of all those links. ticks is the length of the window. A
// store counts as one sender, plus one for each of the peers that the map lists for it.
func (m *trafficMeter) busiestLink(targets []world.NodeID, ticks float64, peers map[world.NodeID]float64) linkRate {
	var busiest linkRate
	for _, from := range m.costs.Cluster.Stores() {
		senders := 1 + peers[from]
		for _, to := range targets {
			l := link{from: from, to: to}
			sent, _ := m.costs.World.Sent(from, to)
			rate := float64(sent-m.before[l]) / senders / ticks
			m.before[l] = sent
			if rate > busiest.rate {
				busiest = linkRate{rate: rate, where: fmt.Sprintf("from s%d to node %d", from, to)}
			}
		}
	}
	return busiest
}

// isWithinBounds reports whether Record would find no violation. Further windows cannot change that.
func (m *trafficMeter) isWithinBounds() bool {
	return m.toStores.rate <= CostPackets.Bound && m.toPD.rate <= CostPDCalls.Bound
}

// Record records the costs, if at least one window was measured. situation describes the state of
// the cluster, as in "without clients".
func (m *trafficMeter) Record(situation string) {
	if !math.IsInf(m.toStores.rate, 1) {
		m.costs.RecordCost(CostPackets, m.toStores.rate, situation+", "+m.toStores.where)
	}
	if !math.IsInf(m.toPD.rate, 1) {
		m.costs.RecordCost(CostPDCalls, m.toPD.rate, situation+", "+m.toPD.where)
	}
}

// smallOps is the number of puts and gets that are measured.
const smallOps = 21

// MeasureSmallOps records the requests that a put and a get take in a healthy cluster, for a client
// with a warm region cache. No other measurement reveals a cache that is ineffective.
func (cm *CostMeter) MeasureSmallOps() {
	regions := cm.Cluster.Regions()
	var calls []float64
	cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv := cm.Cluster.KV(p, kvclient.Leader)
		// The first pass over the regions warms the cache, and is not measured.
		for i := range len(regions) + smallOps {
			key := cm.Cluster.FirstKey(regions[i%len(regions)])
			before, _ := cm.trafficFrom(cluster.SetupNode)
			putAndGet := func() error {
				if err := kv.Put(context.Background(), key, state.UniqueValue(p)); err != nil {
					return err
				}
				_, err := kv.Get(context.Background(), key)
				return err
			}
			if err := state.RetryUntil(p, p.Now().Add(measurementPatience), putAndGet); err != nil {
				cm.CutShort("a write or a read has failed: %v", err)
				return
			}
			after, _ := cm.trafficFrom(cluster.SetupNode)
			if i >= len(regions) {
				calls = append(calls, float64(after-before)/2) // the mean of the put and the get
			}
		}
	})
	if len(calls) == smallOps {
		cm.RecordCost(CostCalls, median(calls), "a client with a warm region cache")
	}
}

// MeasureTimestamps records how often PD commits while serving timestamps a few milliseconds apart.
// It uses the cheaper of two rounds.
func (cm *CostMeter) MeasureTimestamps() {
	const (
		timestamps = 20
		apart      = 5 * time.Millisecond
		rounds     = 2
	)
	var commits []uint64 // the commits of all members in each round
	var saves uint64     // the commits of watermarks, which follow a timer
	event.On(&cm.Observer.Members.KeyWritten, func(e event.KeyWritten) {
		if bytes.Equal(e.Key, engine.WatermarksKey()) {
			saves++
		}
	})
	cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		cl := cm.Cluster.Client(p)
		for range rounds {
			before := cm.writesOfPD() - saves
			for range timestamps {
				_, _ = cl.Timestamp() // a failure adds no cost
				p.Sleep(apart)
			}
			commits = append(commits, cm.writesOfPD()-saves-before)
		}
	})
	if len(commits) == rounds {
		perMember := float64(slices.Min(commits)) / float64(len(cm.Cluster.PDs()))
		cm.RecordCost(CostTSO, perMember, "one client")
	}
}

// writesOfPD returns the number of commits of PD's members, without the probes of their disks.
func (cm *CostMeter) writesOfPD() uint64 {
	members := cm.Cluster.PDs()
	return cm.commits(members) - cm.Cluster.DiskProbes(members)
}

// trafficFrom returns the total traffic from the given nodes to stores and PD.
// The counts are totals since the start of the run, so callers subtract two results.
func (cm *CostMeter) trafficFrom(nodes ...world.NodeID) (packets, bytes uint64) {
	for _, to := range slices.Concat(cm.Cluster.Stores(), cm.Cluster.PDs()) {
		for _, from := range nodes {
			p, b := cm.World.Sent(from, to)
			packets += p
			bytes += b
		}
	}
	return packets, bytes
}

// median returns the median of the values. Unlike the mean, the median is unaffected by a few
// operations that a snapshot or an election has delayed.
// It sorts values, which must not be empty.
func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}

// A quiescent cluster without clients must use almost no resources.

const (
	// idleWindows is the maximum number of time windows in which traffic is measured. Only the
	// quietest window counts, because the others may contain a final compaction or consistency
	// check.
	idleWindows = 50
	// idleCommitWindows is that number for commits. Their bound is 0, so they must also outlast the
	// operators that were still running when the traffic had passed.
	idleCommitWindows = 2 * idleWindows
	// idleWindowTicks is the length of each window.
	idleWindowTicks = 10
	// idleTrafficWindows is the least number of windows in which traffic is measured.
	idleTrafficWindows = 2
)

// MeasureIdle measures the traffic and the disk writes of a cluster without clients.
func (cm *CostMeter) MeasureIdle() {
	cm.MeasureIdleTraffic("without clients", cm.Advance)
	cm.measureIdleCommits("the stores", cm.Cluster.Stores())
	cm.measureIdleCommits("PD", cm.Cluster.PDs())
}

// MeasureIdleTraffic measures the traffic of a cluster without clients, and calls wait to let time
// pass. situation describes the state of the cluster, as in "without clients".
//
// The quietest window counts. While that exceeds a bound and PD has operators, the measurement continues,
// because PD may move a region long after the load has ended, and a snapshot is not idle traffic. If PD
// never stops scheduling, the windows with operators count anyway. Windows in which a client is still
// finishing its operation do not.
func (cm *CostMeter) MeasureIdleTraffic(situation string, wait func(time.Duration)) {
	meter := cm.meterTraffic()
	isClient := func(n target.Node) bool { return n.Role == target.RoleClient }
	clients := xslices.Select(cm.Cluster.Nodes(), isClient, func(n target.Node) world.NodeID { return n.ID })
	idle := 0  // the windows without requests
	quiet := 0 // those of them without operators
	isDecided := func() bool {
		return quiet >= idleTrafficWindows || (idle >= idleTrafficWindows && meter.isWithinBounds())
	}
	for i := 0; i < idleWindows && !isDecided(); i++ {
		started := cm.Observer.Placement.Operators
		running := len(cm.Cluster.PD().Operators())
		before, _ := cm.trafficFrom(clients...)
		wait(cm.Knobs.Ticks(idleWindowTicks))
		meter.EndWindow()
		if after, _ := cm.trafficFrom(clients...); after > before {
			continue
		}
		idle++
		if running == 0 && started == cm.Observer.Placement.Operators {
			quiet++
		}
	}
	if idle > 0 {
		meter.Record(situation)
	}
}

// measureIdleCommits records the disk commits of the nodes in their quietest window. name describes
// the nodes in a violation.
func (cm *CostMeter) measureIdleCommits(name string, nodes []world.NodeID) {
	least := uint64(math.MaxUint64)
	for i := 0; i < idleCommitWindows && least > 0; i++ {
		before := cm.commits(nodes)
		cm.Advance(idleWindowTicks * max(cm.Knobs.Store.TickInterval, cm.Knobs.PD.Tick))
		least = min(least, cm.commits(nodes)-before)
	}
	cm.RecordCost(CostIdle, float64(least), name+" without clients")
}

// commits returns the number of disk commits that the nodes have made so far, durable or not.
func (cm *CostMeter) commits(nodes []world.NodeID) (sum uint64) {
	for _, n := range nodes {
		made, _ := cm.World.Commits(n)
		sum += made
	}
	return sum
}

var checkMemory = state.NewCheck("idle node leaks memory",
	"An idle node holds only its persistent state, bounded histories, and a few records per peer.")

// MeasureMemory checks the memory that is reachable from each node. Background work may hold more
// for a while, so only an excess that persists is a leak.
func (cm *CostMeter) MeasureMemory() {
	cm.CountChecks(checkMemory, 1)
	limit := func() time.Duration { return state.SettleTimeout + cm.SnapshotTime() }
	cm.AwaitResolved(checkMemory, limit, cm.Cluster.FindLeak)
}
