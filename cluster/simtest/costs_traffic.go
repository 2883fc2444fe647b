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

// trafficMeter measures traffic in several time windows. For the traffic to stores and to PD, it finds
// the busiest link in the quietest window. Traffic caused by a bug persists in all windows.
type trafficMeter struct {
	r     *run
	began world.Time
	// before holds each link's packet count at the start of the window.
	before   map[[2]world.NodeID]uint64
	minRates [2]float64
	links    [2]string
}

func (r *run) meterTraffic() *trafficMeter {
	m := &trafficMeter{r: r, began: r.w.Now(), before: map[[2]world.NodeID]uint64{}, minRates: [2]float64{math.Inf(1), math.Inf(1)}}
	m.endWindow()
	return m
}

// endWindow ends the current window and starts the next.
func (m *trafficMeter) endWindow() {
	r, peers := m.r, map[world.NodeID]float64{}
	ticks := float64(r.w.Now().Sub(m.began)) / float64(r.knobs.Store.TickInterval)
	m.began = r.w.Now()
	for _, p := range r.cluster.Peers(nil) {
		peers[p.Store]++
	}
	for toPD, targets := range [][]world.NodeID{r.cluster.Stores(), r.cluster.PDs()} {
		most, where := 0.0, ""
		for _, from := range r.cluster.Stores() {
			for _, to := range targets {
				n, _ := r.w.Sent(from, to)
				if rate := float64(n-m.before[[2]world.NodeID{from, to}]) / (1 + float64(toPD)*peers[from]) / ticks; rate > most {
					most, where = rate, fmt.Sprintf("from store %d to node %d", from, to)
				}
				m.before[[2]world.NodeID{from, to}] = n
			}
		}
		if ticks >= 1 && most < m.minRates[toPD] {
			m.minRates[toPD], m.links[toPD] = most, where
		}
	}
}

// record records the costs, if at least one window was measured. The argument describes the situation.
func (m *trafficMeter) record(while string) {
	for i, c := range []*cost{costPackets, costPDCalls} {
		if !math.IsInf(m.minRates[i], 1) {
			m.r.recordCost(c, m.minRates[i], while+", "+m.links[i])
		}
	}
}

// smallOps is the number of puts and gets that are measured.
const smallOps = 21

// measureSmallOps records the requests that a put and a get take in a healthy cluster, for a client
// with a warm region cache. No other measurement reveals a cache that is ineffective.
func (r *run) measureSmallOps() {
	regions := r.cluster.Regions()
	var calls []float64
	r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv := r.cluster.KV(p, kvclient.Leader)
		for i := range len(regions) + smallOps {
			key := r.cluster.FirstKey(regions[i%len(regions)])
			before, _ := r.trafficFrom(cluster.SetupNode)
			if kv.Put(context.Background(), key, uniqueValue(p)) != nil {
				return
			}
			if _, err := kv.Get(context.Background(), key); err != nil {
				return
			}
			if after, _ := r.trafficFrom(cluster.SetupNode); i >= len(regions) {
				calls = append(calls, float64(after-before)/2)
			}
		}
	})
	if len(calls) == smallOps {
		r.recordCost(costCalls, median(calls), "a client with a warm region cache")
	}
}

// measureTimestamps records how often PD commits while serving timestamps a few milliseconds apart.
// It uses the cheaper of two rounds.
func (r *run) measureTimestamps() {
	const timestamps, apart = 20, 5 * time.Millisecond
	var rounds []uint64
	r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		for cl := r.cluster.Client(p); len(rounds) < 2; {
			before := r.commits(r.cluster.PDs())
			for range timestamps {
				_, _ = cl.Timestamp() // a failure adds no cost
				p.Sleep(apart)
			}
			rounds = append(rounds, r.commits(r.cluster.PDs())-before)
		}
	})
	if len(rounds) == 2 {
		r.recordCost(costTSO, float64(slices.Min(rounds))/float64(len(r.cluster.PDs())), "one client")
	}
}

// trafficFrom returns the total traffic from the given nodes to stores and PD.
func (r *run) trafficFrom(nodes ...world.NodeID) (packets, bytes uint64) {
	for _, to := range slices.Concat(r.cluster.Stores(), r.cluster.PDs()) {
		for _, from := range nodes {
			p, b := r.w.Sent(from, to)
			packets, bytes = packets+p, bytes+b
		}
	}
	return packets, bytes
}

// median returns the median of the values. Unlike the mean, the median is unaffected by a few
// operations that a snapshot or an election has delayed.
func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
