package simtest

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Some bugs change no result, such as retrying without backoff or responding to a response. They
// are visible only in the traffic of a cluster that is idle or waiting for a shortage to end.

// trafficMeter measures traffic in several time windows. For the traffic to stores and to PD, it
// finds the busiest link in the quietest window. Traffic caused by a bug persists in all windows.
type trafficMeter struct {
	// costs receives the results.
	costs *costMeter
	// began is the start of the current window.
	began world.Time
	// before holds each link's packet count at the start of the window.
	before map[link]uint64
	// minRates holds the rate of the busiest link in the quietest window so far: costPackets at
	// index 0 and costPDCalls at index 1. The rates are infinite until a window has been measured.
	minRates [2]float64
	// links describes the links that had those rates.
	links [2]string
}

// link is one direction of the connection between two nodes.
type link struct{ from, to world.NodeID }

// meterTraffic returns a meter whose first window starts now.
func (cm *costMeter) meterTraffic() *trafficMeter {
	m := &trafficMeter{
		costs:    cm,
		began:    cm.w.Now(),
		before:   map[link]uint64{},
		minRates: [2]float64{math.Inf(1), math.Inf(1)},
	}
	m.endWindow()
	return m
}

// endWindow ends the current window and starts the next.
// A window shorter than one tick is not measured.
func (m *trafficMeter) endWindow() {
	cm := m.costs
	ticks := float64(cm.w.Now().Sub(m.began)) / float64(cm.knobs.Store.TickInterval)
	m.began = cm.w.Now()
	peers := map[world.NodeID]float64{}
	for _, p := range cm.cluster.Peers(nil) {
		peers[p.Store]++
	}
	for toPD, targets := range [][]world.NodeID{cm.cluster.Stores(), cm.cluster.PDs()} {
		most, where := 0.0, ""
		for _, from := range cm.cluster.Stores() {
			for _, to := range targets {
				n, _ := cm.w.Sent(from, to)
				// The traffic to PD may grow with the number of peers; that to stores is batched.
				senders := 1 + float64(toPD)*peers[from]
				rate := float64(n-m.before[link{from, to}]) / senders / ticks
				if rate > most {
					most, where = rate, fmt.Sprintf("from store %d to node %d", from, to)
				}
				m.before[link{from, to}] = n
			}
		}
		if ticks >= 1 && most < m.minRates[toPD] {
			m.minRates[toPD], m.links[toPD] = most, where
		}
	}
}

// record records the costs, if at least one window was measured. The argument describes the
// situation.
func (m *trafficMeter) record(while string) {
	for i, c := range []*cost{costPackets, costPDCalls} {
		if !math.IsInf(m.minRates[i], 1) {
			m.costs.recordCost(c, m.minRates[i], while+", "+m.links[i])
		}
	}
}

// smallOps is the number of puts and gets that are measured.
const smallOps = 21

// measureSmallOps records the requests that a put and a get take in a healthy cluster, for a client
// with a warm region cache. No other measurement reveals a cache that is ineffective.
func (cm *costMeter) measureSmallOps() {
	regions := cm.cluster.Regions()
	var calls []float64
	cm.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv := cm.cluster.KV(p, kvclient.Leader)
		// The first pass over the regions warms the cache, and is not measured.
		for i := range len(regions) + smallOps {
			key := cm.cluster.FirstKey(regions[i%len(regions)])
			before, _ := cm.trafficFrom(cluster.SetupNode)
			if kv.Put(context.Background(), key, uniqueValue(p)) != nil {
				return
			}
			if _, err := kv.Get(context.Background(), key); err != nil {
				return
			}
			if after, _ := cm.trafficFrom(cluster.SetupNode); i >= len(regions) {
				calls = append(calls, float64(after-before)/2)
			}
		}
	})
	if len(calls) == smallOps {
		cm.recordCost(costCalls, median(calls), "a client with a warm region cache")
	}
}

// measureTimestamps records how often PD commits while serving timestamps a few milliseconds apart.
// It uses the cheaper of two rounds.
func (cm *costMeter) measureTimestamps() {
	const timestamps = 20
	const apart = 5 * time.Millisecond
	var rounds []uint64
	cm.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		for cl := cm.cluster.Client(p); len(rounds) < 2; {
			before := cm.commits(cm.cluster.PDs())
			for range timestamps {
				_, _ = cl.Timestamp() // a failure adds no cost
				p.Sleep(apart)
			}
			rounds = append(rounds, cm.commits(cm.cluster.PDs())-before)
		}
	})
	if len(rounds) == 2 {
		cm.recordCost(costTSO, float64(slices.Min(rounds))/float64(len(cm.cluster.PDs())), "one client")
	}
}

// trafficFrom returns the total traffic from the given nodes to stores and PD.
// The counts are totals since the start of the run, so callers subtract two results.
func (cm *costMeter) trafficFrom(nodes ...world.NodeID) (packets, bytes uint64) {
	for _, to := range slices.Concat(cm.cluster.Stores(), cm.cluster.PDs()) {
		for _, from := range nodes {
			p, b := cm.w.Sent(from, to)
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
