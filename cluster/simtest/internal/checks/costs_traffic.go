package checks

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/system/kvclient"
	"ordeal/world"
)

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
	cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		cl := cm.Cluster.Client(p)
		for range rounds {
			before := cm.writesOfPD()
			for range timestamps {
				_, _ = cl.Timestamp() // a failure adds no cost
				p.Sleep(apart)
			}
			commits = append(commits, cm.writesOfPD()-before)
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
